{{/* Refuses values that the chart can't honour, if ignoring them would expose data or break clients. */}}
{{- define "klamm.checks" -}}
{{- $values := .Values -}}
{{- $insecure := "this chart doesn't set up TLS, SASL or ACLs" -}}
{{- range list "client" "controller" "interbroker" (ternary "external" "" $values.externalAccess.enabled) | compact -}}
  {{- $protocol := (index $values.listeners .).protocol | default "" | upper -}}
  {{- if not (has $protocol (list "" "PLAINTEXT")) -}}
    {{- fail (printf "listeners.%s.protocol is %s, but %s. Only PLAINTEXT works." . $protocol $insecure) -}}
  {{- else if and (not $protocol) (or $values.sasl $values.tls $values.auth) -}}
    {{- fail (printf "sasl, tls or auth is set, but %s. To run without them, set listeners.%s.protocol=PLAINTEXT." $insecure .) -}}
  {{- end -}}
{{- end -}}
{{- if eq (toString ($values.networkPolicy).allowExternal) "false" -}}
  {{- fail "networkPolicy.allowExternal isn't supported: put a NetworkPolicy into extraDeploy." -}}
{{- end -}}
{{- if contains "bitnami" $values.image.repository }}{{ fail "image.repository must name an image of Klamm." }}{{ end -}}

{{- $settings := "use overrideConfiguration or extraEnvVars" }}{{ $job := "put a Job into extraDeploy" -}}
{{- $listeners := "use listeners.client and externalAccess" -}}
{{- $unsupported := dict
  "replicaCount" "use controller.replicaCount"
  "persistence" "use controller.persistence"
  "zookeeper.enabled" "the controllers keep the metadata"
  "externalAccess.autoDiscovery.enabled" "give loadBalancerNames, loadBalancerIPs or nodePorts"
  "listeners.extraListeners" $listeners
  "listeners.overrideListeners" $listeners
  "listeners.advertisedListeners" $listeners
  "listeners.securityProtocolMap" $listeners
  "provisioning.extraProvisioningCommands" $job
  "provisioning.preScript" $job
  "provisioning.postScript" $job -}}
{{- range $prefix := list "" "controller." "broker." -}}
  {{- range list "config" "existingConfigmap" "secretConfig" "existingSecretConfig" "extraEnvVarsCM" "extraEnvVarsSecret" -}}
    {{- $_ := set $unsupported (print $prefix .) $settings -}}
  {{- end -}}
{{- end -}}
{{- range $path, $advice := $unsupported -}}
  {{- $value := $values -}}
  {{- range splitList "." $path }}{{ $value = index ($value | default dict) . }}{{ end -}}
  {{- if $value }}{{ fail (printf "%s isn't supported: %s." $path $advice) }}{{ end -}}
{{- end -}}

{{- if lt (int $values.controller.replicaCount) 1 }}{{ fail "controller.replicaCount must be at least 1." }}{{ end -}}
{{- if eq (include "klamm.brokerCount" .) "0" }}{{ fail "controller.controllerOnly needs a broker.replicaCount of at least 1." }}{{ end -}}
{{- range $group := list "controller" "broker" -}}
  {{- $nodes := index $values $group }}{{ $count := int $nodes.replicaCount -}}
  {{- if regexMatch `(?m)^\s*authorizer\.class\.name *[=:] *\S` (include "klamm.properties" (list $ $group)) -}}
    {{- fail (printf "authorizer.class.name is set, but %s." $insecure) -}}
  {{- end -}}
  {{- if and $nodes.persistence.existingClaim (gt $count 1) -}}
    {{- fail (printf "%s.persistence.existingClaim works only with one node." $group) -}}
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
