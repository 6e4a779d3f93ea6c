{{/* Refuses changes that the installed nodes or their volumes can't follow. Puts the installed number of pods into .Klamm.oldCounts. */}}
{{- define "klamm.upgradeChecks" -}}
{{- $namespace := .Release.Namespace }}{{ $counts := dict }}{{ $_ := set .Klamm "oldCounts" $counts -}}
{{- range $group := list "controller" "broker" -}}
  {{- $nodes := index $.Values $group }}{{ $name := printf "%s-%s" (include "klamm.name" $) $group -}}
  {{- with (lookup "v1" "ConfigMap" $namespace $name).data -}}
    {{- $minId := get . "start.sh" | regexFind `node\.id=\$\(\(\d+` | trimPrefix "node.id=$((" -}}
    {{- if and $minId (ne (int $minId) (int $nodes.minId)) -}}
      {{- fail (printf "%s.minId must stay %s, because each volume belongs to its node's id." $group $minId) -}}
    {{- end -}}
    {{- $setting := regexFind `(?m)^inter\.broker\.listener\.name=.*` (get . "server.properties") -}}
    {{- if not (hasSuffix (print "=" $.Values.listeners.interbroker.name) $setting) -}}
      {{- include "klamm.needsFullRestart" (list $ "listeners.interbroker.name") -}}
    {{- end -}}
  {{- end -}}
  {{- with (lookup "apps/v1" "StatefulSet" $namespace $name).spec -}}
    {{- $_ := set $counts $group (int .replicas) -}}
    {{- if and .volumeClaimTemplates (int $nodes.replicaCount) -}}
      {{- include "klamm.sizeCheck" (list $ $group (first .volumeClaimTemplates).spec.resources.requests.storage) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- /* A parent chart may add a second cluster to its release. */ -}}
{{- if and .Release.IsUpgrade (not .Klamm.installed) (not .Klamm.isSubchart) -}}
  {{- range (lookup "apps/v1" "StatefulSet" $namespace "").items -}}
    {{- $labels := .spec.template.metadata.labels }}{{ $before := regexReplaceAll `-(controller|broker)$` .metadata.name "" -}}
    {{- if and (hasKey $labels "klamm/broker") (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (ne $before (include "klamm.name" $)) -}}
      {{- fail (printf "this upgrade would replace the cluster %s with an empty one. Keep nameOverride and fullnameOverride." $before) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes a list of the root, the group's name, and the size in the installed StatefulSet. */}}
{{- define "klamm.sizeCheck" -}}
{{- $root := first . }}{{ $group := index . 1 }}{{ $old := last . }}{{ $new := (index $root.Values $group).persistence.size -}}
{{- $growth := sub (include "klamm.bytes" $new) (include "klamm.bytes" $old) -}}
{{- if lt $growth 0 -}}
  {{- fail (printf "%s.persistence.size must stay %s, because volumes can't shrink." $group $old) -}}
{{- else if gt $growth 0 -}}
  {{- $kubectl := print "kubectl -n " $root.Release.Namespace }}{{ $name := printf "%s-%s" (include "klamm.name" $root) $group -}}
  {{- $claims := list }}{{ range until (get $root.Klamm.oldCounts $group) }}{{ $claims = append $claims (printf "data-%s-%d" $name .) }}{{ end -}}
  {{- fail (join "\n  " (list
    (printf "Kubernetes can't change %s.persistence.size in a StatefulSet. Run these commands, and upgrade again. The pods keep running." $group)
    (printf `%s patch pvc %s -p '{"spec":{"resources":{"requests":{"storage":"%v"}}}}'` $kubectl (join " " $claims) $new)
    (printf "%s delete statefulset %s --cascade=orphan" $kubectl $name)
    "The storage class must have allowVolumeExpansion.")) -}}
{{- end -}}
{{- end -}}

{{/* A quantity in bytes. Texts can't be compared, because Kubernetes stores 1.5Gi as 1536Mi. */}}
{{- define "klamm.bytes" -}}
{{- $unit := regexFind `[kKMGTP]i?$|m$` (toString .) }}{{ $bytes := trimSuffix $unit (toString .) | float64 -}}
{{- if eq $unit "m" }}{{ $bytes = divf $bytes 1000 }}{{ end -}}
{{- range until (get (dict "k" 1 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5) (trunc 1 $unit) | int) -}}
  {{- $bytes = mulf $bytes (hasSuffix "i" $unit | ternary 1024 1000) -}}
{{- end -}}
{{ int64 $bytes }}
{{- end -}}
