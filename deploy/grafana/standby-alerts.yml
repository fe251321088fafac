# Alerts for `catenary backup --follow --metrics PORT`, for a Prometheus in the standby's region. See docs/operations/standby.md.
groups:
  - name: catenary-standby
    rules:
      - alert: CatenaryStandbyOld
        expr: catenary_standby_age_seconds > 60
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "The standby {{ $labels.instance }} is {{ $value | humanizeDuration }} behind its cluster", runbook: "docs/operations/runbooks.md#catenarystandbyold" }
      - alert: CatenaryStandbyMissing
        # With several standbys, repeat this rule with the labels of each.
        expr: absent(catenary_standby_age_seconds)
        for: 3m
        labels: { severity: critical }
        annotations: { summary: "No standby reports its age", runbook: "docs/operations/runbooks.md#catenarystandbymissing" }
