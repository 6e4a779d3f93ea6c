{{- include "klamm.prepare" . }}
{{- range $group := list "controller" "broker" }}
{{- $nodes := index $.Values $group }}
{{- if int $nodes.replicaCount }}
{{- $name := printf "%s-%s" (include "klamm.name" $) $group }}
{{- $metadata := include "klamm.metadata" (dict "root" $ "name" $name) }}
{{- $selector := set (include "klamm.selector" $ | fromYaml) "app.kubernetes.io/component" $group }}
{{- $properties := include "klamm.properties" (list $ $group) }}
{{- $own := include "klamm.ownSettings" (list $ $group) }}
{{- $given := include "klamm.givenSettings" (list $ $group) }}
{{- $superUsers := "" }}
{{- if include "klamm.lastValue" (list $given "authorizer.class.name") }}
  {{- $superUsers = include "klamm.superUsers" (list $ $given) }}{{ $own = print $own "\nsuper.users=" $superUsers }}
{{- end }}
{{- $secrets := include "klamm.credentialSecrets" $ | fromJson }}
{{- range $folder, $secret := dict "all-settings" $.Values.existingSecretConfig "group-settings" $nodes.existingSecretConfig }}
  {{- with $secret }}{{ $_ := set $secrets $folder (tpl . $) }}{{ end }}
{{- end }}
{{- /* If one of the given settings is a secret, all of them go into a Secret, so that they keep their order. */}}
{{- if or $.Values.secretConfig $nodes.secretConfig (regexMatch `(?i)password|secret|jaas\.config|keystore\.key|bootstrap\.scram` $own) }}
{{- $_ := set $secrets "settings" (print $name "-settings") }}
{{ include "klamm.secret" (dict "root" $ "name" $secrets.settings "data" (dict "server-secret.properties" (print $own "\n"))) }}
{{- else }}
{{- $properties = print $properties $own }}
{{- end }}
{{- $start := include "klamm.start" (list $ $group $secrets) }}
{{- $credentials := include "klamm.credentials" $ }}
{{- $isAssembled := or $.Klamm.secured $secrets }}
{{- $restarts := include "klamm.restarts" (list $ $group (print $properties $own "\n" $start "\n" $credentials)) | fromJson }}
{{- $volume := $nodes.persistence }}
{{- $isHeld := not (empty $.Values.diagnosticMode.enabled) }}
{{- /* A client that dials a pod while it is replaced may get its old address, and hang for 30 s. Until then the pod must not take over. */}}
{{- $pause := toString $nodes.minReadySeconds | default (ternary 30 40 $.Klamm.usesPodServices) | int }}
{{- /* A later readiness also delays the first start, which is too high a price for that rare case with podServices. */}}
{{- $readyAfter := and $.Klamm.usesPodServices (not (toString $nodes.minReadySeconds)) | ternary 0 $pause }}
---
apiVersion: v1
kind: ConfigMap
{{ $metadata }}
data:
  server.properties: | {{- $properties | nindent 4 }}
  start.sh: | {{- $start | nindent 4 }}
  credentials.sh: | {{- $credentials | nindent 4 }}
  # The next upgrade compares its values with these.
  between-nodes: {{ quote $.Klamm.betweenNodes }}
  bootstrap: {{ include "klamm.adminBootstrap" $ | quote }}
  scram-users: {{ join "," $.Klamm.scramUsers | quote }}
  {{- toYaml $restarts | nindent 2 }}
---
apiVersion: v1
kind: Service
{{ include "klamm.metadata" (dict "root" $ "name" (print $name "-headless")) }}
spec:
  clusterIP: None
  # The nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{ toJson $selector }}
  ports:
    {{- range list "client" "interbroker" "controller" }}
    - {name: tcp-{{ . }}, port: {{ (index $.Values.listeners .).containerPort }}}
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ $metadata }}
spec:
  replicas: {{ $nodes.replicaCount }}
  serviceName: {{ $name }}-headless
  # No node gets ready without a quorum, so all must start together.
  podManagementPolicy: Parallel
  updateStrategy: {{ ternary (dict "type" "OnDelete") $nodes.updateStrategy $isHeld | toJson }}
  minReadySeconds: {{ $pause }}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge (dict "klamm/broker" (toString (not $nodes.controllerOnly))) $selector $nodes.podLabels $.Values.commonLabels | toJson }}
      annotations: {{ merge (dict "checksum/configuration" $restarts.checksum) $nodes.podAnnotations | toJson }}
    spec:
      {{- include "klamm.pod" $ | nindent 6 }}
      {{- include "klamm.securityContext" (list $ $nodes.podSecurityContext) | nindent 6 }}
      terminationGracePeriodSeconds: {{ $nodes.terminationGracePeriodSeconds | default 60 }}
      {{- range $key := list "affinity" "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" "initContainers" }}
      {{- with index $nodes $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- if and $nodes.podAntiAffinityPreset (not $nodes.affinity) }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) | toJson }}
      affinity:
        podAntiAffinity:
          {{- if eq $nodes.podAntiAffinityPreset "hard" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $term }}}]
          {{- end }}
      {{- end }}
      containers:
        - name: kafka
          {{- include "klamm.image" $ | nindent 10 }}
          {{- include "klamm.securityContext" (list $ $nodes.containerSecurityContext) | nindent 10 }}
          {{- if $isHeld }}
          command: [bash, -c, "trap exit TERM; echo 'diagnosticMode holds this pod: its node is stopped'; sleep infinity & wait"]
          {{- else }}
          command: [bash, /etc/klamm/start.sh]
          {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            {{- if $.Klamm.hasZones }}
            - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            {{- end }}
            {{- range concat $.Values.extraEnvVars $nodes.extraEnvVars }}
            {{- $isSuperUsers := and $superUsers .value (regexMatch "^KAFKA_(CFG_)?SUPER_USERS$" .name) }}
            - {{ empty $isSuperUsers | ternary . (dict "name" .name "value" $superUsers) | toJson }}
            {{- end }}
          {{- $sources := list }}
          {{- range list $.Values $nodes }}
            {{- with .extraEnvVarsCM }}{{ $sources = append $sources (dict "configMapRef" (dict "name" (tpl . $))) }}{{ end }}
            {{- with .extraEnvVarsSecret }}{{ $sources = append $sources (dict "secretRef" (dict "name" (tpl . $))) }}{{ end }}
          {{- end }}
          {{- with $sources }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - {name: http, containerPort: 9644}
            {{- range list "client" "interbroker" "controller" "external" }}
            - {name: {{ . }}, containerPort: {{ (index $.Values.listeners .).containerPort }}}
            {{- end }}
            {{- if and $.Values.schemaRegistry.enabled (not $nodes.controllerOnly) }}
            - {name: registry, containerPort: {{ $.Values.schemaRegistry.port }}}
            {{- end }}
          # A node without a quorum is alive. A node is ready when its replicas are in sync, so a rolling update waits for them.
          {{- range $probe, $path := dict "startupProbe" "/healthz" "livenessProbe" "/healthz" "readinessProbe" "/readyz?in-sync" }}
          {{- if and (index $nodes $probe).enabled (or (not $isHeld) (eq $probe "readinessProbe")) }}
          {{- $fields := set (omit (index $nodes $probe) "enabled") "httpGet" (dict "path" $path "port" "http") }}
          {{- /* Before 1.34, a rolling update of parallel pods ignores minReadySeconds (kubernetes/kubernetes#119234). */}}
          {{- if and (eq $probe "readinessProbe") (semverCompare "<1.34.0-0" $.Capabilities.KubeVersion.Version) }}
            {{- $_ := set $fields "initialDelaySeconds" (max $fields.initialDelaySeconds $readyAfter) }}
          {{- end }}
          {{ $probe }}: {{ toJson $fields }}
          {{- end }}
          {{- end }}
          {{- /* As a default value, these requests would be merged with the user's limits, and could exceed them. */}}
          resources: {{ $nodes.resources | default (dict "requests" (dict "cpu" "100m" "memory" "512Mi")) | toJson }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: configuration, mountPath: /etc/klamm}
            {{- if $isAssembled }}
            {{- include "klamm.secretMounts" $secrets | nindent 12 }}
            {{- end }}
            {{- range $nodes.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range $nodes.sidecars }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - {name: configuration, configMap: {name: {{ $name }}}}
        {{- if $isAssembled }}
        {{- include "klamm.secretVolumes" $secrets | nindent 8 }}
        {{- end }}
        {{- range $nodes.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  {{- if not $volume.enabled }}
        - {name: data, emptyDir: {}}
  {{- else if $volume.existingClaim }}
        - {name: data, persistentVolumeClaim: {claimName: {{ quote $volume.existingClaim }}}}
  {{- else }}
  volumeClaimTemplates:
    - metadata: {{ set (pick $volume "labels" "annotations") "name" "data" | toJson }}
      spec:
        accessModes: {{ toJson $volume.accessModes }}
        resources: {requests: {storage: {{ quote $volume.size }}}}
        {{- with coalesce $.Values.global.storageClass $volume.storageClass $.Values.global.defaultStorageClass }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
        {{- with $volume.selector }}
        selector: {{ toJson . }}
        {{- end }}
  {{- end }}
{{- end }}
{{- end }}
