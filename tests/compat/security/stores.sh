# Sourced by run.sh. Makes certificates, stores and OAuth tokens in the current folder, with the commands that operators use.
# Every password ends in -s3cr3t, so that one search finds them all.

quick_keytool() { keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@"; }
ec_key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256)

sign() { # sign NAME AUTHORITY DAYS [OPTION..]: without options, OpenSSL 3.0 writes X.509 version 1
  openssl x509 -req -in "$1.csr" -CA "$2.pem" -CAkey "$2.key" -CAcreateserial -days "$3" -out "$1.pem" "${@:4}"
}
sign_node() { sign "$1" ca 2 -extfile <(echo subjectAltName=IP:127.0.0.1); }

make_certificates() {
  local name
  # Both authorities have the same name. Otherwise Java and Go wouldn't send the foreign certificate.
  for name in ca foreign-ca; do
    openssl req -x509 "${ec_key[@]}" -nodes -subj /CN=authority -addext keyUsage=keyCertSign -days 2 -keyout $name.key -out $name.pem
  done
  quick_keytool -importcert -file ca.pem -keystore trust.p12 -storepass trust-s3cr3t

  # Node 1 has keytool's JKS with RSA, node 2 OpenSSL's PKCS12 with ECDSA, node 3 PEM with an encrypted key.
  local jks=(-keystore node1.store -storetype JKS -storepass store-s3cr3t -keypass key-s3cr3t)
  quick_keytool -genkeypair -keyalg RSA -dname CN=node "${jks[@]}"
  quick_keytool -certreq -file node1.csr "${jks[@]}"
  for name in node2 node3; do openssl req "${ec_key[@]}" -nodes -subj /CN=node -keyout $name.key -out $name.csr; done
  for name in node1 node2 node3; do sign_node $name; done
  cat node1.pem ca.pem | quick_keytool -importcert "${jks[@]}"
  openssl pkcs12 -export -in node2.pem -inkey node2.key -passout pass:store-s3cr3t -out node2.store
  openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in node3.key -passout pass:key-s3cr3t | cat - node3.pem >node3.store

  for name in alice expired foreign; do
    openssl req "${ec_key[@]}" -nodes -subj /O=shop/CN=alice -keyout $name.key -out $name.csr
  done
  sign alice ca 2
  sign foreign foreign-ca 2
  openssl pkcs12 -export -in ca.pem -inkey ca.key -name ca -passout pass:store-s3cr3t -out ca.p12
  quick_keytool -gencert -rfc -keystore ca.p12 -storepass store-s3cr3t -alias ca -startdate -3d -validity 1 -infile expired.csr -outfile expired.pem
  for name in alice expired foreign; do
    openssl pkcs12 -export -in $name.pem -inkey $name.key -passout pass:store-s3cr3t -out $name.p12
  done
}

base64url() { basenc --base64url -w0 | tr -d =; }

header() { printf '{"alg":"%s","kid":"one"}' "$1" | base64url; } # header ALGORITHM

# All tokens have the same claims. alice.jwt is signed with the key of jwks.json, foreign.jwt with another one. none.jwt has no signature.
# hs256.jwt has an HMAC whose secret is the public key of jwks.json.
make_tokens() {
  local name payload text modulus public claims='"sub":"alice","aud":"kafka","iss":"shop","scope":"kafka"'
  payload=$(printf '{%s,"iat":%d,"exp":%d}' "$claims" "$EPOCHSECONDS" $((EPOCHSECONDS + 7200)) | base64url)
  text=$(header RS256).$payload
  for name in alice foreign; do
    openssl genrsa -out $name-jwt.key 2048
    printf %s "$text.$(printf %s "$text" | openssl dgst -sha256 -sign $name-jwt.key | base64url)" >$name.jwt
  done
  printf %s "$(header none).$payload." >none.jwt
  text=$(header HS256).$payload
  public=$(openssl pkey -in alice-jwt.key -pubout | basenc --base16 -w0)
  printf %s "$text.$(printf %s "$text" | openssl dgst -sha256 -binary -mac HMAC -macopt "hexkey:$public" | base64url)" >hs256.jwt
  modulus=$(openssl rsa -in alice-jwt.key -noout -modulus | cut -d= -f2 | basenc --base16 -d | base64url)
  printf '{"keys":[{"kty":"RSA","kid":"one","use":"sig","alg":"RS256","e":"AQAB","n":"%s"}]}' "$modulus" >jwks.json
}
