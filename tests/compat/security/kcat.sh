#!/usr/bin/env bash
# The cases of cases.py with kcat.
value=$(printf '%020000d' 0)

exchange() {
  local kcat=(timeout 60 kcat -b "$servers" -t "$topic" -p 0 -X ssl.ca.location=ca.pem)
  case $mechanism in
    MTLS) kcat+=(-X security.protocol=SSL -X "ssl.certificate.location=$user.pem" -X "ssl.key.location=$user.key") ;;
    *) kcat+=(-X security.protocol=SASL_SSL -X "sasl.mechanism=$mechanism" -X "sasl.username=$user" -X "sasl.password=$password") ;;
  esac
  "${kcat[@]}" -P -X enable.idempotence=true <<<"$value" || return
  [ "$kind" = write ] || [ "$("${kcat[@]}" -C -m 30 -o 0 -c 1)" = "$value" ]
}

while IFS=$'\t' read -r _ topic kind servers mechanism user password; do
  {
    errors=$(exchange 2>&1) && errors=done
    printf '%s\t%s\n' "$topic" "${errors%%$'\n'*}"
  } &
done < <(grep ^kcat cases.tsv)
wait
