{{/*
The script credentials.sh, which the nodes and the job source. It needs the variable `pod`, such as controller-0. It writes
/shared/client.properties, with which commands log in like a node, and defines node_settings.
*/}}
{{- define "klamm.credentials" -}}
{{- $values := .Values }}{{ $state := .Klamm }}{{ $tls := $values.tls -}}
{{- $package := "org.apache.kafka.common.security" -}}
{{- $scram := print $package ".scram.ScramLoginModule" -}}
{{- $modules := dict "PLAIN" (print $package ".plain.PlainLoginModule") "SCRAM-SHA-256" $scram "SCRAM-SHA-512" $scram "OAUTHBEARER" (print $package ".oauthbearer.OAuthBearerLoginModule") -}}
{{ .Files.Get "files/credentials.sh" }}
{{- range $kind, $login := $state.logins }}
read_secret {{ $kind }}_password /mnt/klamm/sasl/{{ .key }}
{{ $kind }}_login="{{ get $modules .mechanism }} required$(option username {{ .user }})$(option password "${{ $kind }}_password")"
{{- end }}
users=({{ join " " $state.users }})
{{- if $state.users }}
read_secret line /mnt/klamm/sasl/client-passwords
IFS=, read -ra passwords < <(printf '%s\n' "$line")
[ "${#passwords[@]}" -eq "${#users[@]}" ] || refuse "client-passwords must have ${#users[@]} passwords, separated by commas"
{{- end }}
{{- if $state.tls }}

type={{ upper $tls.type }}
if [ -z "$type" ]; then
  type=JKS
  if [ -s /mnt/klamm/tls/tls.crt ] || [ -s "/mnt/klamm/tls/kafka-$pod.crt" ]; then type=PEM; fi
fi
if [ "$type" = PEM ]; then
  key=$(first_file "kafka-$pod.key" tls.key)
  certificate=$(first_file "kafka-$pod.crt" tls.crt)
  join_pem "$key" "$certificate"
  keystore=/shared/keystore.pem
  truststore={{ if $tls.pemChainIncluded }}$certificate{{ else }}$(first_file ca.crt){{ end }}
else
  keystore=$(first_file "kafka-$pod.keystore.jks" {{ $tls.jksKeystoreKey | default "kafka.keystore.jks" | squote }})
  truststore=/mnt/klamm/{{ empty $tls.jksTruststoreSecret | ternary "tls" "truststore" }}/{{ $tls.jksTruststoreKey | default "kafka.truststore.jks" | squote }}
fi

# store_password SETTING KEY: prints the setting if the Secret with the passwords has the key.
store_password() {
  if [ -s "/mnt/klamm/tls-passwords/$2" ]; then setting "$1" "$(<"/mnt/klamm/tls-passwords/$2")"; fi
}

store_settings() {
  setting ssl.keystore.type "$type"
  setting ssl.keystore.location "$keystore"
  setting ssl.truststore.type "$type"
  setting ssl.truststore.location "$truststore"
  store_password ssl.key.password {{ $tls.passwordsSecretPemPasswordKey | default "key-password" | squote }}
  if [ "$type" = JKS ]; then
    store_password ssl.keystore.password {{ squote $tls.passwordsSecretKeystoreKey }}
    store_password ssl.truststore.password {{ squote $tls.passwordsSecretTruststoreKey }}
  fi
}
{{- end }}

node_settings() {
  local index plain= first=
  {{- /*
  With SCRAM, the job stores the clients' passwords in the metadata, and PLAIN checks them there. A copy in the settings would stay
  valid after a change or a deletion. The upgrade that turns SCRAM on still needs it, because the job runs after the pods.
  */}}
  {{- $installed := $state.installed | default dict }}
  {{- if or (not $state.scramMechanisms) (and (get $installed "users") (not (get $installed "scram-users"))) }}
  for index in "${!users[@]}"; do
    plain+=$(option "user_${users[index]}" "${passwords[index]}")
  done
  {{- end }}
  {{- if $state.tls }}
  store_settings
  {{- end }}
  {{- range $kind, $protocol := $state.protocols }}
  {{- $prefix := print "listener.name." (lower (index $values.listeners $kind).name) }}
  {{- with get $state.logins $kind }}
  {{- if eq .mechanism "PLAIN" }}
  setting {{ $prefix }}.plain.sasl.jaas.config "${{ $kind }}_login$(option user_{{ .user }} "${{ $kind }}_password");"
  {{- else }}
  setting {{ $prefix }}.{{ lower .mechanism }}.sasl.jaas.config "${{ $kind }}_login;"
  first+=",{{ .mechanism }}=[name={{ .user }},password=\"${{ $kind }}_password\"]"
  {{- end }}
  {{- else }}
  {{- range contains "SASL" $protocol | ternary $state.mechanisms list }}
  setting {{ $prefix }}.{{ lower . }}.sasl.jaas.config "{{ get $modules . }} required{{ if eq . "PLAIN" }}$plain{{ end }};"
  {{- end }}
  {{- end }}
  {{- end }}
  if [ -n "$first" ] && [[ $pod == controller-* ]]; then setting klamm.bootstrap.scram "${first#,}"; fi
}

{
  setting bootstrap.servers {{ include "klamm.adminBootstrap" . }}
  setting security.protocol {{ $state.protocols.interbroker }}
  {{- if contains "SSL" $state.protocols.interbroker }}
  setting ssl.endpoint.identification.algorithm {{ $tls.endpointIdentificationAlgorithm | default "" | squote }}
  store_settings
  {{- end }}
  {{- with $state.logins.interbroker }}
  setting sasl.mechanism {{ .mechanism }}
  setting sasl.jaas.config "$interbroker_login;"
  {{- end }}
} >/shared/client.properties
{{- end -}}

{{/* Where commands with /shared/client.properties connect: the inter-broker listeners, if the cluster is secured. */}}
{{- define "klamm.adminBootstrap" -}}
{{- $hosts := list -}}
{{- range $group := list "controller" "broker" -}}
  {{- $nodes := index $.Values $group -}}
  {{- range until (empty $nodes.controllerOnly | ternary (min 3 $nodes.replicaCount) 0 | int) -}}
    {{- $hosts = append $hosts (printf "%s:%v" (include "klamm.host" (list $ $group .)) $.Values.listeners.interbroker.containerPort) -}}
  {{- end -}}
{{- end -}}
{{ ternary (join "," $hosts) (include "klamm.bootstrap" .) .Klamm.secured }}
{{- end -}}
