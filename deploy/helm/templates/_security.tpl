{{/* TLS, SASL and ACLs: what follows from the values, the settings without secrets, and the script that adds the secrets in the pod. */}}

{{- define "klamm.deriveSecurity" -}}
{{- $values := .Values }}{{ $state := .Klamm }}{{ $sasl := $values.sasl -}}
{{- $kinds := list "client" "controller" "interbroker" }}{{ if $values.externalAccess.enabled }}{{ $kinds = append $kinds "external" }}{{ end -}}
{{- $secured := regexMatch ` (sasl|tls)\.` (print " " (join " " $state.changed)) -}}
{{- range $kinds }}{{ $secured = or $secured (ne ((index $values.listeners .).protocol | default "PLAINTEXT" | upper) "PLAINTEXT") }}{{ end -}}
{{- range list "controller" "broker" -}}
  {{- if include "klamm.lastValue" (list (include "klamm.givenSettings" (list $ .)) "authorizer.class.name") }}{{ $secured = true }}{{ end -}}
{{- end -}}
{{- $protocols := dict -}}
{{- range $kinds }}{{ $_ := set $protocols . ((index $values.listeners .).protocol | default (ternary "SASL_PLAINTEXT" "PLAINTEXT" $secured) | upper) }}{{ end -}}
{{- $logins := dict }}{{ $between := list -}}
{{- range $kind, $mechanism := dict "controller" $sasl.controllerMechanism "interbroker" $sasl.interBrokerMechanism -}}
  {{- $words := list $kind (get $protocols $kind) }}{{ $user := toString (index $sasl $kind).user -}}
  {{- if contains "SASL" (get $protocols $kind) -}}
    {{- $_ := set $logins $kind (dict "user" $user "mechanism" (upper $mechanism) "key" (print (replace "interb" "inter-b" $kind) "-password")) -}}
    {{- $words = concat $words (list (upper $mechanism) $user) -}}
  {{- end -}}
  {{- $between = append $between (join " " $words) -}}
{{- end -}}
{{- $all := values $protocols | join " " -}}
{{- $mechanisms := include "klamm.commaList" $sasl.enabledMechanisms | upper | nospace | splitList "," | compact | uniq -}}
{{- $hasUsers := and (contains "SASL" (print $protocols.client $protocols.external)) (without $mechanisms "OAUTHBEARER" | empty | not) -}}
{{- $users := ternary (include "klamm.commaList" $sasl.client.users | splitList "," | compact) list $hasUsers -}}
{{- $scram := without $mechanisms "PLAIN" "OAUTHBEARER" -}}
{{- range $key, $value := dict
  "secured" $secured "protocols" $protocols "tls" (contains "SSL" $all) "sasl" (contains "SASL" $all)
  "logins" $logins "betweenNodes" (join ", " $between) "mechanisms" $mechanisms "hasUsers" $hasUsers "users" $users
  "scramMechanisms" $scram "scramUsers" (empty $scram | ternary list $users)
  "hasZones" (or $values.brokerRackAwareness.enabled $values.brokerRackAssignment)
  "installed" (lookup "v1" "ConfigMap" .Release.Namespace (print (include "klamm.name" .) "-controller")).data -}}
  {{- $_ := set $state $key $value -}}
{{- end -}}
{{- end -}}

{{/* A list, or a text with commas, as the text. */}}
{{- define "klamm.commaList" -}}
{{- range $index, $entry := kindIs "slice" . | ternary . (list . | compact) }}{{ if $index }},{{ end }}{{ include "klamm.value" $entry }}{{ end -}}
{{- end -}}

{{- define "klamm.securitySettings" -}}
{{- $values := .Values }}{{ $state := .Klamm -}}
{{- if $state.tls }}
ssl.endpoint.identification.algorithm={{ $values.tls.endpointIdentificationAlgorithm }}
{{- end }}
{{- if $state.sasl }}
sasl.enabled.mechanisms={{ join "," $state.mechanisms }}
{{- end }}
{{- range $kind, $protocol := $state.protocols }}
{{- $listener := index $values.listeners $kind }}{{ $prefix := print "listener.name." (lower $listener.name) }}
{{- $isInternal := has $kind (list "controller" "interbroker") }}
{{- /* As in Kafka, the default doesn't apply to SASL_SSL. Between nodes, the certificate is the login. */}}
{{- $default := eq $protocol "SSL" | ternary (ternary "required" $values.tls.sslClientAuth $isInternal) "none" }}
{{- if contains "SSL" $protocol }}
{{ $prefix }}.ssl.client.auth={{ $listener.sslClientAuth | default $default }}
{{- end }}
{{- with get $state.logins $kind }}
sasl.mechanism.{{ replace "interb" "inter.b" $kind }}.protocol={{ .mechanism }}
{{ $prefix }}.sasl.enabled.mechanisms={{ .mechanism }}
{{- end }}
{{- if and (contains "SASL" $protocol) (not $isInternal) (has "OAUTHBEARER" $state.mechanisms) }}
{{ $prefix }}.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler
{{- end }}
{{- end }}
{{- if has "OAUTHBEARER" $state.mechanisms }}
sasl.oauthbearer.jwks.endpoint.url={{ $values.sasl.oauthbearer.jwksEndpointUrl }}
sasl.oauthbearer.expected.audience={{ include "klamm.commaList" $values.sasl.oauthbearer.expectedAudience }}
sasl.oauthbearer.sub.claim.name={{ $values.sasl.oauthbearer.subClaimName }}
{{- end }}
{{- end -}}

{{/* The given super users and the nodes. Takes a list of the root and the given settings. */}}
{{- define "klamm.superUsers" -}}
{{- $root := first . }}{{ $state := $root.Klamm -}}
{{- $users := include "klamm.lastValue" (list (last .) "super.users") | splitList ";" -}}
{{- range $state.logins }}{{ $users = append $users (print "User:" .user) }}{{ end -}}
{{- if and (has "SSL" (list $state.protocols.controller $state.protocols.interbroker)) (not $root.Values.tls.existingSecret) -}}
  {{- $users = append $users (print "User:CN=" (include "klamm.name" $root)) -}}
{{- end -}}
{{ $users | compact | uniq | join ";" }}
{{- end -}}

{{/* The names and addresses in a generated certificate, as JSON. */}}
{{- define "klamm.certificateNames" -}}
{{- $name := include "klamm.name" . }}{{ $namespace := .Release.Namespace }}{{ $all := list "localhost" "127.0.0.1" -}}
{{- range list $name (printf "*.%s-controller-headless" $name) (printf "*.%s-broker-headless" $name) -}}
  {{- $all = concat $all (list . (print . "." $namespace) (print . "." $namespace ".svc") (print . "." $namespace ".svc." $.Values.clusterDomain)) -}}
{{- end -}}
{{- if .Values.externalAccess.enabled -}}
  {{- range list .Values.externalAccess.controller.service .Values.externalAccess.broker.service -}}
    {{- $all = concat $all .loadBalancerNames .loadBalancerIPs .externalIPs (list .domain) -}}
  {{- end -}}
{{- end -}}
{{- $names := list }}{{ $addresses := list -}}
{{- range concat $all .Values.tls.autoGenerated.customAltNames | compact | uniq -}}
  {{- if regexMatch `^[\d.]+$|:` . }}{{ $addresses = append $addresses . }}{{ else }}{{ $names = append $names . }}{{ end -}}
{{- end -}}
{{ dict "names" $names "addresses" $addresses | toJson }}
{{- end -}}

{{/* The Secrets with the nodes' credentials as JSON, by their folder in /mnt/klamm. */}}
{{- define "klamm.credentialSecrets" -}}
{{- $name := include "klamm.name" . }}{{ $tls := .Values.tls }}{{ $secrets := dict -}}
{{- if or .Klamm.users .Klamm.logins }}{{ $_ := set $secrets "sasl" (.Values.sasl.existingSecret | default (print $name "-user-passwords")) }}{{ end -}}
{{- if .Klamm.tls }}{{ $_ := set $secrets "tls" ($tls.existingSecret | default (print $name "-tls")) }}{{ end -}}
{{- with $tls.jksTruststoreSecret }}{{ $_ := set $secrets "truststore" . }}{{ end -}}
{{- if or $tls.passwordsSecret $tls.keystorePassword $tls.truststorePassword $tls.keyPassword -}}
  {{- $_ := set $secrets "tls-passwords" ($tls.passwordsSecret | default (print $name "-tls-passwords")) -}}
{{- end -}}
{{- range $folder, $secret := $secrets }}{{ $_ := set $secrets $folder (tpl $secret $) }}{{ end -}}
{{ toJson $secrets }}
{{- end -}}

{{/* Both take a map of Secrets by folder. /shared is in memory, and gets the files with passwords. */}}
{{- define "klamm.secretMounts" -}}
- {name: klamm-shared, mountPath: /shared}
{{- range $folder, $_ := . }}
- {name: klamm-{{ $folder }}, mountPath: /mnt/klamm/{{ $folder }}, readOnly: true}
{{- end }}
{{- end -}}

{{- define "klamm.secretVolumes" -}}
- {name: klamm-shared, emptyDir: {medium: Memory}}
{{- range $folder, $secret := . }}
- {name: klamm-{{ $folder }}, secret: {secretName: {{ quote $secret }}}}
{{- end }}
{{- end -}}
