# Values as they are written for Bitnami's chart.
nameOverride: kafka
global:
  imageRegistry: registry.example.org
  imagePullSecrets: [registry]
  defaultStorageClass: fast
zookeeper: {enabled: false}
kraft:
  clusterId: MkU3OEVBNTcwNTJENDM2Qg
listeners:
  client: {protocol: PLAINTEXT}
  controller: {protocol: PLAINTEXT}
  interbroker: {protocol: PLAINTEXT}
  external: {protocol: PLAINTEXT}
extraConfig: |
  num.partitions=2
overrideConfiguration:
  log.retention.ms: 604800000
controller:
  replicaCount: 3
  persistence: {size: 20Gi}
externalAccess:
  enabled: true
  controller:
    service: {type: NodePort, nodePorts: [31090, 31091, 31092], useHostIPs: true}
  broker:
    service: {loadBalancerNames: [a.test, b.test]}
metrics:
  jmx: {enabled: true}
  serviceMonitor: {enabled: true, interval: 15s}
provisioning:
  enabled: true
  topics:
    - name: orders
      config: {retention.ms: 86400000}
