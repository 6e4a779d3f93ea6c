{{/* Refuses values with which the cluster couldn't run, or which the chart would override. */}}
{{- define "klamm.checks" -}}
{{- $values := .Values -}}
{{- if contains "bitnami" $values.image.repository }}{{ fail "image.repository must name an image of Klamm." }}{{ end -}}
{{- if lt (int $values.controller.replicaCount) 1 }}{{ fail "controller.replicaCount must be at least 1." }}{{ end -}}
{{- if eq (include "klamm.brokerCount" .) "0" }}{{ fail "controller.controllerOnly needs a broker.replicaCount of at least 1." }}{{ end -}}
{{- $end := min (add $values.controller.minId $values.controller.replicaCount) (add $values.broker.minId $values.broker.replicaCount) -}}
{{- if lt (max $values.controller.minId $values.broker.minId) $end }}{{ fail "controller.minId and broker.minId give two nodes the same id." }}{{ end -}}
{{- include "klamm.oneOf" (list "brokerRackAwareness.cloudProvider" $values.brokerRackAwareness.cloudProvider "" "aws-az" "azure") -}}
{{- include "klamm.oneOf" (list "brokerRackAssignment" $values.brokerRackAssignment "" "aws-az" "azure") -}}
{{- if and .Klamm.hasZones (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) -}}
  {{- fail (printf "brokerRackAwareness and brokerRackAssignment need Kubernetes 1.35, which tells a pod its zone. With %s, use controller.racks and broker.racks." .Capabilities.KubeVersion.Version) -}}
{{- end -}}
{{- $hasRacks := or .Klamm.hasZones $values.controller.racks $values.broker.racks -}}
{{- range $group := list "controller" "broker" -}}
  {{- $nodes := index $values $group }}{{ $count := int $nodes.replicaCount -}}
  {{- include "klamm.oneOf" (list (print $group ".podAntiAffinityPreset") $nodes.podAntiAffinityPreset "" "soft" "hard") -}}
  {{- $given := include "klamm.givenSettings" (list $ $group) -}}
  {{- range list "node.id" "advertised.listeners" "log.dirs" "log.dir" "klamm.http.listener" (empty $hasRacks | ternary "" "broker.rack") | compact -}}
    {{- if include "klamm.lastValue" (list $given .) }}{{ fail (printf "the setting %s has no effect, because the chart sets it for each pod." .) }}{{ end -}}
  {{- end -}}
  {{- range $probe := list "startupProbe" "livenessProbe" "readinessProbe" -}}
    {{- range keys (pick (index $nodes $probe) "httpGet" "exec" "tcpSocket" "grpc") -}}
      {{- fail (printf "%s.%s.%s isn't supported: the probes ask the node's HTTP port." $group $probe .) -}}
    {{- end -}}
  {{- end -}}
  {{- if and $nodes.persistence.existingClaim (gt $count 1) -}}
    {{- fail (printf "%s.persistence.existingClaim works only with one node." $group) -}}
  {{- end -}}
  {{- if and $hasRacks (not $.Klamm.hasZones) (not $nodes.controllerOnly) (lt (len ($nodes.racks | default list)) $count) -}}
    {{- fail (printf "%s.racks needs %d entries, one for each pod." $group $count) -}}
  {{- end -}}
  {{- if and $values.externalAccess.enabled $count (not $nodes.controllerOnly) -}}
    {{- $service := (index $values.externalAccess $group).service -}}
    {{- $lists := dict "NodePort" $service.nodePorts "LoadBalancer" ($service.loadBalancerNames | default $service.loadBalancerIPs) -}}
    {{- if lt (len (get $lists $service.type)) $count -}}
      {{- $choice := "nodePorts (type NodePort), or as many loadBalancerNames or loadBalancerIPs (type LoadBalancer)" -}}
      {{- fail (printf "externalAccess.%s.service needs %d %s." $group $count $choice) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes a list of a value's path, the value, and what it may be. */}}
{{- define "klamm.oneOf" -}}
{{- $allowed := slice . 2 }}{{ $value := index . 1 | default "" -}}
{{- if not (has $value $allowed) }}{{ fail (printf "%s is %q, but must be one of %s." (first .) (toString $value) (compact $allowed | join ", ")) }}{{ end -}}
{{- end -}}

{{/* Refuses values that would open the cluster without saying so, or with which the nodes would refuse each other. */}}
{{- define "klamm.securityChecks" -}}
{{- $values := .Values }}{{ $state := .Klamm }}{{ $tls := $values.tls }}{{ $sasl := $values.sasl -}}
{{- $exposed := dict "external" $values.externalAccess.enabled "client" (ne $values.service.type "ClusterIP") -}}
{{- range $kind, $protocol := $state.protocols -}}
  {{- $listener := index $values.listeners $kind -}}
  {{- include "klamm.oneOf" (list (printf "listeners.%s.protocol" $kind) $protocol "PLAINTEXT" "SSL" "SASL_PLAINTEXT" "SASL_SSL") -}}
  {{- include "klamm.oneOf" (list (printf "listeners.%s.sslClientAuth" $kind) $listener.sslClientAuth "" "none" "requested" "required") -}}
  {{- if and (get $exposed $kind) (not $listener.protocol) -}}
    {{- fail (printf "the %s listener is reachable from outside Kubernetes, so set listeners.%s.protocol: SASL_SSL, SSL, SASL_PLAINTEXT, or PLAINTEXT for no protection." $kind $kind) -}}
  {{- end -}}
{{- end -}}

{{- include "klamm.oneOf" (list "tls.type" (upper $tls.type) "" "PEM" "JKS") -}}
{{- include "klamm.oneOf" (list "tls.sslClientAuth" $tls.sslClientAuth "none" "requested" "required") -}}
{{- include "klamm.oneOf" (list "tls.autoGenerated.engine" $tls.autoGenerated.engine "helm" "cert-manager") -}}
{{- if and $state.tls (not $tls.existingSecret) (or (not $tls.autoGenerated.enabled) (eq (upper $tls.type) "JKS")) -}}
  {{- fail "TLS needs tls.existingSecret, or tls.autoGenerated.enabled with the type PEM." -}}
{{- end -}}

{{- $withPassword := list "PLAIN" "SCRAM-SHA-256" "SCRAM-SHA-512" -}}
{{- range $state.mechanisms }}{{ include "klamm.oneOf" (concat (list "an entry of sasl.enabledMechanisms" . "OAUTHBEARER") $withPassword) }}{{ end -}}
{{- if and $state.sasl (not $state.mechanisms) }}{{ fail "sasl.enabledMechanisms is empty." }}{{ end -}}
{{- if and (has "OAUTHBEARER" $state.mechanisms) (not $sasl.oauthbearer.jwksEndpointUrl) -}}
  {{- fail "OAUTHBEARER needs sasl.oauthbearer.jwksEndpointUrl." -}}
{{- end -}}
{{- $names := $state.users -}}
{{- range $kind, $login := $state.logins -}}
  {{- include "klamm.oneOf" (concat (list (printf "the SASL mechanism of listeners.%s" $kind) .mechanism) $withPassword) -}}
  {{- if has .user $state.users }}{{ fail (printf "sasl.client.users has %s, which is sasl.%s.user." .user $kind) }}{{ end -}}
  {{- $names = append $names .user -}}
{{- end -}}
{{- range $names -}}
  {{- if not (regexMatch `^[\w.@+/-]+$` .) }}{{ fail (printf "the SASL user %q may only have letters, digits and _.@+/-" .) }}{{ end -}}
{{- end -}}
{{- if ne (len $state.users) (len (uniq $state.users)) }}{{ fail "sasl.client.users has a name twice." }}{{ end -}}
{{- with include "klamm.commaList" $sasl.client.passwords -}}
  {{- if or (ne (len (splitList "," .)) (len $state.users)) (has "" (splitList "," .)) -}}
    {{- fail "sasl.client.passwords needs one password for each of sasl.client.users. A password can't be empty or contain a comma." -}}
  {{- end -}}
{{- end -}}

{{- range $group := list "controller" "broker" -}}
  {{- $given := include "klamm.givenSettings" (list $ $group) -}}
  {{- if and (int (index $values $group).replicaCount) (include "klamm.lastValue" (list $given "authorizer.class.name")) -}}
    {{- $superUsers := include "klamm.lastValue" (list $given "super.users") -}}
    {{- range $kind := list "controller" "interbroker" -}}
      {{- $protocol := get $state.protocols $kind -}}
      {{- if and (eq $protocol "PLAINTEXT") (not (contains "User:ANONYMOUS" $superUsers)) -}}
        {{- fail (printf "with an authorizer, the nodes must log in: set listeners.%s.protocol to SASL_SSL, SASL_PLAINTEXT or SSL. Or add User:ANONYMOUS to super.users." $kind) -}}
      {{- else if and (eq $protocol "SSL") (eq (toString (index $values.listeners $kind).sslClientAuth) "none") -}}
        {{- fail (printf "with an authorizer, the nodes must log in: remove listeners.%s.sslClientAuth." $kind) -}}
      {{- else if and (eq $protocol "SSL") (not $superUsers) (or $tls.existingSecret (include "klamm.lastValue" (list $given "ssl.principal.mapping.rules"))) -}}
        {{- fail "with an authorizer, super.users must have the principals of the nodes' certificates." -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- with $state.installed -}}
  {{- $before := get . "between-nodes" | default "controller PLAINTEXT, interbroker PLAINTEXT" -}}
  {{- if ne $before $state.betweenNodes }}{{ include "klamm.needsFullRestart" (list $ (printf "from %q to %q" $before $state.betweenNodes)) }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* A rolling update would stop at the first pod, because the other pods refuse it. Takes a list of the root and the change. */}}
{{- define "klamm.needsFullRestart" -}}
{{- $values := (first .).Values -}}
{{- range $nodes := list $values.controller $values.broker -}}
  {{- if and (int $nodes.replicaCount) (ne (toString $nodes.updateStrategy.type) "OnDelete") -}}
    {{- fail (printf "this upgrade changes how the nodes log in to each other (%s), which a rolling update can't do. Keep the old values. Or upgrade with --no-hooks and updateStrategy.type=OnDelete, delete all pods, and upgrade again without both." (last $)) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
