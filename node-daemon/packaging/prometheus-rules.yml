# Alert rules for Understudy. They expect a scrape job named understudy.
groups:
  - name: understudy
    rules:
      - alert: UnderstudyCritical
        expr: max by (cluster, code, subject) (understudy_finding{severity="critical"})
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.subject }}: {{ $labels.code }}" }
      - alert: UnderstudyWarning
        expr: max by (cluster, code, subject) (understudy_finding{severity="warning"})
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.subject }}: {{ $labels.code }}" }
      - alert: UnderstudyUnknown
        expr: understudy_health == 3 or up{job="understudy"} == 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} does not report the cluster's health" }
