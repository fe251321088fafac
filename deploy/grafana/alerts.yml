# Alerts of a Catenary cluster, for Prometheus. Each has its section in docs/operations/runbooks.md. The nodes are scraped as job "catenary".
groups:
  - name: catenary
    rules:
      - alert: CatenaryNodeDown
        expr: up{job="catenary"} == 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "Node {{ $labels.instance }} does not answer", runbook: "docs/operations/runbooks.md#catenarynodedown" }
      - alert: CatenaryMemberAway
        expr: catenary_members{connected="no"} > 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "Members that {{ $labels.instance }} is not connected to: {{ $value }}", runbook: "docs/operations/runbooks.md#catenarymemberaway" }
      - alert: CatenaryQuorumLost
        expr: catenary_masterless_copies > 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "Copies of {{ $labels.instance }} that have no master with a majority: {{ $value }}", runbook: "docs/operations/runbooks.md#catenaryquorumlost" }
      - alert: CatenaryOpenSegmentShort
        expr: catenary_short_segments > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Segments with too few copies whose master is {{ $labels.instance }}: {{ $value }}", runbook: "docs/operations/runbooks.md#catenaryopensegmentshort" }
      - alert: CatenaryTooFewCopies
        expr: catenary_underreplicated_streams > 0
        for: 20m
        labels: { severity: warning }
        annotations: { summary: "Streams with too few copies whose master is {{ $labels.instance }}: {{ $value }}", runbook: "docs/operations/runbooks.md#catenarytoofewcopies" }
      - alert: CatenaryZoneHasMajority
        expr: catenary_zone_majority_streams > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Streams with a majority of their copies in zone {{ $labels.zone }} whose master is {{ $labels.instance }}: {{ $value }}", runbook: "docs/operations/runbooks.md#catenaryzonehasmajority" }
      - alert: CatenaryCopyQuarantined
        expr: catenary_copies{state="quarantined"} > 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "Damaged copies of {{ $labels.instance }} that could not be replaced by copies: {{ $value }}", runbook: "docs/operations/runbooks.md#catenarycopyquarantined" }
      - alert: CatenarySegmentsMissing
        expr: catenary_missing_segments > 0
        for: 10m
        labels: { severity: critical }
        annotations: { summary: "Segments that {{ $labels.instance }} should hold, but that no node can provide: {{ $value }}", runbook: "docs/operations/runbooks.md#catenarysegmentsmissing" }
      - alert: CatenaryRecordsLost
        expr: catenary_last_copies > 0
        labels: { severity: critical }
        annotations: { summary: "Segments of {{ $labels.instance }} with committed records that the other copies have lost: {{ $value }}", runbook: "docs/operations/runbooks.md#catenaryrecordslost" }
      - alert: CatenaryForkedStream
        expr: catenary_forks > 0
        labels: { severity: critical }
        annotations: { summary: "Streams of which {{ $labels.instance }} has seen two certified histories: {{ $value }}", runbook: "docs/operations/runbooks.md#catenaryforkedstream" }
      - alert: CatenaryInvalidData
        # The series of a sender begins with its first invalid answer, which `increase` doesn't see.
        expr: increase(catenary_invalid_data_total[1h]) > 0 or (catenary_invalid_data_total unless catenary_invalid_data_total offset 1h)
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.sender }} has sent invalid data to {{ $labels.instance }}", runbook: "docs/operations/runbooks.md#catenaryinvaliddata" }
      - alert: CatenaryErasureLate
        expr: catenary_erasures_oldest_seconds > 3600
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} still has data that should have been destroyed an hour ago", runbook: "docs/operations/runbooks.md#catenaryerasurelate" }
      - alert: CatenaryErasureUnfinished
        # Every node reports the same erasures, so they give one alert. The law usually allows a month.
        expr: max without (instance, pod, cell) (catenary_erasures_unfinished_seconds) > 21 * 24 * 3600
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "An erasure isn't done after 21 days", runbook: "docs/operations/runbooks.md#catenaryerasureunfinished" }
      - alert: CatenaryTransactionStuck
        expr: catenary_transaction_decided_seconds > 60
        labels: { severity: critical }
        annotations: { summary: "A committed transaction can't be written to {{ $labels.target }} ({{ $labels.error }})", runbook: "docs/operations/runbooks.md#catenarytransactionstuck" }
      - alert: CatenaryArchiveBehind
        expr: catenary_archive_oldest_waiting_seconds > 3600
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has segments that have waited an hour for the archive", runbook: "docs/operations/runbooks.md#catenaryarchivebehind" }
      - alert: CatenaryArchiveDamaged
        expr: catenary_archive_damaged_segments > 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has found missing or damaged objects in the archive", runbook: "docs/operations/runbooks.md#catenaryarchivedamaged" }
      - alert: CatenaryArchiveNotClaimed
        expr: catenary_archive_invalid_claim > 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} may not write to the archive", runbook: "docs/operations/runbooks.md#catenaryarchivenotclaimed" }
      - alert: CatenaryErasureUnusual
        expr: catenary_erasures_immediate > 0
        labels: { severity: warning }
        annotations: { summary: "Erasures of the last day that could not be canceled, or were of over 10,000 records: {{ $value }}", runbook: "docs/operations/runbooks.md#catenaryerasureunusual" }
      - alert: CatenaryCatalogLimitNear
        expr: catenary_catalog_usage_ratio > 0.8
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The catalog has used over 80 % of its limit for {{ $labels.limit }}", runbook: "docs/operations/runbooks.md#catenarycataloglimitnear" }
      - alert: CatenaryCompactionLate
        expr: catenary_compaction_overdue_seconds > 3600 or increase(catenary_compaction_failures_total[6h]) > 5
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} can't compact a stream", runbook: "docs/operations/runbooks.md#catenarycompactionlate" }
      - alert: CatenaryGroupMissedDeletes
        expr: increase(catenary_group_missed_deletes_total[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: "a group on {{ $labels.instance }} may have missed deletes", runbook: "docs/operations/runbooks.md#catenarygroupmisseddeletes" }
      - alert: CatenaryDiskSpaceLow
        # A tenth of the disk, or not enough for one segment of the largest size. A new cluster promises much in its first hours:
        # what is left in a day is only predicted once half of the disk is promised. The cells of a node share its disk, so they give one alert.
        expr: >-
          sum without (cell) (catenary_free_bytes) < 1 * 1024 ^ 3
          or sum without (cell) (catenary_free_bytes) < 0.1 * sum without (cell) (catenary_capacity_bytes)
          or (sum without (cell) (predict_linear(catenary_free_bytes[6h], 24 * 3600)) < 0
          and sum without (cell) (catenary_free_bytes) < 0.5 * sum without (cell) (catenary_capacity_bytes))
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} will soon have no disk space for new segments", runbook: "docs/operations/runbooks.md#catenarydiskspacelow" }
      - alert: CatenarySystemLimitNear
        expr: catenary_system_limit_usage_ratio > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is near its limit for {{ $labels.limit }}"
          runbook: "docs/operations/runbooks.md#catenarysystemlimitnear"
      - alert: CatenaryDiskSlow
        expr: histogram_quantile(0.99, rate(catenary_sync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "One in a hundred syncs of {{ $labels.instance }} takes longer than half a second", runbook: "docs/operations/runbooks.md#catenarydiskslow" }
      - alert: CatenaryAppendsRefused
        expr: rate(catenary_busy_total[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} rejects appends because its disk is too slow", runbook: "docs/operations/runbooks.md#catenaryappendsrefused" }
      - alert: CatenaryOverloaded
        expr: avg_over_time(catenary_overloaded[5m]) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is overloaded, so clients and background work wait", runbook: "docs/operations/runbooks.md#catenaryoverloaded" }
      - alert: CatenaryUpgradeUnfinished
        expr: catenary_level_max > catenary_level
        for: 7d
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has supported a higher level than its cluster for a week", runbook: "docs/operations/runbooks.md#catenaryupgradeunfinished" }
      - alert: CatenaryGroupBehind
        expr: max by (stream, group) (catenary_group_lag_seconds) > 900
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Group {{ $labels.group }} of {{ $labels.stream }} is {{ $value | humanizeDuration }} behind", runbook: "docs/operations/runbooks.md#catenarygroupbehind" }
      - alert: CatenaryGroupPaused
        expr: max by (stream, group) (catenary_group_paused) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Group {{ $labels.group }} of {{ $labels.stream }} is paused", runbook: "docs/operations/runbooks.md#catenarygrouppaused" }
      - alert: CatenaryGroupDeadLetters
        expr: max by (stream, group) (catenary_group_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Dead letters to retry or skip in group {{ $labels.group }} of {{ $labels.stream }}: {{ $value }}", runbook: "docs/operations/runbooks.md#catenarygroupdeadletters" }
      - alert: CatenaryIssuerUnreachable
        expr: catenary_kafka_issuer_failing_seconds > 600
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} can't download the keys of the token issuer {{ $labels.issuer }}", runbook: "docs/operations/runbooks.md#catenaryissuerunreachable" }
      - alert: CatenaryCertificateExpires
        expr: catenary_kafka_certificate_left_seconds < 7 * 24 * 3600
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} for Kafka clients expires within a week", runbook: "docs/operations/runbooks.md#catenarycertificateexpires" }
      - alert: CatenaryBackupOld
        # Every node reports the same backups, so they give one alert for each. The threshold suits a daily backup.
        expr: min without (instance, pod, cell) (catenary_backup_age_seconds) > 36 * 3600
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "The last complete backup began {{ $value | humanizeDuration }} ago", runbook: "docs/operations/runbooks.md#catenarybackupold" }
      - alert: CatenaryBackupMissing
        # A new cluster has a day for its first backup.
        expr: count without (instance, pod, cell) (catenary_level) unless count without (instance, pod, cell, backup) (catenary_backup_age_seconds)
        for: 1d
        labels: { severity: warning }
        annotations: { summary: "The cluster was never backed up", runbook: "docs/operations/runbooks.md#catenarybackupmissing" }
