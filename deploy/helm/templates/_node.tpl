{{/* The files of a node. Unless noted, a template takes a list of the root and the group's name. */}}

{{- define "klamm.properties" -}}
{{- $root := first . }}{{ $group := last . }}{{ $values := $root.Values -}}
{{- $roles := list }}{{ $used := list -}}
{{- if or (eq $group "broker") (not $values.controller.controllerOnly) -}}
  {{- $roles = list "broker" }}{{ $used = list "client" "interbroker" -}}
  {{- if $values.externalAccess.enabled }}{{ $used = append $used "external" }}{{ end -}}
{{- end -}}
{{- if eq $group "controller" }}{{ $roles = append $roles "controller" }}{{ $used = append $used "controller" }}{{ end -}}
{{- $listeners := list }}{{ $protocols := list }}{{ $voters := list -}}
{{- range $kind, $listener := pick $values.listeners "client" "controller" "interbroker" "external" -}}
  {{- $protocols = append $protocols (printf "%s:%s" .name (get $root.Klamm.protocols $kind | default "PLAINTEXT")) -}}
  {{- if has $kind $used }}{{ $listeners = append $listeners (printf "%s://:%v" .name .containerPort) }}{{ end -}}
{{- end -}}
{{- range until (int $values.controller.replicaCount) -}}
  {{- $host := include "klamm.host" (list $root "controller" .) -}}
  {{- $voters = append $voters (printf "%d@%s:%v" (add $values.controller.minId .) $host $values.listeners.controller.containerPort) -}}
{{- end -}}
{{- $settings := dict
  "process.roles" $roles
  "listeners" $listeners
  "listener.security.protocol.map" $protocols
  "controller.quorum.voters" $voters
  "controller.listener.names" $values.listeners.controller.name
  "inter.broker.listener.name" $values.listeners.interbroker.name -}}
{{- /* Without the setting, the topics of a smaller cluster grow when it is scaled up. */ -}}
{{- if ge (int (include "klamm.brokerCount" $root)) 3 }}{{ $_ := set $settings "default.replication.factor" 3 }}{{ end -}}
{{- with $values.clusterId | default ($values.kraft).clusterId }}{{ $_ := set $settings "cluster.id" . }}{{ end -}}
{{- if or $root.Klamm.hasZones (index $values $group).racks -}}
  {{- $_ := set $settings "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector" -}}
{{- end -}}
{{- if and ($values.console).enabled (has "broker" $roles) -}}
  {{- $_ := set $settings "klamm.console.listener" "127.0.0.1:9680" -}}
  {{- $_ = set $settings "klamm.console.client.listener" $values.listeners.client.name -}}
  {{- $_ = set $settings "klamm.console.write" (toString ($values.console.write | default false)) -}}
{{- end -}}
{{- if and $values.schemaRegistry.enabled (has "broker" $roles) -}}
  {{- $scheme := contains "SSL" $root.Klamm.protocols.client | ternary "https://" "" -}}
  {{- $_ := set $settings "klamm.schema.registry.listener" (printf "%s:%v" $scheme $values.schemaRegistry.port) -}}
  {{- $_ = set $settings "klamm.schema.registry.client.listener" $values.listeners.client.name -}}
{{- end -}}
# If a key occurs twice, the later value applies.
{{- include "klamm.lines" (list $root $settings) }}
{{- include "klamm.securitySettings" $root }}
{{- end -}}

{{/* Takes a list of the root and settings, as a text or a map. */}}
{{- define "klamm.lines" -}}
{{- if kindIs "string" (last .) }}
{{ tpl (last .) (first .) }}
{{- else }}
{{- range $key, $value := last . }}
{{ $key }}={{ include "klamm.value" $value }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The settings from the values. They follow those of klamm.properties. */}}
{{- define "klamm.ownSettings" -}}
{{- $root := first . -}}
{{- range list $root.Values (index $root.Values (last .)) -}}
  {{- range compact (list .extraConfig .extraConfigYaml .overrideConfiguration .secretConfig) }}{{ include "klamm.lines" (list $root .) }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* For checks: the settings from the values, followed by those that extraEnvVars stands for. */}}
{{- define "klamm.givenSettings" -}}
{{- $values := (first .).Values -}}
{{ include "klamm.ownSettings" . }}
{{- range concat $values.extraEnvVars (index $values (last .)).extraEnvVars }}
{{- if and .value (regexMatch "^(KAFKA|KLAMM)_" .name) }}
{{ regexReplaceAll "^KAFKA_(CFG_)?" .name "" | lower | replace "_" "." }}={{ .value }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Takes a list of a properties file's text and a key. */}}
{{- define "klamm.lastValue" -}}
{{- $start := printf `(?m)^[ \t]*%s([ \t]*[=:]|[ \t])` (regexQuoteMeta (last .)) -}}
{{- $lines := regexFindAll (print $start ".*") (regexReplaceAll `\\\n[ \t]*` (first .) "") -1 -}}
{{- with $lines }}{{ regexReplaceAll $start (last .) "" | trim }}{{ end -}}
{{- end -}}

{{/* Takes a list of the root, the group's name, and the pod's Secrets by folder. */}}
{{- define "klamm.start" -}}
{{- $root := first . }}{{ $group := index . 1 }}{{ $secrets := last . }}{{ $values := $root.Values }}{{ $listeners := $values.listeners -}}
{{- $nodes := index $values $group }}{{ $state := $root.Klamm }}{{ $isAssembled := or $state.secured $secrets -}}
set -eu
# Bitnami's variables have a longer prefix.
for name in "${!KAFKA_CFG_@}"; do
  export "KAFKA_${name#KAFKA_CFG_}=${!name}"
  unset "$name"
done
index=${POD_NAME##*-}
host={{ include "klamm.host" (list $root $group "$index") }}
advertised=
{{- if or (eq $group "broker") (not $values.controller.controllerOnly) }}
{{- range list $listeners.client $listeners.interbroker }}
advertised+=,{{ .name }}://$host:{{ .containerPort }}
{{- end }}
{{- if $values.externalAccess.enabled }}
{{- $service := (index $values.externalAccess $group).service }}
{{- if eq $service.type "NodePort" }}
hosts=({{ join " " $service.externalIPs }})
ports=({{ join " " $service.nodePorts }})
advertised+=,{{ $listeners.external.name }}://${hosts[index]:-{{ $service.domain | default "$HOST_IP" }}}:${ports[index]}
{{- else }}
hosts=({{ $service.loadBalancerNames | default $service.loadBalancerIPs | join " " }})
advertised+=,{{ $listeners.external.name }}://${hosts[index]}:{{ $service.ports.external }}
{{- end }}
{{- end }}
{{- end }}
{{- if eq $group "controller" }}
advertised+=,{{ $listeners.controller.name }}://$host:{{ $listeners.controller.containerPort }}
{{- end }}
{{- $rack := "" }}
{{- if $nodes.racks }}
racks=({{ range $nodes.racks }} {{ toString . | squote }}{{ end }} )
{{- $rack = "${racks[index]}" }}
{{- else if and $state.hasZones (not $nodes.controllerOnly) }}
{{- $rack = "${ZONE:?is empty, because the pod or its host lacks the label topology.kubernetes.io/zone}" }}
{{- end }}
{{- if $isAssembled }}
pod={{ $group }}-$index
source /etc/klamm/credentials.sh
{
  node_settings
  cat /etc/klamm/server.properties
  {{- range list "settings" "all-settings" "group-settings" }}
  {{- if hasKey $secrets . }}
  echo
  cat /mnt/klamm/{{ . }}/server-secret.properties
  {{- end }}
  {{- end }}
} >/shared/server.properties
{{- end }}
{{- if $state.tls }}
if [ "$type" = PEM ] && [ "${1:-}" != --check ]; then follow_pem "$key" "$certificate" & fi
{{- end }}
{{- if has "OAUTHBEARER" $state.mechanisms }}
export KAFKA_OPTS=-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={{ squote $values.sasl.oauthbearer.jwksEndpointUrl }}" ${KAFKA_OPTS:-}"
{{- end }}
# A secured node names topics and groups on this port only if the values ask for metrics.
export KLAMM_DEFAULT_HTTP_LISTENER=:9644
# The log directory is a folder in the volume, because the volume's root may contain lost+found.
exec klamm server {{ if $isAssembled }}/shared{{ else }}/etc/klamm{{ end }}/server.properties \
  {{- with $rack }}
  --override "broker.rack={{ . }}" \
  {{- end }}
  --override "node.id=$(({{ int (index $values $group).minId }} + index))" \
  --override "advertised.listeners=${advertised#,}" \
  {{- if or $values.metrics.jmx.enabled $values.metrics.kafka.enabled $values.metrics.serviceMonitor.enabled }}
  --override klamm.http.listener=:9644 \
  {{- end }}
  --override log.dirs=/var/lib/kafka/data/data "$@"
{{- end -}}
