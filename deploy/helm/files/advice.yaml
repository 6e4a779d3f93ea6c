# What to use instead of a value that the chart doesn't have. A path also covers the values below it.
# A path without its first part `controller.` or `broker.` applies to both.
replicaCount: use controller.replicaCount
persistence: use the keys that controller.persistence has
resources: use controller.resources
resourcesPreset: use resources
heapOpts: Klamm has no Java heap
zookeeper: the controllers keep the metadata
auth: use listeners, sasl and tls
config: use overrideConfiguration
existingConfigmap: use overrideConfiguration or existingSecretConfig
externalAccess.autoDiscovery: give loadBalancerNames, loadBalancerIPs or nodePorts
defaultInitContainers.autoDiscovery: give loadBalancerNames, loadBalancerIPs or nodePorts
listeners: use the four listeners of values.yaml, and externalAccess
provisioning.auth: the job logs in with the nodes' credentials
sasl.oauthbearer.tokenEndpointUrl: OAUTHBEARER is only for clients, which fetch their own tokens
