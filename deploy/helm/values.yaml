# The names are those of Bitnami's Kafka chart. Values that ask for security or for a missing feature fail the installation.

global:
  imageRegistry: ""
  imagePullSecrets: []
  defaultStorageClass: ""
# `docker compose build` makes klamm:local. Push it to a registry that the cluster can reach.
image:
  registry: ""
  repository: klamm
  tag: local
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# With `nameOverride: kafka`, the services have the same names as with Bitnami's chart.
nameOverride: ""
fullnameOverride: ""
clusterDomain: cluster.local
commonLabels: {}
commonAnnotations: {}
# Also read from kraft.clusterId. By default the first start generates an id.
clusterId: ""

# Keys of server.properties, as text or as a map. extraConfigYaml is another name for the map.
extraConfig: ""
overrideConfiguration: {}
extraEnvVars: []
extraDeploy: []

# A listener may have `protocol: PLAINTEXT`, the only protocol.
listeners:
  client: {name: CLIENT, containerPort: 9092}
  controller: {name: CONTROLLER, containerPort: 9093}
  interbroker: {name: INTERNAL, containerPort: 9094}
  external: {name: EXTERNAL, containerPort: 9095}

# Nodes that are controllers and, without controllerOnly, also brokers.
controller: &nodes
  replicaCount: 3
  controllerOnly: false
  minId: 0
  extraConfig: ""
  overrideConfiguration: {}
  extraEnvVars: []
  extraVolumes: []
  extraVolumeMounts: []
  initContainers: []
  sidecars: []
  resources: {}
  podLabels: {}
  podAnnotations: {}
  # soft, hard or "". It applies if `affinity` is empty.
  podAntiAffinityPreset: soft
  affinity: {}
  nodeSelector: {}
  tolerations: []
  topologySpreadConstraints: []
  priorityClassName: ""
  terminationGracePeriodSeconds: 60
  updateStrategy: {type: RollingUpdate}
  # A new pod has a new IP address, and CoreDNS may return the old one for 30 s. A rolling update waits this long before the next pod
  # stops and moves its partitions to the new pod.
  minReadySeconds: 40
  podSecurityContext:
    enabled: true
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
  containerSecurityContext:
    enabled: true
    runAsUser: 10001
    runAsGroup: 10001
    runAsNonRoot: true
    readOnlyRootFilesystem: true
    allowPrivilegeEscalation: false
    capabilities: {drop: [ALL]}
    seccompProfile: {type: RuntimeDefault}
  startupProbe: {enabled: false}
  livenessProbe: {enabled: true, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
  readinessProbe: {enabled: true, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 5}
  # minAvailable replaces maxUnavailable if it is set.
  pdb: {create: true, maxUnavailable: 1, minAvailable: ""}
  persistence:
    enabled: true
    size: 8Gi
    storageClass: ""
    accessModes: [ReadWriteOnce]
    annotations: {}
    labels: {}
    selector: {}
    # Only for a single node.
    existingClaim: ""

# Nodes that are only brokers. They have the same values.
broker:
  <<: *nodes
  replicaCount: 0
  minId: 100

service:
  type: ClusterIP
  ports: {client: 9092}
  nodePorts: {client: ""}
  loadBalancerSourceRanges: []
  annotations: {}

serviceAccount:
  create: true
  name: ""
  annotations: {}

# One service for each broker. Except for loadBalancerSourceRanges, the lists have one entry for each pod.
externalAccess:
  enabled: false
  controller: &external
    service:
      # LoadBalancer needs loadBalancerNames or loadBalancerIPs.
      # NodePort needs nodePorts. It advertises externalIPs, or domain, or else the IP address of the pod's host.
      type: LoadBalancer
      ports: {external: 9094}
      loadBalancerNames: []
      loadBalancerIPs: []
      loadBalancerAnnotations: []
      loadBalancerSourceRanges: []
      loadBalancerClass: ""
      nodePorts: []
      externalIPs: []
      domain: ""
      annotations: {}
  broker: *external

# The nodes serve the exporters' metrics themselves. Each `enabled` adds the service for them.
metrics:
  jmx: {enabled: false}
  kafka: {enabled: false}
  serviceMonitor:
    enabled: false
    namespace: ""
    labels: {}
    interval: ""
    scrapeTimeout: ""
    relabelings: []
    # These follow the chart's own rule, which gives kafka_exporter's series one instance.
    metricRelabelings: []

# A job creates missing topics after each installation and upgrade.
provisioning:
  enabled: false
  # Empty values mean the cluster's defaults.
  numPartitions: ""
  replicationFactor: ""
  # Each has a name, and may have partitions, replicationFactor and config.
  topics: []
  resources: {}
  nodeSelector: {}
  tolerations: []
