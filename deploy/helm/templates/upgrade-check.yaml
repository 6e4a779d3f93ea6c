{{- /*
A job for each group, which runs before an upgrade or a rollback. Its pod is derived from the group's new StatefulSet. The new ConfigMap and Secrets
don't exist yet, and running pods must not see them unchecked. So the job mounts copies from a Secret of its own.
*/}}
{{- include "klamm.prepare" . }}
{{- if .Values.upgradeCheck.enabled }}
{{- $state := .Klamm }}{{ $name := include "klamm.name" . }}{{ $installed := $state.installed | default dict }}
{{- $new := dict }}
{{- range list "nodes" "secrets" "certificates" }}
  {{- range include (printf "%s/%s.yaml" $.Template.BasePath .) $ | splitList "\n---\n" }}
    {{- with fromYaml . }}{{ $_ := set $new (print .kind "/" .metadata.name) . }}{{ end }}
  {{- end }}
{{- end }}
{{- $facts := include "klamm.facts" (list . $new) | fromYaml }}{{ $factsName := include "klamm.factsName" . }}
{{- $old := dict "facts" $factsName "controller" (print $name "-controller") "broker" (print $name "-broker") }}
{{- $oldSecrets := dict "sasl" (print $name "-user-passwords") "tls" (print $name "-tls") }}
apiVersion: v1
kind: ConfigMap
{{ include "klamm.metadata" (dict "root" . "name" $factsName) }}
data: {{- toYaml $facts | nindent 2 }}
{{- range $group := list "controller" "broker" }}
{{- with get $new (printf "StatefulSet/%s-%s" $name $group) }}
{{- $nodes := index $.Values $group }}{{ $pod := .spec.template.spec }}{{ $container := first $pod.containers }}
{{- $job := print .metadata.name "-check" }}
{{- /* Each of these may provide a Secret or a file only after the check. */}}
{{- $hasAllFiles := not (or $state.isSubchart $.Values.extraDeploy (hasKey $new (printf "Certificate/%s-tls" $name))
  $nodes.initContainers $nodes.sidecars $nodes.podAnnotations) }}

{{- $copies := dict }}{{ $volumes := dict "data" (dict "emptyDir" dict) }}
{{- range $volume := $pod.volumes }}
  {{- $own := get $new (print "ConfigMap/" (.configMap).name) | default (get $new (print "Secret/" (.secret).secretName)) }}
  {{- $source := dict "emptyDir" (dict "medium" "Memory") }}
  {{- if $own }}
    {{- $paths := dict }}{{ $items := list }}
    {{- range (.secret | default .configMap).items }}{{ $_ := set $paths .key .path }}{{ end }}
    {{- range $key, $text := $own.data }}
      {{- $_ := set $copies (print $volume.name "." $key) (eq $own.kind "Secret" | ternary (b64dec $text) $text) }}
      {{- $items = append $items (dict "key" (print $volume.name "." $key) "path" (get $paths $key | default $key)) }}
    {{- end }}
    {{- $source = dict "secret" (dict "secretName" $job "items" $items) }}
  {{- else if or .secret .configMap }}
    {{- $source = omit . "name" }}{{ $_ := set (.secret | default .configMap) "optional" true }}
  {{- else if not (or (hasKey . "emptyDir") (eq .name "data")) }}
    {{- /* A running pod may be the only one that can mount it. */}}
    {{- $hasAllFiles = false }}
  {{- end }}
  {{- $_ := set $volumes .name $source }}
{{- end }}
{{- range $folder, $object := merge (dict) $old $oldSecrets }}
  {{- $isSecret := hasKey $oldSecrets $folder }}{{ $volume := print "klamm-installed-" $folder }}
  {{- if or (not $isSecret) (hasKey $new (print "Secret/" $object)) }}
    {{- $source := dict (ternary "secretName" "name" $isSecret) $object "optional" true }}
    {{- $_ := set $volumes $volume (dict (ternary "secret" "configMap" $isSecret) $source) }}
    {{- $_ = set $container "volumeMounts" (append $container.volumeMounts (dict "name" $volume "mountPath" (print "/installed/" $folder))) }}
  {{- end }}
{{- end }}
{{- range concat $container.env ($container.envFrom | default list) }}
  {{- with coalesce .secretRef .configMapRef (.valueFrom).secretKeyRef (.valueFrom).configMapKeyRef }}
    {{- if not (and $installed $hasAllFiles) }}{{ $_ := set . "optional" true }}{{ end }}
  {{- end }}
{{- end }}

{{- $hook := dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{ include "klamm.secret" (dict "root" $ "name" $job "data" $copies "annotations" (merge (dict "helm.sh/hook-weight" "-1") $hook)) }}
---
apiVersion: batch/v1
kind: Job
{{ include "klamm.metadata" (dict "root" $ "name" $job "annotations" (merge (dict "helm.sh/hook-output-log-policy" "hook-failed") $hook)) }}
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      # The installed NetworkPolicy admits this label.
      labels: {{ merge (dict "klamm/provisioning" $name) $.Values.commonLabels | toJson }}
      # A mesh's sidecar would keep the job from ending.
      annotations: {sidecar.istio.io/inject: "false", linkerd.io/inject: disabled}
    spec:
      restartPolicy: Never
      {{- pick $pod "enableServiceLinks" "automountServiceAccountToken" "imagePullSecrets" "securityContext" "nodeSelector" "tolerations" | toYaml | nindent 6 }}
      affinity: {{ pick ($pod.affinity | default dict) "nodeAffinity" | toJson }}
      {{- if or (not $.Values.serviceAccount.create) (lookup "v1" "ServiceAccount" $.Release.Namespace $pod.serviceAccountName) }}
      serviceAccountName: {{ $pod.serviceAccountName }}
      {{- end }}
      containers:
        - {{- pick $container "name" "image" "imagePullPolicy" "securityContext" "env" "envFrom" "volumeMounts" | toYaml | nindent 10 }}
          resources: {{ $.Values.upgradeCheck.resources | default (include "klamm.jobResources" $nodes | fromJson) | toJson }}
          command:
            - bash
            - -ec
            - |
              {{- $.Files.Get "files/upgrade-check.sh" | nindent 14 }}
              check_settings {{ .metadata.name }} {{ int $nodes.replicaCount }} {{ $hasAllFiles }}
              {{- if eq $group "controller" }}
              {{- include "klamm.guards" (list $ $facts) | nindent 14 }}
              {{- end }}
      volumes:
        {{- range $volume, $source := $volumes }}
        - {{ set $source "name" $volume | toJson }}
        {{- end }}
{{- end }}
{{- end }}
{{- end }}
