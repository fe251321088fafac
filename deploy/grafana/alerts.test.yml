# Each alert fires when it should, and none when all is well: npm run check -- alerts
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: CatenaryNodeDown fires
    interval: 1m
    input_series:
      - series: 'up{instance="a:9464",job="catenary"}'
        values: '0x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryNodeDown
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning, job: "catenary" }, exp_annotations: { summary: "Node a:9464 does not answer", runbook: "docs/operations/runbooks.md#catenarynodedown" } }
  - name: CatenaryBackupOld fires once for a cluster, unless a node knows a newer backup
    interval: 1m
    input_series:
      - series: 'catenary_backup_age_seconds{instance="a:9464"}'
        values: '172800x60'
      - series: 'catenary_backup_age_seconds{instance="b:9464"}'
        values: '172800x30 90000x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryBackupOld
        exp_alerts:
          - { exp_labels: { severity: warning }, exp_annotations: { summary: "The last complete backup began 2d 0h 0m 0s ago", runbook: "docs/operations/runbooks.md#catenarybackupold" } }
      - eval_time: 55m
        alertname: CatenaryBackupOld
        exp_alerts: []
  - name: CatenaryBackupMissing fires after a day, only for the cluster without a backup
    interval: 1m
    input_series:
      - series: 'catenary_level{instance="a:9464",namespace="one"}'
        values: '2x1500'
      - series: 'catenary_level{instance="b:9464",namespace="two"}'
        values: '2x1500'
      - series: 'catenary_backup_age_seconds{instance="b:9464",namespace="two",backup="/backup"}'
        values: '60x1500'
    alert_rule_test:
      - eval_time: 23h
        alertname: CatenaryBackupMissing
        exp_alerts: []
      - eval_time: 25h
        alertname: CatenaryBackupMissing
        exp_alerts:
          - { exp_labels: { namespace: one, severity: warning }, exp_annotations: { summary: "The cluster was never backed up", runbook: "docs/operations/runbooks.md#catenarybackupmissing" } }
  - name: CatenaryMemberAway fires
    interval: 1m
    input_series:
      - series: 'catenary_members{instance="a:9464",connected="no"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryMemberAway
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning, connected: "no" }, exp_annotations: { summary: "Members that a:9464 is not connected to: 1", runbook: "docs/operations/runbooks.md#catenarymemberaway" } }
  - name: CatenaryQuorumLost fires
    interval: 1m
    input_series:
      - series: 'catenary_masterless_copies{instance="a:9464"}'
        values: '2x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryQuorumLost
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: critical }, exp_annotations: { summary: "Copies of a:9464 that have no master with a majority: 2", runbook: "docs/operations/runbooks.md#catenaryquorumlost" } }
  - name: CatenaryOpenSegmentShort fires
    interval: 1m
    input_series:
      - series: 'catenary_short_segments{instance="a:9464"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryOpenSegmentShort
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "Segments with too few copies whose master is a:9464: 1", runbook: "docs/operations/runbooks.md#catenaryopensegmentshort" } }
  - name: CatenaryTooFewCopies fires
    interval: 1m
    input_series:
      - series: 'catenary_underreplicated_streams{instance="a:9464"}'
        values: '2x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryTooFewCopies
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "Streams with too few copies whose master is a:9464: 2", runbook: "docs/operations/runbooks.md#catenarytoofewcopies" } }
  - name: CatenaryZoneHasMajority fires
    interval: 1m
    input_series:
      - series: 'catenary_zone_majority_streams{instance="a:9464",zone="left"}'
        values: '2x30'
      - series: 'catenary_zone_majority_streams{instance="a:9464",zone="right"}'
        values: '0x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryZoneHasMajority
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning, zone: left }, exp_annotations: { summary: "Streams with a majority of their copies in zone left whose master is a:9464: 2", runbook: "docs/operations/runbooks.md#catenaryzonehasmajority" } }
  - name: CatenaryCopyQuarantined fires
    interval: 1m
    input_series:
      - series: 'catenary_copies{instance="a:9464",state="quarantined"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryCopyQuarantined
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: critical, state: "quarantined" }, exp_annotations: { summary: "Damaged copies of a:9464 that could not be replaced by copies: 1", runbook: "docs/operations/runbooks.md#catenarycopyquarantined" } }
  - name: CatenarySegmentsMissing fires
    interval: 1m
    input_series:
      - series: 'catenary_missing_segments{instance="a:9464"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenarySegmentsMissing
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: critical }, exp_annotations: { summary: "Segments that a:9464 should hold, but that no node can provide: 1", runbook: "docs/operations/runbooks.md#catenarysegmentsmissing" } }
  - name: CatenaryRecordsLost fires
    interval: 1m
    input_series:
      - series: 'catenary_last_copies{instance="a:9464"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryRecordsLost
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: critical }, exp_annotations: { summary: "Segments of a:9464 with committed records that the other copies have lost: 1", runbook: "docs/operations/runbooks.md#catenaryrecordslost" } }
  - name: CatenaryForkedStream fires
    interval: 1m
    input_series:
      - series: 'catenary_forks{instance="a:9464"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryForkedStream
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: critical }, exp_annotations: { summary: "Streams of which a:9464 has seen two certified histories: 1", runbook: "docs/operations/runbooks.md#catenaryforkedstream" } }
  - name: CatenaryInvalidData fires
    interval: 1m
    input_series:
      - series: 'catenary_invalid_data_total{instance="a:9464",sender="b"}'
        values: '_x9 1x120'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryInvalidData
        exp_alerts:
          - { exp_labels: { instance: "a:9464", sender: b, severity: critical }, exp_annotations: { summary: "b has sent invalid data to a:9464", runbook: "docs/operations/runbooks.md#catenaryinvaliddata" } }
      - eval_time: 2h
        alertname: CatenaryInvalidData
        exp_alerts: []
  - name: CatenaryErasureLate fires
    interval: 1m
    input_series:
      - series: 'catenary_erasures_oldest_seconds{instance="a:9464"}'
        values: '3601x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryErasureLate
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 still has data that should have been destroyed an hour ago", runbook: "docs/operations/runbooks.md#catenaryerasurelate" } }
  - name: CatenaryErasureUnfinished fires
    interval: 1m
    input_series:
      - series: 'catenary_erasures_unfinished_seconds{instance="a:9464"}'
        values: '1814401x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryErasureUnfinished
        exp_alerts:
          - { exp_labels: { severity: warning }, exp_annotations: { summary: "An erasure isn't done after 21 days", runbook: "docs/operations/runbooks.md#catenaryerasureunfinished" } }
  - name: CatenaryTransactionStuck fires
    interval: 1m
    input_series:
      - series: 'catenary_transaction_decided_seconds{instance="a:9464",target="orders",error="NoSpaceError"}'
        values: '61x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryTransactionStuck
        exp_alerts:
          - { exp_labels: { instance: "a:9464", target: orders, error: NoSpaceError, severity: critical }, exp_annotations: { summary: "A committed transaction can't be written to orders (NoSpaceError)", runbook: "docs/operations/runbooks.md#catenarytransactionstuck" } }
  - name: CatenaryArchiveBehind fires
    interval: 1m
    input_series:
      - series: 'catenary_archive_oldest_waiting_seconds{instance="a:9464"}'
        values: '3601x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryArchiveBehind
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 has segments that have waited an hour for the archive", runbook: "docs/operations/runbooks.md#catenaryarchivebehind" } }
  - name: CatenaryArchiveDamaged fires
    interval: 1m
    input_series:
      - series: 'catenary_archive_damaged_segments{instance="a:9464"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryArchiveDamaged
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: critical }, exp_annotations: { summary: "a:9464 has found missing or damaged objects in the archive", runbook: "docs/operations/runbooks.md#catenaryarchivedamaged" } }
  - name: CatenaryArchiveNotClaimed fires
    interval: 1m
    input_series:
      - series: 'catenary_archive_invalid_claim{instance="a:9464"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryArchiveNotClaimed
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: critical }, exp_annotations: { summary: "a:9464 may not write to the archive", runbook: "docs/operations/runbooks.md#catenaryarchivenotclaimed" } }
  - name: CatenaryErasureUnusual fires
    interval: 1m
    input_series:
      - series: 'catenary_erasures_immediate{instance="a:9464"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryErasureUnusual
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "Erasures of the last day that could not be canceled, or were of over 10,000 records: 1", runbook: "docs/operations/runbooks.md#catenaryerasureunusual" } }
  - name: CatenaryCatalogLimitNear fires
    interval: 1m
    input_series:
      - series: 'catenary_catalog_usage_ratio{instance="a:9464",limit="pending_heights"}'
        values: '0.81x30'
      - series: 'catenary_catalog_usage_ratio{instance="a:9464",limit="streams"}'
        values: '0.79x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryCatalogLimitNear
        exp_alerts:
          - { exp_labels: { instance: "a:9464", limit: pending_heights, severity: warning }, exp_annotations: { summary: "The catalog has used over 80 % of its limit for pending_heights", runbook: "docs/operations/runbooks.md#catenarycataloglimitnear" } }
  - name: CatenaryCompactionLate fires
    interval: 1m
    input_series:
      - series: 'catenary_compaction_overdue_seconds{instance="a:9464"}'
        values: '3601x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryCompactionLate
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 can't compact a stream", runbook: "docs/operations/runbooks.md#catenarycompactionlate" } }
  - name: CatenaryGroupMissedDeletes fires
    interval: 1m
    input_series:
      - series: 'catenary_group_missed_deletes_total{instance="a:9464"}'
        values: '0x10 1x20'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryGroupMissedDeletes
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a group on a:9464 may have missed deletes", runbook: "docs/operations/runbooks.md#catenarygroupmisseddeletes" } }
  - name: CatenaryDiskSpaceLow fires with a tenth of a large disk left
    interval: 1m
    input_series:
      - series: 'catenary_free_bytes{instance="a:9464"}'
        values: '90000000000x30'
      - series: 'catenary_capacity_bytes{instance="a:9464"}'
        values: '1000000000000x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryDiskSpaceLow
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 will soon have no disk space for new segments", runbook: "docs/operations/runbooks.md#catenarydiskspacelow" } }
  - name: CatenaryDiskSpaceLow fires once for a node with cells
    interval: 1m
    input_series:
      - series: 'catenary_free_bytes{instance="a:9464",cell="0"}'
        values: '400000000x30'
      - series: 'catenary_free_bytes{instance="a:9464",cell="1"}'
        values: '400000000x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryDiskSpaceLow
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 will soon have no disk space for new segments", runbook: "docs/operations/runbooks.md#catenarydiskspacelow" } }
  - name: CatenaryDiskSpaceLow fires without room for a large segment
    interval: 1m
    input_series:
      - series: 'catenary_free_bytes{instance="a:9464"}'
        values: '1000000000x30'
      - series: 'catenary_capacity_bytes{instance="a:9464"}'
        values: '5000000000x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryDiskSpaceLow
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 will soon have no disk space for new segments", runbook: "docs/operations/runbooks.md#catenarydiskspacelow" } }
  - name: CatenaryDiskSpaceLow fires when the room ends within a day
    interval: 1m
    input_series:
      - series: 'catenary_free_bytes{instance="a:9464"}'
        values: '8000000000-20000000x30'
      - series: 'catenary_capacity_bytes{instance="a:9464"}'
        values: '20000000000x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryDiskSpaceLow
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 will soon have no disk space for new segments", runbook: "docs/operations/runbooks.md#catenarydiskspacelow" } }
  - name: CatenaryDiskSpaceLow is silent with half of the chart's disk left, and in the first hour of a cluster that makes streams
    interval: 1m
    input_series:
      - series: 'catenary_free_bytes{instance="a:9464"}'
        values: '19000000000-300000000x30'
      - series: 'catenary_capacity_bytes{instance="a:9464"}'
        values: '20000000000x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryDiskSpaceLow
        exp_alerts: []
  - name: CatenarySystemLimitNear fires only for a limit of which more than 80 % is used
    interval: 1m
    input_series:
      - series: 'catenary_system_limit_usage_ratio{instance="a:9464",limit="files"}'
        values: '0.81x30'
      - series: 'catenary_system_limit_usage_ratio{instance="a:9464",limit="maps"}'
        values: '0.8x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenarySystemLimitNear
        exp_alerts:
          - exp_labels: { instance: "a:9464", limit: files, severity: warning }
            exp_annotations:
              summary: "a:9464 is near its limit for files"
              runbook: "docs/operations/runbooks.md#catenarysystemlimitnear"
  - name: CatenaryDiskSlow fires
    interval: 1m
    input_series:
      - series: 'catenary_sync_seconds_bucket{instance="a:9464",le="0.5"}'
        values: '0+10x30'
      - series: 'catenary_sync_seconds_bucket{instance="a:9464",le="1"}'
        values: '0+100x30'
      - series: 'catenary_sync_seconds_bucket{instance="a:9464",le="+Inf"}'
        values: '0+100x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryDiskSlow
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "One in a hundred syncs of a:9464 takes longer than half a second", runbook: "docs/operations/runbooks.md#catenarydiskslow" } }
  - name: CatenaryOverloaded fires, but not for a burst
    interval: 1m
    input_series:
      - series: 'catenary_overloaded{instance="a:9464"}'
        values: '1x30'
      - series: 'catenary_overloaded{instance="b:9464"}'
        values: '0x20 1x2 0x8'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryOverloaded
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 is overloaded, so clients and background work wait", runbook: "docs/operations/runbooks.md#catenaryoverloaded" } }
  - name: CatenaryUpgradeUnfinished fires after a week, unless the level was raised
    interval: 5m
    input_series:
      - series: 'catenary_level_max{instance="a:9464"}'
        values: '2x2040'
      - series: 'catenary_level{instance="a:9464"}'
        values: '1x2040'
      - series: 'catenary_level_max{instance="b:9464"}'
        values: '2x2040'
      - series: 'catenary_level{instance="b:9464"}'
        values: '1x1000 2x1040'
    alert_rule_test:
      - eval_time: 6d
        alertname: CatenaryUpgradeUnfinished
      - eval_time: 169h
        alertname: CatenaryUpgradeUnfinished
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 has supported a higher level than its cluster for a week", runbook: "docs/operations/runbooks.md#catenaryupgradeunfinished" } }
  - name: CatenaryAppendsRefused fires
    interval: 1m
    input_series:
      - series: 'catenary_busy_total{instance="a:9464"}'
        values: '0+5x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryAppendsRefused
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning }, exp_annotations: { summary: "a:9464 rejects appends because its disk is too slow", runbook: "docs/operations/runbooks.md#catenaryappendsrefused" } }
  - name: CatenaryGroupBehind fires
    interval: 1m
    input_series:
      - series: 'catenary_group_lag_seconds{instance="a:9464",stream="orders",group="billing"}'
        values: '3600x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryGroupBehind
        exp_alerts:
          - { exp_labels: { severity: warning, stream: "orders", group: "billing" }, exp_annotations: { summary: "Group billing of orders is 1h 0m 0s behind", runbook: "docs/operations/runbooks.md#catenarygroupbehind" } }
  - name: CatenaryGroupPaused fires
    interval: 1m
    input_series:
      - series: 'catenary_group_paused{instance="a:9464",stream="orders",group="billing"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryGroupPaused
        exp_alerts:
          - { exp_labels: { severity: warning, stream: "orders", group: "billing" }, exp_annotations: { summary: "Group billing of orders is paused", runbook: "docs/operations/runbooks.md#catenarygrouppaused" } }
  - name: CatenaryGroupDeadLetters fires
    interval: 1m
    input_series:
      - series: 'catenary_group_dead_letters{instance="a:9464",stream="orders",group="billing"}'
        values: '3x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryGroupDeadLetters
        exp_alerts:
          - { exp_labels: { severity: warning, stream: "orders", group: "billing" }, exp_annotations: { summary: "Dead letters to retry or skip in group billing of orders: 3", runbook: "docs/operations/runbooks.md#catenarygroupdeadletters" } }
  - name: CatenaryIssuerUnreachable fires
    interval: 1m
    input_series:
      - series: 'catenary_kafka_issuer_failing_seconds{instance="a:9464",issuer="https://id.example"}'
        values: '0+60x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryIssuerUnreachable
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning, issuer: "https://id.example" }, exp_annotations: { summary: "a:9464 can't download the keys of the token issuer https://id.example", runbook: "docs/operations/runbooks.md#catenaryissuerunreachable" } }
  - name: CatenaryCertificateExpires fires
    interval: 1m
    input_series:
      - series: 'catenary_kafka_certificate_left_seconds{instance="a:9464",certificate="node"}'
        values: '86400-60x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryCertificateExpires
        exp_alerts:
          - { exp_labels: { instance: "a:9464", severity: warning, certificate: "node" }, exp_annotations: { summary: "The node certificate of a:9464 for Kafka clients expires within a week", runbook: "docs/operations/runbooks.md#catenarycertificateexpires" } }
  - name: none fires when all is well
    interval: 1m
    input_series:
      - series: 'up{instance="a:9464",job="catenary"}'
        values: '1x30'
      - series: 'catenary_members{instance="a:9464",connected="no"}'
        values: '0x30'
      - series: 'catenary_masterless_copies{instance="a:9464"}'
        values: '0x30'
      - series: 'catenary_short_segments{instance="a:9464"}'
        values: '0x30'
      - series: 'catenary_copies{instance="a:9464",state="quarantined"}'
        values: '0x30'
      - series: 'catenary_forks{instance="a:9464"}'
        values: '0x30'
      - series: 'catenary_missing_segments{instance="a:9464"}'
        values: '0x30'
      # half of the chart's default disk
      - series: 'catenary_free_bytes{instance="a:9464"}'
        values: '10300000000x30'
      - series: 'catenary_capacity_bytes{instance="a:9464"}'
        values: '20400000000x30'
      - series: 'catenary_busy_total{instance="a:9464"}'
        values: '3x30'
      - series: 'catenary_sync_seconds_bucket{instance="a:9464",le="0.5"}'
        values: '0+100x30'
      - series: 'catenary_sync_seconds_bucket{instance="a:9464",le="1"}'
        values: '0+100x30'
      - series: 'catenary_sync_seconds_bucket{instance="a:9464",le="+Inf"}'
        values: '0+100x30'
      - series: 'catenary_group_lag_seconds{instance="a:9464",stream="orders",group="billing"}'
        values: '5x30'
      - series: 'catenary_group_paused{instance="a:9464",stream="orders",group="billing"}'
        values: '0x30'
      - series: 'catenary_group_dead_letters{instance="a:9464",stream="orders",group="billing"}'
        values: '0x30'
    alert_rule_test:
      - eval_time: 25m
        alertname: CatenaryNodeDown
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryMemberAway
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryQuorumLost
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryOpenSegmentShort
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryTooFewCopies
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryZoneHasMajority
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryCopyQuarantined
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenarySegmentsMissing
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryRecordsLost
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryForkedStream
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryDiskSpaceLow
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryDiskSlow
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryAppendsRefused
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryGroupBehind
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryGroupPaused
        exp_alerts: []
      - eval_time: 25m
        alertname: CatenaryGroupDeadLetters
        exp_alerts: []
