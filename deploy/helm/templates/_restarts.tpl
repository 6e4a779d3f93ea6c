{{/*
Decides whether a group's pods restart. They do if the checksum changes. It stays if an upgrade only adds or removes pods, or adds users
that the provisioning job creates. Takes a list of the root, the group's name and the text of its files.
Returns entries for the group's ConfigMap as JSON: the checksum, and what the next upgrade compares with.
*/}}
{{- define "klamm.restarts" -}}
{{- $root := first . }}{{ $group := index . 1 }}{{ $values := $root.Values }}{{ $state := $root.Klamm -}}
{{- $old := (lookup "v1" "ConfigMap" $root.Release.Namespace (printf "%s-%s" (include "klamm.name" $root) $group)).data | default dict -}}

{{- /* Running nodes learn the voters from the quorum. The lists of users and pods are compared below. */ -}}
{{- $files := regexReplaceAll `(?m)^((controller\.quorum\.voters=| *setting bootstrap\.servers )[^,\n]*|(users|hosts|ports|racks)=\().*` (last .) "${1}" -}}
{{- $common := list $files (omit $values.sasl "client") (and $state.tls $values.tls) -}}

{{- $passwords := dict }}{{ $given := include "klamm.commaList" $values.sasl.client.passwords | splitList "," | compact -}}
{{- range $index, $user := $state.users }}{{ $_ := set $passwords $user (and $given (index $given $index)) }}{{ end -}}
{{- $oldUsers := get $old "users" | splitList "," | compact }}{{ $compared := dict -}}
{{- range $user, $password := $passwords -}}
  {{- if or (has $user $oldUsers) (not $state.scramMechanisms) }}{{ $_ := set $compared $user $password }}{{ end -}}
{{- end -}}
{{- $isSame := eq (append $common $compared | toJson | sha256sum) (get $old "fingerprint") -}}
{{- /* In your own Secret, a user's position selects its password. */ -}}
{{- if $values.sasl.existingSecret }}{{ $isSame = and $isSame (join "," $state.users | hasPrefix (get $old "users")) }}{{ end -}}

{{- $service := (index $values.externalAccess $group).service -}}
{{- $lists := list (index $values $group).racks $service.externalIPs $service.nodePorts $service.loadBalancerNames $service.loadBalancerIPs -}}
{{- $pods := list }}{{ $oldPods := get $old "pods" | default "[]" | fromJsonArray -}}
{{- range $index := until (int (index $values $group).replicaCount) -}}
  {{- $own := list -}}
  {{- range compact $lists }}{{ if lt $index (len .) }}{{ $own = append $own (index . $index) }}{{ end }}{{ end -}}
  {{- $pods = append $pods (join " " $own) -}}
  {{- if lt $index (len $oldPods) }}{{ $isSame = and $isSame (eq (last $pods) (index $oldPods $index)) }}{{ end -}}
{{- end -}}

{{- /* The old checksum is an input, so that the pods also restart when an added user is removed again. */ -}}
{{- $fingerprint := append $common $passwords | toJson | sha256sum -}}
{{- $checksum := ternary $old.checksum (list $fingerprint $state.users (compact $pods) $old.checksum | toJson | sha256sum) $isSame -}}
{{ dict "checksum" $checksum "fingerprint" $fingerprint "users" (join "," $state.users) "pods" (toJson $pods) | toJson }}
{{- end -}}
