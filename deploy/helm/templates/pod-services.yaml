{{- include "klamm.prepare" . }}
{{- /* These exist without podServices.enabled, too, because pods that haven't restarted yet may still advertise them. */}}
{{- range $group := list "controller" "broker" }}
{{- range $index := until (int (index $.Values $group).replicaCount) }}
{{- $pod := printf "%s-%s-%d" (include "klamm.name" $) $group $index }}
{{- $old := lookup "v1" "Service" $.Release.Namespace $pod }}
{{- $ports := list }}
{{- range list "client" "interbroker" "controller" }}{{ $ports = append $ports (int (index $.Values.listeners .).containerPort) }}{{ end }}
{{- if $.Values.schemaRegistry.enabled }}{{ $ports = append $ports (int $.Values.schemaRegistry.port) }}{{ end }}
{{- /* A pod listens on its old ports until it restarts. */}}
{{- range ($old.spec).ports }}{{ $ports = append $ports (int .port) }}{{ end }}
---
apiVersion: v1
kind: Service
{{ include "klamm.metadata" (dict "root" $ "name" $pod) }}
spec:
  # The nodes must find each other before they are ready, and while they stop.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    {{- range uniq $ports }}
    - {name: tcp-{{ . }}, port: {{ . }}}
    {{- end }}
{{- end }}
{{- end }}
