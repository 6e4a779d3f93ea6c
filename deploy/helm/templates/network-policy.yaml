{{- include "klamm.prepare" . }}
{{- $policy := .Values.networkPolicy }}{{ $listeners := .Values.listeners }}
{{- $isAskedFor := or .Klamm.secured (contains " networkPolicy." (print " " (join " " .Klamm.changed))) }}
{{- if kindIs "bool" $policy.enabled | ternary $policy.enabled $isAskedFor }}
{{- $name := include "klamm.name" . }}
{{- $nodes := dict "matchLabels" (include "klamm.selector" . | fromYaml) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "klamm.metadata" (dict "root" .) }}
spec:
  podSelector: {{ toJson $nodes }}
  policyTypes: [Ingress{{ if not $policy.allowExternalEgress }}, Egress{{ end }}]
  ingress:
    # The nodes and the chart's jobs reach all ports.
    - from:
        - podSelector: {{ toJson $nodes }}
        - podSelector: {matchLabels: {klamm/provisioning: {{ quote $name }}}}
    {{- $peers := list }}
    {{- if $policy.addExternalClientAccess }}
      {{- $peers = append $peers (dict "podSelector" (dict "matchLabels" (dict (print $name "-client") "true"))) }}
    {{- end }}
    {{- with $policy.ingressPodMatchLabels }}{{ $peers = append $peers (dict "podSelector" (dict "matchLabels" .)) }}{{ end }}
    {{- with $policy.ingressNSMatchLabels }}
      {{- $peers = append $peers (dict "namespaceSelector" (dict "matchLabels" .) "podSelector" (dict "matchLabels" $policy.ingressNSPodMatchLabels)) }}
    {{- end }}
    {{- /* A rule with an empty `from` would admit everybody. */}}
    {{- if or $policy.allowExternal $peers }}
    - ports:
        - port: {{ $listeners.client.containerPort }}
        {{- if .Values.schemaRegistry.enabled }}
        - port: {{ .Values.schemaRegistry.port }}
        {{- end }}
        {{- if .Values.externalAccess.enabled }}
        - port: {{ $listeners.external.containerPort }}
        {{- end }}
        {{- if or .Values.metrics.jmx.enabled .Values.metrics.kafka.enabled .Values.metrics.serviceMonitor.enabled }}
        - port: 9644
        {{- end }}
      {{- if not $policy.allowExternal }}
      from: {{ toJson $peers }}
      {{- end }}
    {{- end }}
    {{- range $policy.extraIngress }}
    - {{ tpl (toYaml .) $ | fromYaml | toJson }}
    {{- end }}
  {{- if not $policy.allowExternalEgress }}
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    - to: [{podSelector: {{ toJson $nodes }}}]
    {{- range $policy.extraEgress }}
    - {{ tpl (toYaml .) $ | fromYaml | toJson }}
    {{- end }}
  {{- end }}
{{- end }}
