#!/bin/bash
# Writes the files in generated/ with openssl 3, a JDK 17, Maven, and NSS's certutil and pk12util. Their keys protect nothing.
# The files java-*.tsv have Java's own answers, which the tests compare with ours. verdicts.tsv has both side by side.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
out=$here/generated
scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
rm -rf "$out" && mkdir "$out" && cd "$scratch"

# jar GROUP NAME VERSION: prints the path of a library from Maven.
jar() {
    local path=$HOME/.m2/repository/${1//.//}/$2/$3/$2-$3.jar
    [ -f "$path" ] || mvn -q dependency:get -Dtransitive=false "-Dartifact=$1:$2:$3" >&2
    echo "$path"
}
libraries=$(jar org.apache.kafka kafka-clients 4.3.1):$(jar org.slf4j slf4j-api 1.7.36):$(jar org.bouncycastle bcprov-jdk18on 1.78)

ec_key() { openssl genpkey -algorithm EC -pkeyopt "ec_paramgen_curve:${2:-P-256}" -out "$1.key"; }
rsa_key() { openssl genpkey -quiet -algorithm "${3:-RSA}" -pkeyopt "rsa_keygen_bits:${2:-2048}" "${@:4}" -out "$1.key"; }
keytool() { command keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@"; }

# cert NAME ISSUER [EXTENSION...]. It has NAME.key or the shared key. Without extensions it has version 1.
touch index
cert() {
    local name=$1 issuer=$2 options=(-cert "$2.crt")
    shift 2
    [ -f "$name.key" ] || cp shared.key "$name.key"
    [ "$name" != "$issuer" ] || options=(-selfsign)
    for option in ${signing:-}; do options+=(-sigopt "$option"); done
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
# row ROLE INPUT WITH: a row of verdicts.tsv. Klamm's verdict is Java's, unless the variable `differs` has the reason.
row() { printf '%s\t%s\t%s\t%s\n' "$1" "$2" "$3" "${differs:--}" >>rows; }
# check CHAIN TRUSTED
check() { row server "$1" "$2" && row client "$1" "$2"; }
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
differs="the name constraints of a trusted certificate apply, too" check outside limited
limited 192.0.2.7
limited 10.0.0.7
limited user:7
differs="a CN with an underscore can name a host" limited a_b
ec_key renewed && subject=/CN=limited cert renewed limited $ca
cert below-renewed renewed subjectAltName=DNS:x.a.test && check "below-renewed renewed limited" root
ec_key mail && cert mail root $ca 'nameConstraints=critical,permitted;email:a.test'
for name in a b; do cert mail-$name mail subjectAltName=email:x@$name.test && check "mail-$name mail" root; done

ec_key uris
cert uris root $ca 'nameConstraints=critical,permitted;URI:.a.test,permitted;URI:b.test,excluded;URI:no.a.test'
uri() { cert "uri-$1" uris "subjectAltName=URI:$2" && check "uri-$1 uris" root; }
uri below spiffe://x.a.test/app
uri domain spiffe://a.test/app
uri exact https://user@B.test:8443/app?q
uri below-exact spiffe://x.b.test/app
uri excluded spiffe://no.a.test/app
uri in-path spiffe://c.test/x.a.test
uri in-user spiffe://b.test@c.test/
uri address spiffe://10.0.0.1/app
uri no-host urn:x.a.test

# Policies. below NAME ISSUERS [EXTENSION...] checks a leaf of the first issuer.
one=certificatePolicies=2.999.1 two=certificatePolicies=2.999.2 any=certificatePolicies=anyPolicy
required=policyConstraints=critical,requireExplicitPolicy:0
mapped=policyMappings=critical,2.999.1:2.999.2
issuer() { ec_key "$1" && cert "$1" "$2" $ca "${@:3}"; }
below() { cert "$1" "${2%% *}" $host "${@:3}" && check "$1 $2" root; }
issuer requires root $one $required
below policy-kept requires $one
below policy-other requires $two
below policy-any requires $any
below policy-none requires
check policy-none requires
issuer requires-softly root $one policyConstraints=requireExplicitPolicy:0
below soft-kept requires-softly $one
below soft-none requires-softly
for skip in 1 2; do
    issuer requires-after-$skip root $one policyConstraints=critical,requireExplicitPolicy:$skip
    below after-$skip-none requires-after-$skip
done
issuer no-any root $one $required inhibitAnyPolicy=critical,0
below no-any-kept no-any $one
below no-any-any no-any $any
issuer only-no-any root $one inhibitAnyPolicy=critical,0
below only-no-any-any only-no-any $any
issuer maps root $one $required $mapped
below mapped-to maps $two
below mapped-from maps $one
issuer maps-any root $any $required policyMappings=anyPolicy:2.999.2
below mapped-any maps-any $two
issuer no-mapping root $one $required,inhibitPolicyMapping:0
issuer maps-anyway no-mapping $one $mapped
below mapped-anyway "maps-anyway no-mapping" $two
issuer gap requires
below after-gap "gap requires" $one
issuer any-below requires $any
below through-any "any-below requires" $one
below other-through-any "any-below requires" $two
leaf requires-itself $required
differs="Java refuses the qualifiers of a critical policy, which restrict nothing" \
    leaf qualified certificatePolicies=critical,@policy '[policy]' policyIdentifier=2.999.1 CPS.1=https://a.test/cps

# Signatures and keys.
pss() { signing="rsa_padding_mode:pss rsa_pss_saltlen:$3 ${4:-}" cert "$1" "$2" $host && check "$1" "$2"; }
rsa_key rsa && cert rsa rsa $ca
for salt in digest max 20 0; do pss pss-$salt rsa $salt; done
for hash in sha1 sha224 sha384 sha512; do digest=$hash pss pss-$hash rsa max; done
pss pss-mask rsa 32 rsa_mgf1_md:sha1
rsa_key rsa-2049 2049 && cert rsa-2049 rsa-2049 $ca && pss pss-2049 rsa-2049 max
cp sha1.key rsa-namesake.key && subject=/CN=rsa cert rsa-namesake rsa-namesake $ca && check pss-max rsa-namesake
rsa_key pss-key 2048 RSA-PSS && cert pss-key pss-key $ca && pss of-pss-key pss-key max
rsa_key pss-limits 2048 RSA-PSS -pkeyopt rsa_pss_keygen_md:sha256 -pkeyopt rsa_pss_keygen_mgf1_md:sha256 -pkeyopt rsa_pss_keygen_saltlen:32
cert pss-limits pss-limits $ca && pss of-pss-limits pss-limits 32
cp pss-key.key pss-leaf.key && differs="rustls has no handshake with a key of the type RSASSA-PSS" leaf pss-leaf
short="RSA below 2,048 bits isn't served"
rsa_key short 1024 && cert short short $ca
for hash in sha1 sha256; do digest=$hash cert short-$hash short && differs=$short check short-$hash short; done
differs=$short pss short-pss short 20
cp short.key short-leaf.key && differs=$short leaf short-leaf
for hash in sha1 sha224; do digest=$hash differs="ECDSA needs SHA-256, SHA-384 or SHA-512" leaf ecdsa-$hash; done
openssl genpkey -algorithm ED25519 -out ed25519.key && digest=default authority ed25519 ed25519 $ca
openssl genpkey -algorithm ED448 -out ed448.key && differs="Ed448 isn't served" leaf ed448
check server-only server-only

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

# More stores. Answers.java writes those of Bouncy Castle, and those with several keys or passwords.
for name in a b; do cert $name.test root subjectAltName=DNS:$name.test; done
until=2021 cert old.b.test root subjectAltName=DNS:b.test
cert client.b.test root subjectAltName=DNS:b.test extendedKeyUsage=clientAuth
p12 no-mac.p12 -inkey broker.key -in chain.crt -nomac
p12 rc2.p12 -inkey broker.key -in chain.crt -legacy -keypbe PBE-SHA1-RC2-128
p12 rc4.p12 -inkey broker.key -in chain.crt -legacy -keypbe PBE-SHA1-RC4-128
mkdir nss && certutil -N -d sql:nss --empty-password && pk12util -d sql:nss -i "$out/openssl.p12" -W store-secret
pk12util -d sql:nss -n broker -W store-secret -o "$out/nss.p12"
pk12util -d sql:nss -n broker -W store-secret -o "$out/nss-3des.p12" -C 'PKCS #12 V2 PBE With SHA-1 And 3KEY Triple DES-CBC'
cat short-leaf.key short-leaf.crt >"$out/short.pem"
cat pss-leaf.key pss-leaf.crt >"$out/pss.pem"
cp root.crt "$out/trust.pem"
openssl x509 -in root.crt -outform DER -out "$out/trust.der"
openssl x509 -in root.crt -trustout -setalias root -out "$out/trusted.pem"
openssl x509 -in root.crt -addtrust serverAuth -out "$out/trusted-for-servers.pem"
openssl x509 -in root.crt -addreject serverAuth -out "$out/rejected-for-servers.pem"
openssl crl2pkcs7 -nocrl -certfile root.crt -outform DER -out "$out/trust.p7b"
: >"$out/empty.pem"
for name in openssl.p12 legacy.p12 keytool.p12 no-mac.p12 bouncy-castle.p12 nss.p12 nss-3des.p12 rc2.p12 unused-keys.p12 unused-keys.jks hosts.p12; do
    row keystore $name store-secret
done
for name in keytool.jks key-password.p12; do
    row keystore $name "store-secret key-secret" && row keystore $name store-secret
done
row keystore bouncy-castle.p12 key-secret
differs="DSA isn't served" row keystore self-signed-dsa.jks store-secret
differs=$short row keystore short.pem -
row keystore pss.pem -
differs="RC4 isn't served" row keystore rc4.p12 store-secret
for name in trust.jks trust.p12 bouncy-castle-trust.p12; do
    row truststore $name store-secret && row truststore $name key-secret
done
for name in trust.jks trust.pem trusted.pem trust.p7b empty.pem; do row truststore $name -; done
for name in trust-unencrypted.p12 trust.der; do
    differs="Klamm also reads the forms that openssl writes" row truststore $name -
done
differs="Kafka ignores that the file trusts the authority only for servers" row truststore trusted-for-servers.pem -

# Few rounds keep the tests fast.
java -XX:TieredStopAtLevel=1 -Dkeystore.pkcs12.{keyPbe,certPbe,mac}IterationCount=10 \
    -Dfile.encoding=UTF-8 --add-exports java.base/sun.security.util=ALL-UNNAMED -cp "$libraries" \
    "$here/Answers.java" "$out"
