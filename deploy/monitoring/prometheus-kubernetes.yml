# For a Prometheus in Kubernetes. Scrapes the Helm chart's pods and the kubelets, with the labels that Strimzi's dashboards select.
# Its service account must list and watch pods and nodes, and get nodes/metrics.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Each release needs a job of its own, because the alerts group by job. With several releases, add app.kubernetes.io/instance to the selector.
  - job_name: kafka
    kubernetes_sd_configs:
      - role: pod
        selectors: [{role: pod, label: klamm/broker}]
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_container_name, __meta_kubernetes_pod_container_port_name], regex: kafka;http, action: keep}
      - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: kubernetes_pod_name}
      - {source_labels: [__meta_kubernetes_pod_container_name], target_label: container}
      # The dashboards expect that the names of pods start with the cluster's name.
      - {source_labels: [__meta_kubernetes_pod_name], regex: '(.+)-(controller|broker)-\d+', target_label: strimzi_io_cluster}
      - {source_labels: [strimzi_io_cluster], target_label: strimzi_io_name, replacement: $1-kafka}
    metric_relabel_configs:
      # See prometheus.yml.
      - source_labels: [__name__]
        regex: kafka_(brokers|broker_info|topic_.+|consumergroup_.+)
        target_label: instance
        replacement: cluster

  # The free space of volumes.
  - job_name: kubelet
    <<: &kubelet
      kubernetes_sd_configs: [{role: node}]
      scheme: https
      authorization: {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
      # The cluster's CA must have signed the kubelets' certificates.
      tls_config: {ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt}

  # The memory and CPU time of containers.
  - job_name: cadvisor
    metrics_path: /metrics/cadvisor
    <<: *kubelet
