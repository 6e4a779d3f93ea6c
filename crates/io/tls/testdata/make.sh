#!/bin/bash
# Writes the files in generated/ with openssl 3 and a JDK 17. Their keys protect nothing.
# The files java-*.tsv have Java's own answers, which the tests compare with ours.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
out=$here/generated
scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
rm -rf "$out" && mkdir "$out" && cd "$scratch"

ec_key() { openssl genpkey -algorithm EC -pkeyopt "ec_paramgen_curve:${2:-P-256}" -out "$1.key"; }
rsa_key() { openssl genpkey -quiet -algorithm RSA -out "$1.key"; }
keytool() { command keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@"; }

# cert NAME ISSUER [EXTENSION...]. It has NAME.key or the shared key. Without extensions it has version 1.
touch index
cert() {
    local name=$1 issuer=$2 options=(-cert "$2.crt")
    shift 2
    [ -f "$name.key" ] || cp shared.key "$name.key"
    [ "$name" != "$issuer" ] || options=(-selfsign)
    [ $# = 0 ] || { printf '%s\n' "$@" >extensions && options+=(-extfile extensions); }
    printf '%s\n' '[req]' distinguished_name=any '[own]' database=index serial=serial unique_subject=no policy=any \
        '[any]' commonName=optional organizationName=optional >config
    openssl req -config config -new -key "$name.key" -subj "${subject:-/CN=$name}" -out request
    openssl ca -config config -name own -batch -notext -preserveDN -rand_serial -outdir . -md "${digest:-sha256}" \
        -startdate "${from:-2020}0101000000Z" -enddate "${until:-2120}0101000000Z" \
        -keyfile "$issuer.key" "${options[@]}" -in request -out "$name.crt"
    printf '%s\t%s\n' "$name" "$(tr -d '\n' <"$name.crt")" >>"$out/certificates.tsv"
}
ca=basicConstraints=critical,CA:TRUE
host=subjectAltName=DNS:localhost
# check CHAIN TRUSTED
check() { printf '%s\t%s\n' "$1" "$2" >>chains; }
# leaf NAME [EXTENSION...]: a certificate of the root.
leaf() { cert "$1" root "${@:2}" && check "$1" root; }
# authority NAME ISSUER [EXTENSION...]: with two leaves, because webpki handles only version 3.
authority() {
    [ -f "$1.key" ] || ec_key "$1"
    cert "$@"
    subject='' until='' cert "$1-v1" "$1"
    subject='' until='' cert "$1-v3" "$1" $host
    for version in v1 v3; do
        check "$1-$version $1 $2" root
        check "$1-$version" "$1"
    done
}

ec_key shared && cp shared.key "$out/shared.key"
authority root root $ca
authority foreign foreign $ca
subject=/CN=root authority namesake namesake $ca
authority old-root old-root
ec_key p521 P-521 && digest=sha512 authority p521 root $ca
rsa_key sha1 && digest=sha1 authority sha1 sha1 $ca
digest=md5 cert md5 sha1 && check md5 sha1
authority middle root $ca,pathlen:0
authority too-deep middle $ca
authority no-ca root basicConstraints=CA:FALSE
authority no-signing root $ca keyUsage=digitalSignature
authority odd-ca root $ca 1.2.3.4=critical,ASN1:NULL
authority server-ca root $ca extendedKeyUsage=serverAuth
until=2021 authority expired-ca root $ca
ec_key old-middle && cert old-middle root && cert below-v1 old-middle && check "below-v1 old-middle" root
check middle-v3 root
check "middle-v1 foreign root middle" root
check root-v1 "namesake root"
check root-v3 root-v3
check root-v1 root-v3

subject=/CN=localhost leaf version-1
leaf ca-as-leaf $ca $host
leaf server-only extendedKeyUsage=serverAuth $host
leaf client-only extendedKeyUsage=clientAuth $host
leaf any-usage extendedKeyUsage=anyExtendedKeyUsage
leaf netscape nsCertType=server
leaf no-signature keyUsage=keyCertSign
leaf odd 1.2.3.4=critical,ASN1:NULL
leaf policy certificatePolicies=critical,1.2.3.4
until=2021 leaf expired $host && check expired expired
from=2119 leaf future $host
cert self-signed self-signed $ca $host && check self-signed self-signed && check self-signed root

ec_key limited
cert limited root $ca 'nameConstraints=critical,permitted;DNS:a.test,excluded;DNS:no.a.test,permitted;IP:10.0.0.0/255.0.0.0'
limited() { cert "$1" limited "${@:2}" && check "$1 limited" root; }
limited in.a.test
limited nota.test
limited out.b.test basicConstraints=CA:FALSE
limited inside subjectAltName=DNS:x.a.test,IP:10.1.1.1
limited outside subjectAltName=DNS:x.a.test,DNS:b.test
limited excluded subjectAltName=DNS:x.no.a.test
limited other-network subjectAltName=DNS:x.a.test,IP:192.0.2.1
ec_key company
cert company root $ca 'nameConstraints=critical,permitted;dirName:name' '[name]' O=Ours
for name in Ours Theirs; do subject=/O=$name/CN=x cert $name company && check "$name company" root; done

subject=/CN=localhost cert wildcard root 'subjectAltName=DNS:*.a.test,DNS:kafka-*.b.test,DNS:*'
subject=/CN=localhost cert address root subjectAltName=IP:127.0.0.1,IP:::1
subject=/CN=127.0.0.1 cert address-in-cn root
subject=/CN=localhost/CN=x.a.test cert two-names root

# Keystores with one RSA key, in each format.
rsa_key broker && cert broker middle $host
cat broker.crt middle.crt >chain.crt
p12() { openssl pkcs12 -export -passout pass:store-secret "${@:2}" -out "$out/$1"; }
p12 openssl.p12 -inkey broker.key -in chain.crt -name broker
p12 legacy.p12 -inkey broker.key -in chain.crt -legacy
p12 trust-unencrypted.p12 -nokeys -in root.crt -certpbe NONE
import=(-importkeystore -srckeystore "$out/openssl.p12" -srcstorepass store-secret -srcalias broker -deststorepass store-secret)
keytool "${import[@]}" -destkeystore "$out/keytool.p12"
keytool "${import[@]}" -destkeystore "$out/keytool.jks" -deststoretype JKS -destkeypass key-secret
keytool -importcert -file root.crt -storepass store-secret -keystore "$out/trust.p12"
keytool -importcert -file root.crt -storepass store-secret -keystore "$out/trust.jks" -storetype JKS
for algorithm in EC DSA; do
    keytool -genkeypair -keyalg $algorithm -dname CN=localhost -startdate 2020/01/01 -validity 36500 -storetype JKS \
        -storepass store-secret -keypass store-secret -keystore "$out/self-signed-${algorithm,,}.jks"
done
openssl rsa -in broker.key -traditional -out "$out/pkcs1.key"
{ openssl ecparam -name prime256v1 && openssl ec -in shared.key; } >"$out/sec1.key"
encrypt=(-in shared.key -passout pass:key-secret)
openssl pkcs8 -topk8 "${encrypt[@]}" -out "$out/aes.key"
openssl pkcs8 -topk8 "${encrypt[@]}" -v2 des3 -v2prf hmacWithSHA1 -out "$out/des3.key"
openssl pkcs8 -topk8 "${encrypt[@]}" -v1 PBE-SHA1-3DES -out "$out/pbe-sha1-3des.key"
openssl ec "${encrypt[@]}" -aes128 -out "$out/traditional.key"

java -Dfile.encoding=UTF-8 --add-exports java.base/sun.security.util=ALL-UNNAMED "$here/Answers.java" "$out"
