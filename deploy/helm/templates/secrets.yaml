{{- include "klamm.prepare" . }}
{{- $state := .Klamm }}{{ $sasl := .Values.sasl }}{{ $tls := .Values.tls }}
{{- if and (or $state.users $state.logins) (not $sasl.existingSecret) }}
{{- $name := print (include "klamm.name" .) "-user-passwords" }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- $data := dict }}
{{- if $state.users }}
  {{- /* A generated password stays with its user when the list changes. */}}
  {{- $kept := dict }}{{ $oldPasswords := get $old "client-passwords" | b64dec | splitList "," }}
  {{- range $index, $user := get $old "client-users" | b64dec | splitList "," }}
    {{- if lt $index (len $oldPasswords) }}{{ $_ := set $kept $user (index $oldPasswords $index) }}{{ end }}
  {{- end }}
  {{- $passwords := list }}
  {{- range $state.users }}{{ $passwords = append $passwords (get $kept . | default (randAlphaNum 32)) }}{{ end }}
  {{- $line := include "klamm.commaList" $sasl.client.passwords | default (join "," $passwords) }}
  {{- $data = dict "client-users" (join "," $state.users) "client-passwords" $line "system-user-password" (splitList "," $line | first) }}
{{- end }}
{{- $byUser := dict }}
{{- range $kind, $login := $state.logins }}
  {{- with (index $sasl $kind).password }}{{ $_ := set $byUser $login.user (include "klamm.value" .) }}{{ end }}
{{- end }}
{{- range $kind, $login := $state.logins }}
  {{- $before := get $old .key | b64dec }}{{ $given := include "klamm.value" ((index $sasl $kind).password | default "") }}
  {{- $password := coalesce (get $byUser .user) $before (randAlphaNum 32) }}
  {{- if and $given (ne $given $password) }}{{ fail "sasl.controller and sasl.interbroker have the same user, but different passwords." }}{{ end }}
  {{- if and $before (ne $before $password) }}{{ include "klamm.needsFullRestart" (list $ (printf "sasl.%s.password" $kind)) }}{{ end }}
  {{- $_ := set $byUser .user $password }}{{ $_ = set $data .key $password }}
{{- end }}
{{- /* The volumes outlive `helm uninstall`, and their SCRAM users need these passwords. */}}
{{ include "klamm.secret" (dict "root" . "name" $name "data" $data "annotations" (dict "helm.sh/resource-policy" "keep")) }}
{{- end }}

{{- $data := dict }}
{{- range $value, $key := dict "keystorePassword" $tls.passwordsSecretKeystoreKey "truststorePassword" $tls.passwordsSecretTruststoreKey "keyPassword" ($tls.passwordsSecretPemPasswordKey | default "key-password") }}
  {{- with get $tls $value }}{{ $_ := set $data $key (include "klamm.value" .) }}{{ end }}
{{- end }}
{{- if $data }}
{{ include "klamm.secret" (dict "root" . "suffix" "-tls-passwords" "data" $data) }}
{{- end }}
