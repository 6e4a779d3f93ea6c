# Alert rules for Prometheus. They assume one job for each cluster, as in prometheus.yml.
groups:
  - name: klamm
    rules:
      - alert: KlammNodeDown
        expr: up == 0 and on (job, instance) (last_over_time(klamm_server_fenced[1d]) or last_over_time(klamm_controller_active[1d]))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: Prometheus can't reach the node"
          action: "Start the node, or read its log to see why it stopped."
      - alert: KlammOfflinePartitions
        expr: max by (job) (klamm_controller_offline_partitions) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }}: partitions have no leader, or aren't restored yet"
          action: "Run `klamm cluster describe`, and start the missing brokers."
      - alert: KlammUnderMinIsr
        expr: klamm_server_replica_manager_under_min_isr_partitions > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: writes with acks=all are refused"
          action: "Start the missing brokers. Stop no other broker."
      - alert: KlammUnderReplicated
        expr: klamm_server_replica_manager_under_replicated_partitions > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: a follower is missing or too slow"
          action: "Run `klamm topic describe --under-replicated`, and check the broker that the ISRs lack."
      - alert: KlammActiveControllers
        expr: (sum by (job) (klamm_controller_active) or 0 * count by (job) (klamm_server_fenced)) != 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }}: no active controller, or more than one"
          action: "Run `klamm quorum describe`, and start the missing voters. Check that all controllers are scraped."
      - alert: KlammVoterBehind
        expr: klamm_raft_max_lag > 0 and klamm_raft_max_lag >= klamm_raft_max_lag offset 1m
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }}: a voter doesn't catch up"
          action: "Run `klamm quorum describe`, and read the log of the voter that is behind."
      - alert: KlammBrokerFenced
        expr: klamm_server_fenced == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: the broker is fenced"
          action: "Read the node's `/readyz` and its log. Check its connection to the controllers."
      - alert: KlammUncleanElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: an unclean election may have lost records"
          action: "Find the partitions in the controller's log, and inform the owners of their topics."
      - alert: KlammHangingTransaction
        expr: klamm_partition_late_transaction_start_offset >= 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.topic }}-{{ $labels.partition }}: an open transaction blocks read_committed consumers"
          action: >-
            If `kafka-transactions.sh find-hanging` lists it, run `kafka-transactions.sh --bootstrap-server BROKER abort
            --topic {{ $labels.topic }} --partition {{ $labels.partition }} --start-offset {{ $value | printf "%.0f" }}`.
      - alert: KlammLogDirectoryOffline
        expr: klamm_log_manager_offline_log_directories > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: a disk has failed"
          action: "Replace the disk, and restart the node."
      - alert: KlammLogDirectoryStalled
        expr: klamm_log_manager_stalled_log_directories > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: a disk has stopped responding"
          action: "Check the disk or its storage system. The node resumes by itself."
      - alert: KlammLogDirectoryFull
        expr: klamm_log_manager_full_log_directories > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: a disk is full"
          action: "Free space or enlarge the volume. The node resumes by itself."
      - alert: KlammRecordsDamaged
        expr: klamm_log_damaged_ranges > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: a replica has damaged records that it can't repair"
          action: "Run `klamm cluster describe`. Start the other replicas, or skip the records."
      - alert: KlammLogSetAside
        expr: klamm_log_manager_set_aside_logs > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: a broker keeps logs that it doesn't serve"
          action: "Run `klamm cluster describe`, then rescue or discard the logs."
      - alert: KlammDiskSpaceLow
        expr: klamm_log_directory_usable_bytes / klamm_log_directory_size_bytes < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} {{ $labels.directory }}: less than 15 % of the disk is free"
          action: "Enlarge the volume, shorten the retention, or run `klamm cluster balance`."
      - alert: KlammDiskFillsUp
        expr: predict_linear(klamm_log_directory_usable_bytes[6h], 24 * 3600) < 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} {{ $labels.directory }}: by its trend, the disk is full within 24 h"
          action: "Find the growing topic in `kafka_log_log_size`. Shorten its retention, or enlarge the volume."
      - alert: KlammClockDiffers
        expr: klamm_clock_offset_seconds != 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: its clock differs from those of the other nodes"
          action: "Repair the time synchronisation of the machine. The node needs no restart."
      - alert: KlammClockInDoubt
        expr: klamm_clock_in_doubt > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: no second clock confirms its time, so deletion by age is late"
          action: "Run `klamm cluster describe`. Start the nodes that are down, or correct the wrong clock."
      - alert: KlammMetadataImageDiffers
        expr: klamm_metadata_image_differs > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: its metadata differs from the active controller's"
          action: "Don't finish an upgrade. Follow 'Images that differ' in docs/guide/upgrade.md."
      - alert: KlammQueueBlocked
        expr: max by (job, group, topic) (klamm_share_group_blocked_records) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.group }}: failing records hold up a window in {{ $labels.topic }}, which slows or stops the other records of that partition"
          action: "klamm group describe names the records. Fix the worker, let it reject them, or give the group a dead-letter topic."
      - alert: KlammDeadLettersStuck
        expr: klamm_share_dead_letters_waiting > 0 and increase(klamm_share_dead_letters_written_total[5m]) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: dead letters can't be written, so their queue stops when its window is full"
          action: "The node's log has the reason. Make the dead-letter topic writable again."
      - alert: KlammDeadLettersDropped
        expr: increase(klamm_share_dead_letters_dropped_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: a share group gives up records without dead letters"
          action: "The node's log names the group. Its dead-letter setting was removed while records waited. Set it again unless that was intended."
      - alert: KlammMirrorLag
        expr: max by (job, mirror) (klamm_mirror_lag_seconds) > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.mirror }}: a mirror is more than a minute behind its source"
          action: "Run `klamm mirror describe`. Check the source, the network and the throttle. The alert also fires during the initial sync and while the mirror is paused."
      - alert: KlammMirrorFailed
        expr: sum by (job, mirror, topic) (klamm_mirror_failed_partitions) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.mirror }} {{ $labels.topic }}: mirrored partitions no longer follow their source"
          action: "Run `klamm mirror describe`. It has the cause and the next step."
      - alert: KlammMirrorProblem
        expr: max by (job, mirror) (klamm_mirror_problems) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.mirror }}: a mirror can't copy topics, configs, ACLs or offsets"
          action: "Run `klamm mirror describe`. It has the cause and the next step."
      - alert: KlammMirrorStuckStopping
        expr: sum by (job, mirror) (klamm_mirror_partitions{state="stopping"}) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.mirror }}: a cutover hasn't ended, so its topics refuse producers"
          action: "Run `klamm mirror stop` again to see what it waits for, or give up with `klamm mirror resume`."
      - alert: KlammMirrorRecordsAfterStop
        expr: sum by (job, mirror, topic) (klamm_mirror_records_after_stop) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.mirror }} {{ $labels.topic }}: the source has records beyond the cutover, which this cluster lacks"
          action: "Move the producer that still writes there, and produce those records here. The alert also fires after a rollback with `copy-back`, until `klamm mirror delete`."
      - alert: KlammBucketFails
        expr: klamm_bucket_failing > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: requests to object storage fail"
          action: "Run `klamm cluster describe` for the error, then `klamm bucket check`. Watch the disks: tiered topics stay on them."
      - alert: KlammBucketObjectLost
        expr: klamm_bucket_lost_objects > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: an object in the bucket is missing or damaged"
          action: "Run `klamm cluster describe` for its name and offsets. Restore it from the bucket's object versions, and check the lifecycle rules."
      - alert: KlammBucketUploadLag
        expr: sum by (job, instance) (kafka_server_brokertopicmetrics_remotecopylagbytes) > 10 * 2^30
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: more than 10 GiB wait for their upload"
          action: "Check the network and `remote.log.manager.copy.max.bytes.per.second`. The alert also fires during the first upload of a large topic."
      - alert: KlammRestorePointLate
        expr: time() - max by (job) (klamm_bucket_last_point_timestamp_seconds + 2 * klamm_bucket_point_interval_seconds) > 60
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }}: the backup is stale, because the cluster makes no restore points"
          action: "Run `klamm cluster describe`. The log of the broker with the lowest id has the cause."
      # A large backup may never be read to its end, so progress is enough.
      - alert: KlammRestorePointUnread
        expr: max by (job) (klamm_bucket_drill_interval_seconds) unless min by (job) (klamm_bucket_drill_progress_age_seconds - klamm_bucket_drill_interval_seconds) < 86400
        for: 7d
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }}: backup verification has been stuck or failing for a week"
          action: "Run `klamm cluster describe`. If it names no problem, read the log of the broker with the lowest id."
      # It has no `for`, because a node already waits a few seconds before it reports a resource.
      - alert: KlammResourceScarce
        expr: klamm_resource_scarce > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }}: clients wait for {{ $labels.resource }}
            {{- range $at, $client := printf "klamm_resource_heaviest_client{job=%q,instance=%q,resource=%q}" $labels.job $labels.instance $labels.resource | query | sortByLabel "rank" }}
            {{- if $at }},{{ else }}; heaviest clients:{{ end }} {{ label "client_id" $client }}{{ end }}
          action: "Run `klamm top`. Set a quota, or give the node more of this resource."
      - alert: KlammCertificateExpires
        expr: klamm_security_certificate_expiry_timestamp_seconds - time() < 14 * 24 * 3600
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} {{ $labels.listener }}: the certificate expires within 14 days"
          action: "Replace the keystore's file. The node reloads it without a restart."
