rule_files: [../../packaging/prometheus-rules.yml]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - { series: 'understudy_finding{instance="a", severity="warning", code="node-offline", subject="c"}', values: 1x30 }
      - { series: 'understudy_finding{instance="b", severity="warning", code="node-offline", subject="c"}', values: 1x30 }
      - { series: 'understudy_finding{instance="a", severity="critical", code="resource-stopped", subject="web"}', values: 1x30 }
      - { series: 'understudy_finding{instance="a", severity="note", code="transition", subject="cluster"}', values: 1x30 }
      - { series: 'understudy_health{instance="b"}', values: 3x30 }
      - { series: 'up{instance="c", job="understudy"}', values: 0x30 }
      - { series: 'up{instance="d", job="other"}', values: 0x30 }
    alert_rule_test:
      - { eval_time: 30s, alertname: UnderstudyCritical, exp_alerts: [] }
      - eval_time: 1m
        alertname: UnderstudyCritical
        exp_alerts:
          - exp_labels: { severity: critical, code: resource-stopped, subject: web }
            exp_annotations: { summary: "web: resource-stopped" }
      - { eval_time: 9m, alertname: UnderstudyWarning, exp_alerts: [] }
      - eval_time: 10m
        alertname: UnderstudyWarning
        exp_alerts:
          - exp_labels: { severity: warning, code: node-offline, subject: c }
            exp_annotations: { summary: "c: node-offline" }
      - { eval_time: 1m, alertname: UnderstudyUnknown, exp_alerts: [] }
      - eval_time: 2m
        alertname: UnderstudyUnknown
        exp_alerts:
          - exp_labels: { severity: critical, instance: b }
            exp_annotations: { summary: "b does not report the cluster's health" }
          - exp_labels: { severity: critical, instance: c, job: understudy }
            exp_annotations: { summary: "c does not report the cluster's health" }
