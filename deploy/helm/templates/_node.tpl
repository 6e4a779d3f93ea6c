{{/* The files of a node. Both templates take a list of the root and the group's name. */}}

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
  {{- $protocols = append $protocols (printf "%s:PLAINTEXT" .name) -}}
  {{- if has $kind $used }}{{ $listeners = append $listeners (printf "%s://:%v" .name .containerPort) }}{{ end -}}
{{- end -}}
{{- range until (int $values.controller.replicaCount) -}}
  {{- $host := printf "%s-controller-%d.%s" (include "klamm.name" $root) . (include "klamm.domain" (list $root "controller")) -}}
  {{- $voters = append $voters (printf "%d@%s:%v" (add $values.controller.minId .) $host $values.listeners.controller.containerPort) -}}
{{- end -}}
{{- $replicas := min 3 (include "klamm.brokerCount" $root) -}}
{{- $settings := dict
  "process.roles" $roles
  "listeners" $listeners
  "listener.security.protocol.map" $protocols
  "controller.quorum.voters" $voters
  "controller.listener.names" $values.listeners.controller.name
  "inter.broker.listener.name" $values.listeners.interbroker.name
  "default.replication.factor" $replicas
  "min.insync.replicas" (max 1 (sub $replicas 1))
  "offsets.topic.replication.factor" $replicas
  "transaction.state.log.replication.factor" $replicas -}}
{{- with $values.clusterId | default ($values.kraft).clusterId }}{{ $_ := set $settings "cluster.id" . }}{{ end -}}
{{- $layers := list $settings -}}
{{- range list $values (index $values $group) -}}
  {{- $layers = concat $layers (list .extraConfig .extraConfigYaml .overrideConfiguration) -}}
{{- end -}}
# If a key occurs twice, the later value applies.
{{- range compact $layers }}
{{- if kindIs "string" . }}
{{ tpl . $root }}
{{- else }}
{{- range $key, $value := . }}
{{ $key }}={{ include "klamm.value" $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "klamm.start" -}}
{{- $root := first . }}{{ $group := last . }}{{ $values := $root.Values }}{{ $listeners := $values.listeners -}}
set -eu
index=${POD_NAME##*-}
host=$POD_NAME.{{ include "klamm.domain" . }}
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
# The log directory is a folder in the volume, because the volume's root may contain lost+found.
exec klamm server /etc/klamm/server.properties \
  --override "node.id=$(({{ int (index $values $group).minId }} + index))" \
  --override "advertised.listeners=${advertised#,}" \
  --override log.dirs=/var/lib/kafka/data/data \
  --override klamm.http.listener=:9644
{{- end -}}
