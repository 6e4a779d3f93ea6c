{{- include "klamm.prepare" . }}
{{- $service := .Values.service }}
apiVersion: v1
kind: Service
{{ include "klamm.metadata" (dict "root" . "annotations" $service.annotations) }}
spec:
  type: {{ $service.type }}
  {{- if eq $service.type "LoadBalancer" }}
  loadBalancerSourceRanges: {{ toJson $service.loadBalancerSourceRanges }}
  {{- end }}
  selector: {{- include "klamm.selector" . | nindent 4 }}
    klamm/broker: "true"
  ports:
    - name: tcp-client
      port: {{ $service.ports.client }}
      targetPort: client
      {{- if and $service.nodePorts.client (ne $service.type "ClusterIP") }}
      nodePort: {{ $service.nodePorts.client }}
      {{- end }}
    {{- if .Values.schemaRegistry.enabled }}
    # With a named port, the service leaves out pods that haven't restarted with the registry yet.
    - {name: tcp-registry, port: {{ .Values.schemaRegistry.port }}, targetPort: registry}
    {{- end }}
{{- range $group := list "controller" "broker" }}
{{- $nodes := index $.Values $group }}
{{- $external := (index $.Values.externalAccess $group).service }}
{{- if and $.Values.externalAccess.enabled (not $nodes.controllerOnly) }}
{{- range $index := until (int $nodes.replicaCount) }}
{{- $pod := printf "%s-%s-%d" (include "klamm.name" $) $group $index }}
{{- $own := dict }}
{{- range $key, $list := pick $external "loadBalancerAnnotations" "loadBalancerIPs" "nodePorts" "externalIPs" }}
{{- if lt $index (len $list) }}{{ $_ := set $own $key (index $list $index) }}{{ end }}
{{- end }}
{{- $annotations := merge (dict) ($own.loadBalancerAnnotations | default dict) $external.annotations }}
---
apiVersion: v1
kind: Service
{{ include "klamm.metadata" (dict "root" $ "name" (print $pod "-external") "annotations" $annotations) }}
spec:
  type: {{ $external.type }}
  # A broker can lead some partitions while its other replicas still catch up.
  publishNotReadyAddresses: true
  {{- if eq $external.type "LoadBalancer" }}
  loadBalancerSourceRanges: {{ toJson $external.loadBalancerSourceRanges }}
  {{- with $external.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with $own.loadBalancerIPs }}
  loadBalancerIP: {{ quote . }}
  {{- end }}
  {{- end }}
  {{- with $own.externalIPs }}
  externalIPs: [{{ quote . }}]
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: tcp-kafka
      port: {{ $external.ports.external }}
      targetPort: external
      {{- with $own.nodePorts }}
      nodePort: {{ . }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
