{{- include "klamm.prepare" . }}
{{- $monitor := .Values.metrics.serviceMonitor }}
{{- $labels := set (include "klamm.selector" . | fromYaml) "app.kubernetes.io/component" "metrics" }}
{{- if or .Values.metrics.jmx.enabled .Values.metrics.kafka.enabled $monitor.enabled }}
{{- $annotations := dict "prometheus.io/scrape" "true" "prometheus.io/port" "9644" }}
apiVersion: v1
kind: Service
{{ include "klamm.metadata" (dict "root" . "suffix" "-metrics" "labels" $labels "annotations" $annotations) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "klamm.selector" . | nindent 4 }}
  ports:
    - {name: http-metrics, port: 9644, targetPort: http}
{{- end }}
{{- if $monitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "klamm.metadata" (dict "root" . "namespace" $monitor.namespace "labels" $monitor.labels) }}
spec:
  namespaceSelector:
    matchNames: [{{ quote .Release.Namespace }}]
  selector:
    matchLabels: {{ toJson $labels }}
  endpoints:
    - port: http-metrics
      metricRelabelings:
        # kafka_exporter's dashboard shows one instance, and each node reports a part of these series.
        - sourceLabels: [__name__]
          regex: kafka_(brokers|broker_info|topic_.+|consumergroup_.+)
          targetLabel: instance
          replacement: cluster
        {{- range $monitor.metricRelabelings }}
        - {{ toJson . }}
        {{- end }}
      {{- range $key := list "interval" "scrapeTimeout" "relabelings" }}
      {{- with index $monitor $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
{{- end }}
