# Alert rules for Prometheus. Scrape /metrics of each Tidemark node, and "tidemark exporter". On Apache Kafka the exporter
# alone is enough: a rule that reads tidemark_health_finding fires from either source, and only once.
#
# Missing data never resolves an alert. The recording rules tidemark:held_by_* repeat each firing alert while its source
# is silent, with the value 0, and the alert's own rule reads them back. They must stay first in their group.
groups:
  - name: tidemark-brokers
    rules:
      # A node scraped under another job name is remembered for a day. If the whole job is gone, the series has no instance.
      - record: tidemark:unscraped_nodes
        expr: >-
          group by (cluster, job, instance) (
          up{job="tidemark"} == 0 or (up == 0 and on (job, instance) last_over_time(tidemark_controller_active[1d])))
          or (group by (cluster, job) (last_over_time(up{job="tidemark"}[1h])) unless on (cluster) up{job="tidemark"})
      - record: tidemark:down_brokers
        expr: >-
          max by (cluster, subject) (tidemark_health_finding{kind="broker_down"}
          or label_replace(tidemark_controller_broker_fenced and on (cluster, instance) tidemark_controller_active == 1,
          "subject", "broker $1", "id", "(.*)"))
      # Unscraped nodes that could be hiding a problem. A dead broker cannot, because others have taken over its work. So
      # this is empty if dead brokers account for every failed scrape and every live broker is scraped.
      - record: tidemark:hidden_nodes
        expr: >-
          tidemark:unscraped_nodes unless on (cluster) (
          count by (cluster) (tidemark:unscraped_nodes{instance!=""}) <= count by (cluster) (tidemark:down_brokers)
          and count by (cluster) (tidemark_broker_leaders) >= max by (cluster) (kafka_brokers))
      - record: tidemark:exporters
        expr: group by (cluster) (last_over_time(up{job="tidemark-exporter"}[1h]) or last_over_time(tidemark_survey_ok[1h]))
      - record: tidemark:health_checked
        expr: group by (cluster) (tidemark_health_gaps unless on (cluster, instance) tidemark_health_finding{kind="cluster_unreachable"})
      # For conditions that only one node can report, such as the state of its disk.
      - record: tidemark:held_by_node
        expr: >-
          0 * max without (alertstate, severity) (
          ALERTS{alertstate="firing"} and on (cluster, instance) tidemark:unscraped_nodes{instance!=""}
          or ALERTS{alertstate="firing"} and on (cluster, job) tidemark:unscraped_nodes{instance=""})
      # For conditions that any node may report, such as the state of a partition it leads.
      - record: tidemark:held_by_nodes
        expr: >-
          0 * max without (alertstate, severity) (
          ALERTS{alertstate="firing"} and on (cluster, instance) tidemark:hidden_nodes
          or ALERTS{alertstate="firing", instance=""} and on (cluster) tidemark:hidden_nodes
          or ALERTS{alertstate="firing"} and on (cluster) tidemark:hidden_nodes{instance=""})
      # For findings. The exporter cannot see the disks of a broker that does not respond.
      - record: tidemark:held_by_exporter
        expr: >-
          0 * max without (alertstate, severity) (
          ALERTS{alertstate="firing", job!="tidemark"} and on (cluster) (tidemark:exporters unless tidemark:health_checked)
          unless on (cluster, instance) tidemark_controller_active
          or ALERTS{alertstate="firing", alertname=~"DataDirectoryOffline|Disk.*|RecordsMissing"}
          and on (cluster, subject) tidemark_health_finding{kind=~"broker_down|broker_unreachable"})
      # For conditions that both the nodes and the exporter report, while neither has the whole picture.
      - record: tidemark:held_by_both
        expr: >-
          (tidemark:held_by_nodes or tidemark:held_by_exporter unless on (cluster) tidemark_controller_active)
          unless on (cluster) tidemark:health_checked

      - alert: NodeNotScraped
        expr: tidemark:hidden_nodes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.instance }}Prometheus cannot scrape the node at {{ . }}{{ else }}Prometheus has lost all targets of the job {{ $labels.job }}{{ end }}"
          description: "The node's alerts can neither fire nor resolve. The Prometheus Targets page shows the error, such as an expired certificate or a changed password."
      # A rolling restart does not fire it, because each broker has its own timer.
      - alert: BrokerDown
        expr: >-
          tidemark:down_brokers
          or ignoring (alertname, severity) (tidemark:held_by_both{alertname="BrokerDown"} unless on (cluster) tidemark_controller_active == 1)
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.subject }} is down"
          description: "Start it, or check its log. `tidemark cluster health` shows the impact."
      - alert: ClusterUnreachable
        expr: >-
          max by (cluster) (tidemark_health_finding{kind="cluster_unreachable"})
          or ignoring (alertname, severity) (tidemark:held_by_exporter{alertname="ClusterUnreachable"} unless on (cluster) tidemark_health_gaps)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the exporter cannot reach any broker"
          description: "Check that the brokers are running. `tidemark cluster health` on the exporter's machine shows the error."
      - alert: PartitionWithoutLeader
        expr: >-
          max by (cluster, topic, partition) (kafka_topic_partition_leader) < 0
          or ignoring (alertname, severity) (tidemark:held_by_both{alertname="PartitionWithoutLeader"} unless on (cluster, topic, partition) kafka_topic_partition_leader)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.topic }}/{{ $labels.partition }} is offline"
          description: "It has no leader, so reads and writes fail. `tidemark cluster health` shows which broker to start."
      # The counter catches an ISR that keeps shrinking and growing between scrapes. Unlike increase(), offset needs only
      # one scrape a minute.
      - alert: WritesRefused
        expr: >-
          group by (cluster) (tidemark_broker_under_min_isr_partitions > 0
          or tidemark_min_isr_refusals_total > tidemark_min_isr_refusals_total offset 1m or tidemark_health_finding{kind="under_min_isr"})
          or ignoring (alertname, severity) tidemark:held_by_both{alertname="WritesRefused"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "partitions are below min.insync.replicas and reject writes"
          description: "Producers get NOT_ENOUGH_REPLICAS. `tidemark cluster health` lists the topics and the missing brokers."
      - alert: RecordsMissing
        expr: >-
          max by (cluster, subject) (tidemark_health_finding{kind=~"records_missing|replicas_offline",severity="critical"})
          or ignoring (alertname, severity) tidemark:held_by_exporter{alertname="RecordsMissing"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "committed records cannot be read ({{ $labels.subject }})"
          description: "A log is missing or damaged. `tidemark cluster health` lists the partitions and shows how to recover."
      # last_over_time bridges a restart of the nodes.
      - alert: RecordsLost
        expr: >-
          max by (cluster) (last_over_time(tidemark_unacknowledged_losses[15m])) > 0
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="RecordsLost"}
        labels: {severity: critical}
        annotations:
          summary: "records were lost, or an unclean election may have lost some"
          description: "`tidemark history` shows the time and the offsets. The alert fires until you run `tidemark history acknowledge`."
      - alert: DataDirectoryOffline
        expr: >-
          (tidemark_data_directory_offline == 1
          or ignoring (alertname, severity) tidemark:held_by_node{alertname="DataDirectoryOffline"})
          or on (cluster) (tidemark_health_finding{kind="disk_offline"}
          or ignoring (alertname, severity) tidemark:held_by_exporter{alertname="DataDirectoryOffline"})
        labels: {severity: critical}
        annotations:
          summary: "a data directory on {{ or $labels.subject $labels.instance }} is offline{{ with $labels.dir }}: {{ . }}{{ end }}"
          description: "Its partitions return KAFKA_STORAGE_ERROR. Replace the disk, then restart the node."
      - alert: FsyncHangs
        expr: >-
          tidemark_fsync_running_seconds > 30
          or ignoring (alertname, severity) tidemark:held_by_node{alertname="FsyncHangs"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the disk for {{ $labels.dir }} on {{ $labels.instance }} is hung"
          description: "{{ with $value }}An fsync has been running for {{ humanizeDuration . }}. {{ end }}Check or replace the disk."
      - alert: DiskSlow
        expr: >-
          (tidemark_fsync_slow_seconds >= 0.5 unless tidemark_fsync_running_seconds > 30
          or ignoring (alertname, severity) tidemark:held_by_node{alertname="DiskSlow"})
          or on (cluster) (tidemark_health_finding{kind="disk_slow"}
          or ignoring (alertname, severity) tidemark:held_by_exporter{alertname="DiskSlow"})
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "a disk on {{ or $labels.subject $labels.instance }} is slow{{ with $labels.dir }}: {{ . }}{{ end }}"
          description: "Write latency stays above 500 ms. Check or replace the disk. `tidemark cluster health` shows the impact."
      - alert: CompactionFails
        expr: >-
          tidemark_cleaner_failed_partitions > 0
          or ignoring (alertname, severity) tidemark:held_by_node{alertname="CompactionFails"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "compaction is failing for {{ or $value \"some\" }} partitions on {{ $labels.instance }}"
          description: "They keep growing while the cleaner retries. The node's log shows the partitions and the error."
      - alert: PartitionHasHangingTransaction
        expr: >-
          tidemark_hanging_transaction_offset >= 0
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="PartitionHasHangingTransaction"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "producer {{ $labels.producer }} has a hanging transaction on {{ $labels.topic }}/{{ $labels.partition }}"
          description: "It blocks compaction and read_committed consumers. `tidemark txn list --topic {{ $labels.topic }}` prints the command that aborts it."
      - alert: TransactionTorn
        expr: increase(tidemark_transactions_torn_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "a partition and its coordinator disagree on the outcome of a transaction"
          description: "Consumers may have seen only part of it. Check the log of {{ $labels.instance }}."
      - alert: MemoryFillsUp
        expr: |
          topk without (use) (1, tidemark_state_memory_bytes)
          and ignoring (use) (sum without (use) (tidemark_state_memory_bytes) / tidemark_state_memory_max_bytes > 0.75)
          or ignoring (alertname, severity) tidemark:held_by_node{alertname="MemoryFillsUp"}
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is low on memory; {{ $labels.use }} use the most"
          description: "The node will soon reject new ones. `tidemark cluster health` shows what is using the memory and how to free it without a restart."
      - alert: MemoryIsUsedUp
        expr: >-
          increase(tidemark_state_memory_refusals_total[10m]) > 0
          or ignoring (alertname, severity) tidemark:held_by_node{alertname="MemoryIsUsedUp"}
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has reached its memory limit and is rejecting new {{ $labels.use }}"
          description: "`tidemark cluster health` shows what is using the memory and how to free it without a restart."
      - alert: DiskFillsUp
        expr: >-
          (tidemark_disk_free_bytes / tidemark_disk_size_bytes < 0.1
          or ignoring (alertname, severity) tidemark:held_by_node{alertname="DiskFillsUp"})
          or on (cluster) (max by (cluster, subject) (tidemark_health_finding{kind=~"disk_filling|disk_full"})
          or ignoring (alertname, severity) tidemark:held_by_exporter{alertname="DiskFillsUp"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a disk on {{ or $labels.subject $labels.instance }} has less than 10% free{{ with $labels.dir }}: {{ . }}{{ end }}"
          description: "Writes will fail once it is full. Add space, or lower the retention of the largest topics."
      - alert: DiskFull
        expr: >-
          (tidemark_disk_free_bytes / tidemark_disk_size_bytes < 0.02
          or ignoring (alertname, severity) tidemark:held_by_node{alertname="DiskFull"})
          or on (cluster) (tidemark_health_finding{kind="disk_full"}
          or ignoring (alertname, severity) tidemark:held_by_exporter{alertname="DiskFull"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "a disk on {{ or $labels.subject $labels.instance }} is full{{ with $labels.dir }}: {{ . }}{{ end }}"
          description: "Add space, or lower the retention of the largest topics. `tidemark cluster health` shows the impact."
      # Suppressed while another alert reports the cause, and while brokers go down one after another in a rolling restart.
      - alert: ReplicasMissing
        expr: >-
          max by (cluster, topic, partition) (kafka_topic_partition_under_replicated_partition) > 0
          unless on (cluster) ALERTS{alertstate="firing", alertname=~"BrokerDown|NoController|DataDirectoryOffline|DiskFull|DiskSlow|FsyncHangs"}
          unless on (cluster) count by (cluster) (count by (cluster, subject) (last_over_time(ALERTS{alertname="BrokerDown"}[10m]))) > 1
          or ignoring (alertname, severity) (tidemark:held_by_both{alertname="ReplicasMissing"} unless on (cluster, topic, partition) kafka_topic_partition_under_replicated_partition)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.topic }}/{{ $labels.partition }} is under-replicated"
          description: "`tidemark cluster health` shows which broker is out of sync, and whether writes are still accepted."
      # The active controller may be the one node that is not scraped. Then the metadata log still advances on the others.
      - alert: NoController
        expr: >-
          max by (cluster) (tidemark_controller_active) < 1
          unless on (cluster) (tidemark_controller_id >= 0 and tidemark_metadata_high_watermark > tidemark_metadata_high_watermark offset 1m)
          or max by (cluster) (tidemark_health_finding{kind="quorum_lost"})
          or ignoring (alertname, severity) (tidemark:held_by_both{alertname="NoController"} unless on (cluster) tidemark_controller_id >= 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the metadata quorum is lost: no controller is active"
          description: "Leaders cannot be elected, so the partitions of a dead broker stay unavailable. Start controllers until a majority is running."
      - alert: NodeDegraded
        expr: >-
          max by (cluster, kind, subject) (
          tidemark_health_finding{kind=~"broker_unreachable|metadata_lagging|voter_lagging|bucket_unavailable|bucket_bypassed|config_mismatch|retention_held"}
          or tidemark_health_finding{kind=~"records_missing|replicas_offline",severity="warning"})
          or ignoring (alertname, severity) tidemark:held_by_exporter{alertname="NodeDegraded"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }} is degraded: {{ $labels.kind }}"
          description: "`tidemark cluster health` shows the cause and the next step."
      - alert: ACLsNotEnforced
        expr: >-
          max by (cluster) (tidemark_health_finding{kind="acls_not_enforced"})
          or ignoring (alertname, severity) tidemark:held_by_exporter{alertname="ACLsNotEnforced"}
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "only some nodes enforce ACLs"
          description: "Any client can bypass them through the other nodes. `tidemark cluster health` lists those nodes."
      - alert: ClusterAtRisk
        expr: >-
          max by (cluster, kind) (tidemark_health_finding{kind=~"acls_disabled|ephemeral_storage|low_replication_factor|two_voters|stray_logs"})
          or ignoring (alertname, severity) tidemark:held_by_exporter{alertname="ClusterAtRisk"}
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "the cluster's setup needs attention: {{ $labels.kind }}"
          description: "Nothing is failing yet. `tidemark cluster health` shows the risk and the next step."
      - alert: CertificateExpires
        expr: >-
          tidemark_tls_certificate_expiry_seconds - time()
          and tidemark_tls_certificate_due_seconds < time()
          or ignoring (alertname, severity) tidemark:held_by_node{alertname="CertificateExpires"}
        labels: {severity: warning}
        annotations:
          summary: "the certificate for listener {{ $labels.listener }} on {{ $labels.instance }} {{ if lt $value 0.0 }}has expired{{ else if $value }}expires in {{ $value | humanizeDuration }}{{ else }}is about to expire, or has expired{{ end }}"
          description: "Replace the file. New connections use it without a restart."
      # The series appears with the first panic, which increase() misses. A series that returns after failed scrapes is not new.
      - alert: BugContained
        expr: >-
          increase(tidemark_panics_total[10m]) > 0 or (tidemark_panics_total > 0 unless tidemark_panics_total offset 10m
          unless (tidemark_panics_total == last_over_time(tidemark_panics_total[1d] offset 10m) and on (job, instance) up offset 10m == 0))
        labels: {severity: warning}
        annotations:
          summary: "Tidemark on {{ $labels.instance }} recovered from a panic in {{ $labels.where }}"
          description: "This is a bug. Please report it with the log lines around \"a panic was contained\"."
      - alert: MirrorHeld
        expr: >-
          tidemark_mirror_held == 1
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="MirrorHeld"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "mirroring of {{ $labels.topic }}/{{ $labels.partition }} is on hold: {{ $labels.hold }}"
          description: "The partition keeps its records but has stopped copying. `tidemark mirror status {{ $labels.source }}` shows the cause and the next step."
      - alert: MirrorCutOff
        expr: >-
          count by (cluster, source) (tidemark_mirror_link_down == 1) > 0
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="MirrorCutOff"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ or $value \"some\" }} partitions cannot be mirrored from {{ $labels.source }}"
          description: "`tidemark mirror status {{ $labels.source }}` shows whether the source is down, authentication fails, or this cluster cannot append."
      # Also fires if the age is absent, because "mirror run" has never worked or its reports have expired, unless the
      # node that reports the age may just be unscraped.
      - alert: MirrorCommitsNotCopied
        expr: >-
          count by (cluster, source) (
          count by (cluster, source, topic) (tidemark_mirror_state{state!="stopped"})
          unless on (cluster, source, topic) tidemark_mirror_commits_age_seconds < 60
          and on (cluster, source, topic) (tidemark_mirror_commits_age_seconds or tidemark_mirror_state unless on (cluster) tidemark:hidden_nodes))
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="MirrorCommitsNotCopied"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "committed offsets are not being synced for {{ or $value \"some\" }} topics mirrored from {{ $labels.source }}"
          description: "After a failover, groups would reprocess old records. Start `tidemark mirror run {{ $labels.source }}`, or check its log."
      # Excludes the initial copy, which lags by the topic's whole history, and stopped mirrors.
      - alert: MirrorBehindInTime
        expr: >-
          max by (cluster, source, topic) (tidemark_mirror_behind_seconds
          and ignoring (state) tidemark_mirror_state{state=~"following|switching"}) > 300
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="MirrorBehindInTime"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the mirror {{ $labels.topic }} is {{ with $value }}{{ humanizeDuration . }} {{ end }}behind {{ $labels.source }}"
          description: "A failover would lose the records not yet copied. Run `tidemark mirror status {{ $labels.source }}`, and check whether mirror.rate is too low."
      - alert: MirrorBehindInRecords
        expr: >-
          sum by (cluster, source, topic) (tidemark_mirror_behind_records
          and ignoring (state) tidemark_mirror_state{state=~"following|switching"}) > 1000000
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="MirrorBehindInRecords"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the mirror {{ $labels.topic }} is {{ with $value }}{{ humanize . }} offsets {{ end }}behind {{ $labels.source }}"
          description: "A failover would lose the records not yet copied. Run `tidemark mirror status {{ $labels.source }}`, and check whether mirror.rate is too low."
      # No "for": the value is already an age, and a change of cause starts a new series.
      - alert: TieredUploadsOverdue
        expr: >-
          max by (cluster, topic, cause) (tidemark_tiered_overdue_seconds) > 900
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="TieredUploadsOverdue"}
        labels: {severity: warning}
        annotations:
          summary: "tiered storage uploads for {{ $labels.topic }} are {{ with $value }}{{ humanizeDuration . }} {{ end }}overdue: {{ $labels.cause }}"
          description: >-
            The records stay on local disks, which will fill up.
            {{ if eq $labels.cause "open transaction" }}`tidemark txn list --topic {{ $labels.topic }}` shows the transaction.
            {{- else if eq $labels.cause "busy" }}The object store is too slow, or remote.log.manager.copy.max.bytes.per.second is too low.
            {{- else }}Check the leader's log for the error, and test the object store with `tidemark tiered check URL`.{{ end }}
      # 0 means that no upload is due, but a follower cannot read the manifest, or a leader is fenced or cannot delete.
      - alert: TieredUpkeepFails
        expr: >-
          count by (cluster, instance, cause) (tidemark_tiered_overdue_seconds == 0)
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="TieredUpkeepFails"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "tiered storage maintenance is failing on {{ $labels.instance }} for {{ or $value \"some\" }} partitions: {{ $labels.cause }}"
          description: "Old records may pile up on disk or in the bucket. Check the node's log for the error."
      - alert: TieredReadsFail
        expr: >-
          count by (cluster, topic, cause) (tidemark_tiered_reads_failing == 1)
          or ignoring (alertname, severity) tidemark:held_by_nodes{alertname="TieredReadsFail"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "reads from tiered storage are failing for {{ $labels.topic }}: {{ $labels.cause }}"
          description: "Consumers of old records are blocked, but skip nothing. `tidemark tiered check URL {{ $labels.topic }}` checks for missing objects."
      # No "for": the value is already an age, and another broker may take over.
      - alert: RestorePointTooOld
        expr: >-
          max by (cluster) (tidemark_backup_age_seconds > tidemark_backup_age_limit_seconds)
          or ignoring (alertname, severity) (tidemark:held_by_nodes{alertname="RestorePointTooOld"} unless on (cluster) tidemark_backup_age_seconds)
        labels: {severity: warning}
        annotations:
          summary: "there has been no complete restore point for {{ with $value }}{{ humanizeDuration . }}{{ else }}too long{{ end }}"
          description: "A restore would lose everything written since. `tidemark cluster health` shows the reason."
      - alert: RestorePointsPileUp
        expr: >-
          max by (cluster) (tidemark_backup_backlog_seconds > tidemark_backup_age_limit_seconds + 3600)
          or ignoring (alertname, severity) (tidemark:held_by_nodes{alertname="RestorePointsPileUp"} unless on (cluster) tidemark_backup_age_seconds)
        labels: {severity: warning}
        annotations:
          summary: "expired restore points have been awaiting deletion for {{ with $value }}{{ humanizeDuration . }}{{ else }}too long{{ end }}"
          description: "The bucket keeps growing, and still holds erased records. `tidemark cluster health` shows the reason."
      - alert: RestoreHoldForgotten
        expr: >-
          max by (cluster) (tidemark_restore_hold) == 1
          or ignoring (alertname, severity) (tidemark:held_by_nodes{alertname="RestoreHoldForgotten"} unless on (cluster) tidemark_restore_hold)
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "restore.hold has paused retention, compaction and mirrors for hours"
          description: "The disks are filling up. `tidemark config unset --cluster restore.hold --dry-run` shows what lifting it deletes."
      - alert: RestorePointsNotTaken
        expr: >-
          count by (cluster) (tidemark_backup_age_limit_seconds) unless on (cluster) (tidemark_backup_age_seconds or tidemark:hidden_nodes)
          or ignoring (alertname, severity) (tidemark:held_by_nodes{alertname="RestorePointsNotTaken"} unless on (cluster) tidemark_backup_age_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "backup.enable is set, but no broker reports restore points"
          description: "The live broker with the lowest id takes them. That broker has backups disabled, or is not scraped by Prometheus. See `tidemark cluster health`."

  - name: tidemark-groups
    rules:
      # Groups that were read, and are undecided for a reason that has its own alert, or that clears by itself.
      - record: tidemark:groups_in_doubt
        expr: >-
          group by (cluster, group) (tidemark_line_possibly_lost_records
          or tidemark_group_blind_spot{cause=~"broker_restarted|resume_after_restart"}
          unless on (cluster, group) tidemark_group_blind_spot{cause=~"unread|.*_full|too_many_readers|jump_.*|reporter_denied"})

      # For a group without a verdict, because it is unreadable or no exporter can list the groups.
      - record: tidemark:held_by_survey
        expr: >-
          0 * max without (alertstate, severity) (
          (ALERTS{alertstate="firing"} and on (cluster, group) tidemark_group_verdict{verdict="UNDECIDED"}
          or ALERTS{alertstate="firing"} and on (cluster) (tidemark:exporters unless on (cluster) tidemark_survey_ok == 1))
          unless on (cluster, group) (tidemark_group_verdict{verdict!="UNDECIDED"} or tidemark_group_no_alert or tidemark:groups_in_doubt))

      # A late group has one incident, which keeps its first cause. Its limit is the wait, so these rules have no "for".
      - alert: ConsumerStalled
        expr: tidemark_group_incident{verdict="STALLED"} == 1 unless on (cluster, group) tidemark_group_abandoned or ignoring (alertname, severity) tidemark:held_by_survey{alertname="ConsumerStalled"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} is stalled"
          description: "`tidemark why {{ $labels.group }}` shows the partition and the offset. If this delay is normal, run `tidemark group expect {{ $labels.group }} --max-delay 1h`."
      - alert: ConsumerGone
        expr: tidemark_group_incident{verdict="DESERTED"} == 1 unless on (cluster, group) tidemark_group_abandoned or ignoring (alertname, severity) tidemark:held_by_survey{alertname="ConsumerGone"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} has lag and no consumers"
          description: "The consumer has crashed, or has not polled within max.poll.interval.ms. Start it, or delete the group if it is not used any more. If it is a batch job, run `tidemark group expect {{ $labels.group }} --runs-every 24h`."
      - alert: ConsumerAbandoned
        expr: tidemark_group_abandoned == 1 or ignoring (alertname, severity) tidemark:held_by_survey{alertname="ConsumerAbandoned"}
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.group }} has had no consumers for over a day"
          description: "Delete it with `tidemark group delete {{ $labels.group }}`, or mute it with `tidemark group expect {{ $labels.group }} --no-alert`."
      - alert: ConsumerTooSlow
        expr: tidemark_group_incident{verdict="TOO-SLOW"} == 1 or ignoring (alertname, severity) tidemark:held_by_survey{alertname="ConsumerTooSlow"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} is lagging and not catching up"
          description: "`tidemark why {{ $labels.group }}` shows both rates, and whether more members would help."
      - alert: ConsumerSkipsRecords
        # SKIPPED and UNFINISHED are proved. COMMIT-AHEAD counts after two minutes, unless a reporter shows that the
        # record has been in flight for less than five.
        expr: >-
          max without (topic, partition, verdict) (
            tidemark_line_verdict{verdict=~"SKIPPED|UNFINISHED"} or (
              tidemark_line_verdict{verdict="COMMIT-AHEAD"}
              and tidemark_line_verdict{verdict="COMMIT-AHEAD"} offset 1m
              and tidemark_line_verdict{verdict="COMMIT-AHEAD"} offset 2m
              unless ignoring (verdict) (0 < tidemark_line_oldest_inflight_age_seconds < 300)))
          unless on (cluster, group) tidemark_group_no_alert
          or ignoring (alertname, severity) tidemark:held_by_survey{alertname="ConsumerSkipsRecords"}
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.group }} has committed records that it did not process"
          description: "`tidemark why {{ $labels.group }}` shows the offsets. Reprocess them, or run `tidemark history acknowledge --group {{ $labels.group }}`."
      # For a group that fails and is undecided in turn, or fails for a reason that has no rule of its own.
      - alert: ConsumerKeepsFailing
        expr: >-
          max by (cluster, group) (tidemark_group_verdict{verdict!="PASS"}) == 1
          unless on (cluster, group) ALERTS{alertstate="firing", alertname!~"ConsumerKeepsFailing|RecordsPossiblyLost"}
          unless on (cluster, group) tidemark_line_verdict{verdict="UNSTABLE"}
          unless on (cluster, group) (tidemark_group_verdict{verdict="UNDECIDED"} and on (cluster, group) tidemark:groups_in_doubt)
          or ignoring (alertname, severity) tidemark:held_by_survey{alertname="ConsumerKeepsFailing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} has been failing or undecided for ten minutes"
          description: "`tidemark why {{ $labels.group }}` shows the current cause."
      - alert: RecordsExpiredUnread
        expr: max without (partition, verdict) (tidemark_line_verdict{verdict="EXPIRED"} == 1) unless on (cluster, group) tidemark_group_no_alert or ignoring (alertname, severity) tidemark:held_by_survey{alertname="RecordsExpiredUnread"}
        labels: {severity: critical}
        annotations:
          summary: "records of {{ $labels.topic }} were deleted before {{ $labels.group }} committed them"
          description: "Unless somebody deleted them, raise retention.ms of the topic until the group has caught up. Then run `tidemark history acknowledge --group {{ $labels.group }}`."
      # Nothing is proved, so it must page nobody.
      - alert: RecordsPossiblyLost
        expr: max without (partition) (tidemark_line_possibly_lost_records > 0) unless on (cluster, group) tidemark_group_no_alert or ignoring (alertname, severity) tidemark:held_by_survey{alertname="RecordsPossiblyLost"}
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.group }} may have lost records of {{ $labels.topic }}"
          description: "`tidemark why {{ $labels.group }}` shows the offsets and the reason. The alert resolves after a day, or after `tidemark history acknowledge --group {{ $labels.group }}`."
      - alert: ConsumerGivesUpRecords
        expr: >-
          max without (partition, verdict) (tidemark_line_verdict{verdict="GIVEN-UP"} == 1)
          unless on (cluster, group) (tidemark_group_no_alert or tidemark_queue_given_up_total)
          or ignoring (alertname, severity) tidemark:held_by_survey{alertname="ConsumerGivesUpRecords"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} has given up records of {{ $labels.topic }}"
          description: "`tidemark why {{ $labels.group }}` shows the offsets. Reprocess them, or run `tidemark history acknowledge --group {{ $labels.group }}`."
      - alert: RecordsQuarantined
        expr: max without (partition, verdict) (tidemark_line_verdict{verdict="QUARANTINED"} == 1) unless on (cluster, group) tidemark_group_no_alert or ignoring (alertname, severity) tidemark:held_by_survey{alertname="RecordsQuarantined"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} has quarantined records of {{ $labels.topic }}"
          description: "They are not done. If the application uses a reporter, check its dead-letter topic. With the Go library or `push`, run `tidemark dlq list`."
      - alert: QueueGaveUpWithoutLetter
        expr: max without (partition, verdict) (tidemark_queue_given_up_without_letter > 0) unless on (cluster, group) tidemark_group_no_alert or ignoring (alertname, severity) tidemark:held_by_survey{alertname="QueueGaveUpWithoutLetter"}
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.group }} has given up records of {{ $labels.topic }}, and has no dead letters"
          description: "They reached the delivery limit. `tidemark queue describe {{ $labels.group }}` lists them; read them before retention deletes them."
      # A series that begins above 0 has no increase. The verdict tells that its last record is from this hour.
      - alert: QueueGivesUpRecords
        expr: >-
          max without (partition) (increase(tidemark_queue_given_up_total[15m]) > 0
          or ((tidemark_queue_given_up_total > 0 unless tidemark_queue_given_up_total offset 15m)
          and ignoring (verdict) tidemark_line_verdict{verdict="GIVEN-UP"} == 1))
          unless on (cluster, group) tidemark_group_no_alert
          or ignoring (alertname, severity) tidemark:held_by_survey{alertname="QueueGivesUpRecords"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} is giving up records of {{ $labels.topic }}"
          description: "`tidemark queue describe {{ $labels.group }}` shows which and why, and `tidemark dlq redrive` redelivers dead letters."
      - alert: QueueFull
        expr: max without (partition, verdict) (tidemark_line_verdict{verdict="FULL"} == 1) unless on (cluster, group) tidemark_group_no_alert or ignoring (alertname, severity) tidemark:held_by_survey{alertname="QueueFull"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.group }} gets no new records of {{ $labels.topic }}, because too many are unfinished"
          description: "`tidemark why {{ $labels.group }}` shows whether they are locked or awaiting a retry."
      - alert: StreamsGroupDoesNotRun
        expr: tidemark_group_not_running == 1 unless on (cluster, group) tidemark_group_no_alert or ignoring (alertname, severity) tidemark:held_by_survey{alertname="StreamsGroupDoesNotRun"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the streams group {{ $labels.group }} has members but is not running"
          description: "`tidemark why {{ $labels.group }}` gives the reason, such as a missing topic."
      - alert: LogWasTruncated
        expr: max without (partition, verdict) (tidemark_line_verdict{verdict=~"BEYOND-END|REPLACED"} == 1) unless on (cluster, group) tidemark_group_no_alert or ignoring (alertname, severity) tidemark:held_by_survey{alertname="LogWasTruncated"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.group }} has read records of {{ $labels.topic }} that the log no longer has"
          description: "The log was truncated, or the topic was recreated. Run `tidemark why {{ $labels.group }}` before you reset the group."
      - alert: TransactionOpenForLong
        expr: >-
          max by (cluster, topic) (tidemark_line_verdict{verdict="UNSTABLE"} == 1 unless on (cluster, group) tidemark_group_no_alert)
          unless on (cluster, topic) tidemark_line_transaction{hanging="true"}
          or ignoring (alertname, severity) tidemark:held_by_survey{alertname="TransactionOpenForLong"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "an open transaction is blocking consumers of {{ $labels.topic }}"
          description: "read_committed consumers wait until it ends. `tidemark txn list --topic {{ $labels.topic }}` shows the transaction."
      - alert: TransactionHangs
        expr: max by (cluster, topic, partition, producer_id) (tidemark_line_transaction{hanging="true"}) == 1 or ignoring (alertname, severity) tidemark:held_by_survey{alertname="TransactionHangs"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "producer {{ $labels.producer_id }} has a hanging transaction on {{ $labels.topic }}/{{ $labels.partition }}"
          description: "It will never time out. `tidemark txn list --topic {{ $labels.topic }}` prints the command that aborts it."
      - alert: ExporterDown
        expr: >-
          up{job="tidemark-exporter"} == 0
          or (group by (cluster, job) (last_over_time(up{job="tidemark-exporter"}[1h])) unless on (cluster) up{job="tidemark-exporter"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.instance }}Prometheus cannot scrape the exporter at {{ . }}{{ else }}Prometheus has lost all targets of the job {{ $labels.job }}{{ end }}"
          description: "Consumer group alerts can neither fire nor resolve. This rule expects the job name used in docs/operations/monitoring.md."
      - alert: GroupUnreadable
        expr: tidemark_group_verdict{verdict="UNDECIDED"} == 1 unless on (cluster, group) tidemark:groups_in_doubt or tidemark_survey_ok == 0 or ignoring (alertname, severity) tidemark:held_by_survey{alertname="GroupUnreadable"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the state of {{ or $labels.group \"some consumer groups\" }} is unknown"
          description: "The group could not be read, or a blind spot could hide lost records. `tidemark lag --once` and the exporter's log show the cause."
