# promtool test rules packaging/prometheus/membership.rules.days.test.yml
# Tests for alerts that fire after a day. At the 15 s evaluation interval of the other tests, promtool would need half a minute for them.
rule_files: [membership.rules.yml]
evaluation_interval: 4m
tests:
  - interval: 4m
    input_series:
      - { series: 'membership_node_version{instance="n1",node="n1",version="1.0"}', values: '1x600' }
      - { series: 'membership_node_version{instance="n1",node="n2",version="1.1"}', values: '1x600' }
      - { series: 'membership_node_version{instance="n2",node="n2",version="1.1"}', values: '1x600' }
    alert_rule_test:
      - { eval_time: 12h, alertname: MembershipMixedVersions, exp_alerts: [] }
      - eval_time: 30h
        alertname: MembershipMixedVersions
        exp_alerts:
          - exp_labels: { severity: info, instance: n1 }
            exp_annotations:
              summary: "n1 has seen nodes with different software versions for 24 hours"
              description: "Finish the rolling upgrade or roll it back."
              runbook_url: docs/reference/metrics.md#membershipmixedversions
