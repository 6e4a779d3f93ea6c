# Scrapes the nodes of one cluster. Each further cluster needs a job of its own, because the alerts group by job.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: kafka
    static_configs:
      # The klamm.http.listener of every node, also of those that are only controllers.
      - targets: ["node-1:9644", "node-2:9644", "node-3:9644"]
    metric_relabel_configs:
      # kafka_exporter is one instance for the whole cluster, and its dashboard shows one instance. In Klamm each node
      # reports a part of these series, so they get a common instance.
      - source_labels: [__name__]
        regex: kafka_(brokers|broker_info|topic_.+|consumergroup_.+)
        target_label: instance
        replacement: cluster
