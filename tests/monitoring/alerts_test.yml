# Tests of the alerts, for `promtool test rules`.
rule_files: [../../deploy/monitoring/alerts.yml]
evaluation_interval: 5m
tests:
  - name: a scarce resource names its own heaviest clients, by rank
    interval: 5m
    input_series:
      - {series: 'klamm_resource_scarce{job="k",instance="a",resource="cpu"}', values: 0 1 0}
      - {series: 'klamm_resource_scarce{job="k",instance="a",resource="memory"}', values: 0 1 0}
      - {series: 'klamm_resource_heaviest_client{job="k",instance="a",resource="cpu",rank="2",client_id="audit"}', values: _ 1}
      - {series: 'klamm_resource_heaviest_client{job="k",instance="a",resource="cpu",rank="1",client_id="shop"}', values: _ 1}
      - {series: 'klamm_resource_heaviest_client{job="k",instance="b",resource="cpu",rank="1",client_id="other"}', values: _ 1}
    alert_rule_test:
      - alertname: KlammResourceScarce
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: k, instance: a, resource: cpu, severity: warning}
            exp_annotations:
              summary: "a: clients wait for cpu; heaviest clients: shop, audit"
              action: &action "Run `klamm top`. Set a quota, or give the node more of this resource."
          - exp_labels: {job: k, instance: a, resource: memory, severity: warning}
            exp_annotations: {summary: "a: clients wait for memory", action: *action}
      - {alertname: KlammResourceScarce, eval_time: 10m}

  - name: a stalled disk alerts at once, and a blocked queue after five minutes
    interval: 5m
    input_series:
      - {series: 'klamm_log_manager_stalled_log_directories{job="k",instance="a"}', values: 1 0x9}
      - {series: 'klamm_share_group_blocked_records{job="k",instance="a",group="g",topic="t"}', values: 3x9}
      - {series: 'klamm_share_group_blocked_records{job="k",instance="b",group="g",topic="t"}', values: 1x9}
    promql_expr_test:
      - expr: &firing count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples: [{labels: '{alertname="KlammLogDirectoryStalled",job="k"}', value: 1}]
      - expr: *firing
        eval_time: 5m
        exp_samples: [{labels: '{alertname="KlammQueueBlocked",job="k"}', value: 1}]

  - name: backup verification alerts only without progress
    interval: 5m
    input_series:
      - {series: 'klamm_bucket_drill_interval_seconds{job="stuck"}', values: 86400x2016}
      - {series: 'klamm_bucket_drill_progress_age_seconds{job="stuck"}', values: 200000+300x2016}
      - {series: 'klamm_bucket_drill_interval_seconds{job="large"}', values: 86400x2016}
      - {series: 'klamm_bucket_drill_progress_age_seconds{job="large"}', values: 60x2016}
    promql_expr_test:
      - {expr: *firing, eval_time: 6d}
      - expr: *firing
        eval_time: 7d
        exp_samples: [{labels: '{alertname="KlammRestorePointUnread",job="stuck"}', value: 1}]

  - name: a log that an undelete sets aside for a moment raises no alert
    interval: 5m
    input_series:
      - {series: 'klamm_log_manager_set_aside_logs{job="k",instance="a"}', values: 1 0 1 1}
    promql_expr_test:
      - {expr: *firing, eval_time: 0m}
      - expr: *firing
        eval_time: 15m
        exp_samples: [{labels: '{alertname="KlammLogSetAside",job="k"}', value: 1}]
