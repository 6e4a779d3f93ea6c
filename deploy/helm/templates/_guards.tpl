{{/*
The checks against the installed release, for the job of upgrade-check.yaml. Templates can refuse only what `lookup` shows them, and it shows
nothing to Argo CD, to `helm template` or in a rollback. But the job runs before anything is applied. So it mounts the installed ConfigMaps and
Secrets in /installed, and asks the running nodes. It needs no access to Kubernetes' API.
*/}}

{{/* The name of the ConfigMap with klamm.facts. It doesn't follow nameOverride, unless a parent chart may have several clusters. */}}
{{- define "klamm.factsName" -}}
{{ ternary (include "klamm.name" .) (printf "%s-%s" .Release.Name .Chart.Name) .Klamm.isSubchart }}-installed
{{- end -}}

{{/* What the next job can't read in the nodes' ConfigMaps, as YAML. Takes a list of the root and the new manifests by KIND/NAME. */}}
{{- define "klamm.facts" -}}
{{- $root := first . }}{{ $new := last . }}{{ $values := $root.Values }}{{ $name := include "klamm.name" $root -}}
name: {{ quote $name }}
selector: {{ $values.nameOverride | default $root.Chart.Name | quote }}
ports: "{{ $values.listeners.client.containerPort }} {{ $values.listeners.interbroker.containerPort }} {{ $values.listeners.controller.containerPort }}"
issuer: {{ hasKey $new (printf "Secret/%s-tls" $name) | ternary "helm" "other" }}
{{- range $group := list "controller" "broker" }}
{{- with (get $new (printf "StatefulSet/%s-%s" $name $group) | default dict).spec }}
{{ $group }}-pods: {{ pick . "template" "updateStrategy" | toJson | sha256sum | quote }}
{{ $group }}-volumes: {{ include "klamm.volumesOf" . | quote }}
{{- range .volumeClaimTemplates }}
{{ $group }}-bytes: {{ include "klamm.bytes" .spec.resources.requests.storage | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The commands. Takes a list of the root and the new facts. */}}
{{- define "klamm.guards" -}}
{{- $root := first . }}{{ $facts := last . }}{{ $values := $root.Values }}{{ $state := $root.Klamm }}{{ $isRolling := false -}}
{{ $root.Files.Get "files/pod-health.sh" }}
name={{ $facts.name }} kubectl="kubectl -n {{ $root.Release.Namespace }}" facts={{ include "klamm.factsName" $root }} restarting=()
stays facts/name "$name" || refuse "it would replace the cluster $(installed facts/name) with an empty one. Keep nameOverride and fullnameOverride."
stays facts/selector {{ squote $facts.selector }} || refuse "nameOverride can't change, because the services would select no pod."
has_line controller/server.properties '.*\.svc\.{{ $values.clusterDomain }}:.*' || getent hosts kubernetes.default.svc.{{ $values.clusterDomain }} ||
  refuse "DNS doesn't know this clusterDomain."
{{- range $group := list "controller" "broker" }}
{{- $nodes := index $values $group }}
old_counts[{{ $group }}]=$(installed_count {{ $group }})
has_line {{ $group }}/start.sh '.*node\.id=\$(({{ int $nodes.minId }} .*' || refuse "{{ $group }}.minId must stay, because each volume belongs to its node's id."
{{- if int $nodes.replicaCount }}
hosts[{{ $group }}]="{{ range until (int $nodes.replicaCount) }} {{ $facts.name }}-{{ $group }}-{{ . }}.{{ include "klamm.domain" (list $root $group) }}{{ end }}"
{{- /* With `lookup`, klamm.volumeCheck has also seen whether the user has deleted the StatefulSet. */}}
{{- if not $state.installed }}
check_volumes {{ $group }} {{ get $facts (print $group "-volumes") | squote }} {{ get $facts (print $group "-bytes") | squote }} {{ squote $nodes.persistence.size }}
{{- end }}
{{- if ne (toString $nodes.updateStrategy.type) "OnDelete" }}
{{- $isRolling = true }}
{{- if not $values.diagnosticMode.enabled }}
[ "$(installed facts/{{ $group }}-pods)" = {{ get $facts (print $group "-pods") }} ] || restarting+=({{ $group }})
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if $isRolling }}{{ include "klamm.rollingGuards" . }}{{ end }}
export KLAMM_BOOTSTRAP=$(installed controller/bootstrap {{ include "klamm.adminBootstrap" $root }})
{{- if $state.secured }}
export KLAMM_COMMAND_CONFIG=/shared/client.properties
{{- end }}
if [ ${#restarting[@]} -gt 0 ]; then
  survey
  {{- if not $values.upgradeCheck.allowUnreadyPods }}
  check_health "${restarting[@]}"
  {{- end }}
  {{- if $state.secured }}
  if [ "${last_ready[broker]}{{ if not $values.controller.controllerOnly }}${last_ready[controller]}{{ end }}" ]; then
    check_login "these values and Secrets"
    {{- if and $state.usesPodServices $values.tls.existingSecret }}
    [[ $(installed controller/bootstrap) != *-headless.* ]] || KLAMM_BOOTSTRAP={{ include "klamm.adminBootstrap" $root }} check_login podServices
    {{- end }}
  fi
  {{- end }}
fi
check_leaving $(
  {{- range list "controller" "broker" }}
  ids_from {{ . }} {{ int (index $values .).replicaCount }} {{ int (index $values .).minId }} {{ include "klamm.domain" (list $root .) }}
  {{- end }}
)
{{- if $values.controller.controllerOnly }}
has_line controller/server.properties process.roles=controller ||
  check_controllers_only {{- range until (int $values.controller.replicaCount) }} {{ add $values.controller.minId . }}{{ end }}
{{- end }}
{{- with $values.clusterId | default ($values.kraft).clusterId }}
has_line controller/server.properties 'cluster.id={{ . }}' || check_cluster_id {{ squote . }}
{{- end }}
{{- if not (or $values.controller.controllerOnly $values.upgradeCheck.allowUnreadyPods) }}
check_one_group "${restarting[@]}"
{{- end }}
{{- end -}}

{{/* The commands that refuse what only a restart of all pods can change. Takes the list of klamm.guards. */}}
{{- define "klamm.rollingGuards" -}}
{{- $facts := last . }}{{ $values := (first .).Values }}{{ $state := (first .).Klamm }}
stays controller/between-nodes {{ squote $state.betweenNodes }} ||
  needs_full_restart "it changes the login between nodes from $(installed controller/between-nodes) to {{ $state.betweenNodes }}.
The default is SASL_PLAINTEXT. A cluster without logins needs protocol: PLAINTEXT in listeners.client, .controller and .interbroker"
{{- range $kind, $key := dict "interbroker" "inter.broker.listener.name" "controller" "controller.listener.names" }}
has_line controller/server.properties '{{ $key }}={{ (index $values.listeners $kind).name }}' || needs_full_restart "it changes listeners.{{ $kind }}.name"
{{- end }}
{{- if not $values.sasl.existingSecret }}
{{- range $state.logins }}
check_generated sasl {{ .key }}
{{- end }}
{{- if and $state.users (not $values.sasl.client.passwords) (not $state.installed) }}
! stays sasl/client-users {{ join "," $state.users }} || check_generated sasl client-passwords
{{- end }}
{{- end }}
{{- if and (eq $facts.issuer "helm") (not $state.installed) }}
check_generated tls ca.crt
{{- else if and (eq $values.tls.autoGenerated.engine "cert-manager") (contains "SSL" $state.betweenNodes) }}
stays facts/issuer other || needs_full_restart "it changes tls.autoGenerated.engine"
{{- end }}
{{- /* Only `lookup` lets the pods' services keep their old ports during the update. */}}
{{- if and $state.usesPodServices (not $state.installed) }}
stays facts/ports {{ squote $facts.ports }} || needs_full_restart "it changes a listener's containerPort"
{{- end }}
{{- end -}}
