{{- include "klamm.prepare" . }}
{{- $state := .Klamm }}{{ $job := .Values.provisioning }}{{ $name := include "klamm.name" . }}
{{- $topics := list }}{{ $scripts := dict }}
{{- if $job.enabled }}
  {{- $topics = $job.topics }}
  {{- range $key, $text := dict "before.sh" $job.preScript "after.sh" (append ($job.extraProvisioningCommands | default list) $job.postScript | compact | join "\n") }}
    {{- with $text }}{{ $_ := set $scripts $key (tpl . $) }}{{ end }}
  {{- end }}
{{- end }}
{{- /* Only the job creates, changes and deletes the clients' SCRAM users. */}}
{{- $former := get ($state.installed | default dict) "scram-users" }}
{{- $hasScram := or $former (and $state.sasl $state.scramMechanisms) (contains "SCRAM" $state.betweenNodes) }}
{{- /* A controller whose vote was removed doesn't take it back by itself when it returns with its old volume. */}}
{{- $returning := list }}{{ $count := int .Values.controller.replicaCount }}
{{- range untilStep (dig "controller" $count $state.oldCounts) $count 1 }}
  {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-controller-%d" $name .) }}
    {{- $returning = append $returning (add $.Values.controller.minId .) }}
  {{- end }}
{{- end }}
{{- /* Without `lookup`, any controller but the first may be such a one. */}}
{{- if not $state.installed }}{{ range untilStep 1 $count 1 }}{{ $returning = append $returning (add $.Values.controller.minId .) }}{{ end }}{{ end }}
{{- $hasWork := or $topics $scripts $hasScram }}
{{- if and (or $hasWork $returning) (not .Values.diagnosticMode.enabled) }}
{{- $hook := dict "helm.sh/hook" (empty $hasWork | ternary "post-upgrade" "post-install,post-upgrade,post-rollback") "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $hasFiles := or $state.secured $scripts }}
{{- $secrets := include "klamm.credentialSecrets" . | fromJson }}
{{- if $scripts }}
{{- /* Commands may contain passwords. */}}
{{- $_ := set $secrets "scripts" (print $name "-provisioning") }}
{{ include "klamm.secret" (dict "root" . "suffix" "-provisioning" "data" $scripts) }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
{{ include "klamm.metadata" (dict "root" . "suffix" "-provisioning" "annotations" $hook) }}
spec:
  backoffLimit: 1
  {{- if not $hasWork }}
  ttlSecondsAfterFinished: 600
  {{- end }}
  template:
    metadata:
      labels: {{ merge (dict "klamm/provisioning" $name) .Values.commonLabels | toJson }}
      {{- if not $hasWork }}
      annotations: {sidecar.istio.io/inject: "false", linkerd.io/inject: disabled}
      {{- end }}
    spec:
      {{- include "klamm.pod" . | nindent 6 }}
      {{- /* A job that no value has asked for must run wherever the nodes can. */}}
      {{- pick (or $hasWork $job.nodeSelector $job.tolerations | empty | ternary .Values.controller $job) "nodeSelector" "tolerations" | toYaml | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: provisioning
          {{- include "klamm.image" . | nindent 10 }}
          {{- include "klamm.securityContext" (list $ .Values.controller.containerSecurityContext) | nindent 10 }}
          resources: {{ $job.resources | default (empty $hasWork | ternary (include "klamm.jobResources" .Values.controller | fromJson) dict) | toJson }}
          env:
            - {name: KLAMM_BOOTSTRAP, value: {{ include "klamm.adminBootstrap" . | quote }}}
            {{- if $hasFiles }}
            - {name: KLAMM_COMMAND_CONFIG, value: /shared/client.properties}
            {{- end }}
            {{- range $job.extraEnvVars }}
            - {{ toJson . }}
            {{- end }}
          command:
            - bash
            - -ec
            - |
              # The brokers may still be starting.
              retry() {
                until "$@"; do
                  [ "$SECONDS" -lt 240 ] || exit 1
                  sleep 1
                done
              }
              {{- if $hasFiles }}
              pod={{ empty .Values.controller.controllerOnly | ternary "controller" "broker" }}-0
              source /etc/klamm/credentials.sh
              export KAFKA_SERVICE=$KLAMM_BOOTSTRAP CLIENT_CONF=$KLAMM_COMMAND_CONFIG
              {{- end }}
              {{- if $hasScram }}
              {{- .Files.Get "files/users.sh" | nindent 14 }}
              iterations={{ $state.scramIterations }} mechanisms='{{ if $state.hasUsers }}{{ join "," $state.scramMechanisms }}{{ end }}'
              retry remove_users '{{ join "," $state.scramUsers }}{{ range $state.logins }},{{ .user }}{{ end }}'
              {{- end }}
              {{- if $returning }}
              add_voter() {
                local said
                said=$(klamm quorum add "$1" 2>&1) || [[ $said =~ "a voter already"|"already a voter" ]] || { echo "$said" && false; }
              }
              {{- range $returning }}
              (retry add_voter {{ . }}){{ if not $state.installed }} || echo "Couldn't check whether node {{ . }} is a voter."{{ end }}
              {{- end }}
              {{- end }}
              {{- if $hasFiles }}
              # A lasting finding, such as a certificate that expires soon, must not fail the release.
              until klamm cluster describe || [ "$SECONDS" -ge 120 ]; do sleep 1; done
              retry klamm topic list >/dev/null
              {{- end }}
              {{- if $state.scramUsers }}
              for index in "${!users[@]}"; do
                {{- range $state.scramMechanisms }}
                retry set_password "$index" {{ . }}
                {{- end }}
              done
              {{- end }}
              {{- if get $scripts "before.sh" }}
              source /mnt/klamm/scripts/before.sh
              {{- end }}
              {{- range $topics }}
              retry klamm topic create --if-not-exists {{ required "each entry of provisioning.topics needs a name" .name | squote }}
                {{- with .partitions | default $job.numPartitions }} --partitions {{ int . }}{{ end }}
                {{- with .replicationFactor | default $job.replicationFactor }} --replication-factor {{ int . }}{{ end }}
                {{- range $key, $value := .config }} --config '{{ $key }}={{ include "klamm.value" $value }}'{{ end }}
              {{- end }}
              {{- if get $scripts "after.sh" }}
              source /mnt/klamm/scripts/after.sh
              {{- end }}
          {{- if $hasFiles }}
          volumeMounts:
            - {name: configuration, mountPath: /etc/klamm}
            - {name: tmp, mountPath: /tmp}
            {{- include "klamm.secretMounts" $secrets | nindent 12 }}
      volumes:
        - {name: configuration, configMap: {name: {{ $name }}-controller}}
        - {name: tmp, emptyDir: {medium: Memory}}
        {{- include "klamm.secretVolumes" $secrets | nindent 8 }}
      {{- end }}
{{- end }}
