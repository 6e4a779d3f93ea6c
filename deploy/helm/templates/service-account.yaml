{{- include "klamm.prepare" . }}
{{- with .Values.serviceAccount }}
{{- if .create }}
apiVersion: v1
kind: ServiceAccount
{{ include "klamm.metadata" (dict "root" $ "name" .name "annotations" .annotations) }}
{{- end }}
{{- end }}
