{{/* The prefix of all names. 41 characters leave room for the longest suffix. */}}
{{- define "klamm.name" -}}
{{- $name := .Values.nameOverride | default .Chart.Name -}}
{{- $joined := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) -}}
{{- .Values.fullnameOverride | default $joined | trunc 41 | trimSuffix "-" -}}
{{- end -}}

{{- define "klamm.selector" -}}
app.kubernetes.io/name: {{ .Values.nameOverride | default .Chart.Name | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* Takes root, and optionally suffix or name, namespace, labels and annotations. */}}
{{- define "klamm.metadata" -}}
{{- $selector := include "klamm.selector" .root | fromYaml -}}
metadata:
  name: {{ .name | default (print (include "klamm.name" .root) (.suffix | default "")) }}
  namespace: {{ .namespace | default .root.Release.Namespace | quote }}
  labels: {{ merge $selector (.labels | default dict) .root.Values.commonLabels | toJson }}
  annotations: {{ merge (dict) (.annotations | default dict) .root.Values.commonAnnotations | toJson }}
{{- end -}}

{{/* The DNS domain of the pods in a group. Takes a list of the root and the group's name. */}}
{{- define "klamm.domain" -}}
{{- $root := first . -}}
{{ include "klamm.name" $root }}-{{ last . }}-headless.{{ $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}
{{- end -}}

{{/* The host name that a pod advertises. Takes a list of the root, the group's name and the pod's index. */}}
{{- define "klamm.host" -}}
{{- $root := first . }}{{ $group := index . 1 -}}
{{- $services := printf "%s.svc.%s" $root.Release.Namespace $root.Values.clusterDomain -}}
{{ include "klamm.name" $root }}-{{ $group }}-{{ last . }}.{{ ternary $services (include "klamm.domain" (list $root $group)) $root.Klamm.usesPodServices }}
{{- end -}}

{{- define "klamm.bootstrap" -}}
{{ include "klamm.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:{{ .Values.service.ports.client }}
{{- end -}}

{{- define "klamm.brokerCount" -}}
{{ add .Values.broker.replicaCount (ternary 0 .Values.controller.replicaCount .Values.controller.controllerOnly) }}
{{- end -}}

{{- define "klamm.image" -}}
{{- $image := .Values.image -}}
{{- $name := list (.Values.global.imageRegistry | default $image.registry) $image.repository | compact | join "/" -}}
image: {{ $name }}{{ with $image.digest }}@{{ . }}{{ else }}:{{ $image.tag }}{{ end }}
imagePullPolicy: {{ $image.pullPolicy }}
{{- end -}}

{{/* The fields of all pods. Service links are off because a service named kafka would add variables such as KAFKA_PORT. */}}
{{- define "klamm.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
serviceAccountName: {{ .Values.serviceAccount.name | default (ternary (include "klamm.name" .) "default" .Values.serviceAccount.create) }}
{{- with concat .Values.global.imagePullSecrets .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - {{ kindIs "map" . | ternary . (dict "name" .) | toJson }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* Takes a list of the root and the values of a pod's or container's context. */}}
{{- define "klamm.securityContext" -}}
{{- $root := first . }}{{ $context := last . -}}
{{- $adapt := (($root.Values.global.compatibility).openshift).adaptSecurityContext | default "auto" -}}
{{- include "klamm.oneOf" (list "global.compatibility.openshift.adaptSecurityContext" $adapt "auto" "force" "disabled") -}}
{{- if or (eq $adapt "force") (and (eq $adapt "auto") ($root.Capabilities.APIVersions.Has "security.openshift.io/v1")) -}}
  {{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
securityContext: {{ ternary (omit $context "enabled") (dict) $context.enabled | toJson }}
{{- end -}}

{{/* A job's default resources as JSON. A namespace with a quota refuses a pod without any. Takes a group's values. */}}
{{- define "klamm.jobResources" -}}
{{ empty .resources | ternary dict (dict "requests" (dict "cpu" "100m" "memory" "128Mi") "limits" (dict "cpu" "1" "memory" "512Mi")) | toJson }}
{{- end -}}

{{/* The value of a setting. Without toJson, Helm would print 604800000 as 6.048e+08. */}}
{{- define "klamm.value" -}}
{{- if kindIs "string" . }}{{ . }}{{ else if kindIs "slice" . }}{{ join "," . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end -}}

{{/* A Secret as a document of its own. Takes data, which is a map of texts, and the arguments of klamm.metadata. */}}
{{- define "klamm.secret" -}}
{{- /* upgrade-check.yaml renders the Secrets a second time, and must get the same generated passwords and keys. */ -}}
{{- $entry := print "secret " (.name | default .suffix) -}}
{{- if not (hasKey .root.Klamm $entry) }}{{ $_ := set .root.Klamm $entry .data }}{{ end -}}
---
apiVersion: v1
kind: Secret
{{ include "klamm.metadata" . }}
data:
  {{- range $key, $text := get .root.Klamm $entry }}
  {{ quote $key }}: {{ b64enc $text | quote }}
  {{- end }}
{{- end -}}
