{{- $job := .Values.provisioning }}
{{- if and $job.enabled $job.topics }}
{{- $hook := dict "helm.sh/hook" "post-install,post-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
apiVersion: batch/v1
kind: Job
{{ include "klamm.metadata" (dict "root" . "suffix" "-provisioning" "annotations" $hook) }}
spec:
  backoffLimit: 1
  template:
    metadata:
      labels: {{ toJson .Values.commonLabels }}
    spec:
      {{- include "klamm.pod" . | nindent 6 }}
      {{- pick $job "nodeSelector" "tolerations" | toYaml | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: provisioning
          {{- include "klamm.image" . | nindent 10 }}
          {{- include "klamm.securityContext" .Values.controller.containerSecurityContext | nindent 10 }}
          resources: {{ toJson $job.resources }}
          env:
            - {name: KLAMM_BOOTSTRAP, value: {{ include "klamm.bootstrap" . | quote }}}
          command:
            - bash
            - -c
            - |
              # The brokers may still be starting.
              create() {
                until klamm topic create --if-not-exists "$@"; do
                  [ "$SECONDS" -lt 240 ] || exit 1
                  sleep 1
                done
              }
              {{- range $job.topics }}
              create {{ required "each entry of provisioning.topics needs a name" .name | squote }}
                {{- with .partitions | default $job.numPartitions }} --partitions {{ int . }}{{ end }}
                {{- with .replicationFactor | default $job.replicationFactor }} --replication-factor {{ int . }}{{ end }}
                {{- range $key, $value := .config }} --config '{{ $key }}={{ include "klamm.value" $value }}'{{ end }}
              {{- end }}
{{- end }}
