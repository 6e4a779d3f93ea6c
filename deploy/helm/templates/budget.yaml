{{- include "klamm.prepare" . }}
{{- /* A partition can have replicas in both groups. With a budget for each, two of them could be evicted at once. */}}
{{- $groups := list }}{{ $limits := list }}
{{- range $group := list "controller" "broker" }}
  {{- $budget := (index $.Values $group).pdb }}{{ $count := int (index $.Values $group).replicaCount }}
  {{- if and $count $budget.create }}
    {{- $given := $budget.minAvailable | default (toString $budget.maxUnavailable | replace "<nil>" "") | default 1 | toString }}
    {{- $pods := trimSuffix "%" $given | int }}
    {{- /* Kubernetes rounds both percentages up. */}}
    {{- if hasSuffix "%" $given }}{{ $pods = div (mul $pods $count | add 99) 100 }}{{ end }}
    {{- $groups = append $groups $group }}
    {{- $limits = append $limits (empty $budget.minAvailable | ternary $pods (sub $count $pods | max 0)) }}
  {{- end }}
{{- end }}
{{- if $groups }}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "klamm.metadata" (dict "root" .) }}
spec:
  maxUnavailable: {{ min (first $limits) (last $limits) }}
  selector:
    matchLabels: {{- include "klamm.selector" . | nindent 6 }}
    matchExpressions: [{key: app.kubernetes.io/component, operator: In, values: {{ toJson $groups }}}]
{{- end }}
