# promtool test rules packaging/prometheus/membership.rules.test.yml
rule_files: [membership.rules.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - { series: 'membership_quorate{instance="n1"}', values: '1x4 0x40' }
      - { series: 'membership_quorate{instance="n2"}', values: '1x60' }
      - { series: 'membership_node_state{instance="n1",node="n1",state="member"}', values: '1x60' }
      - { series: 'membership_node_state{instance="n1",node="n2",state="member"}', values: '1x60' }
      - { series: 'membership_node_state{instance="n1",node="n3",state="member"}', values: '0x60' }
      - { series: 'membership_node_state{instance="n2",node="n3",state="member"}', values: '0x60' }
      - { series: 'membership_link_up{instance="n1",link="A",peer="n2"}', values: '1x60' }
      - { series: 'membership_link_up{instance="n1",link="B",peer="n2"}', values: '0x60' }
      - { series: 'membership_link_up{instance="n1",link="A",peer="n3"}', values: '0x60' }
      # n1 loses the witness and then quorum, which a different alert reports. n2 loses only the witness.
      - { series: 'membership_witness_granted{instance="n1"}', values: '0x60' }
      - { series: 'membership_witness_granted{instance="n2"}', values: '1x4 0x56' }
      - { series: 'membership_view_changes_total{instance="n1",cause="crash"}', values: '0+1x60' }
      - { series: 'membership_view_changes_total{instance="n2",cause="crash"}', values: '0x60' }
      - { series: 'membership_health_score{instance="n1"}', values: '0x20 4x40' }
      - { series: 'membership_ring_answering{instance="n1"}', values: '1x60' }
      - { series: 'membership_auth_denied_total{instance="n1",rpc="x",role="read"}', values: '0+1x60' }
      - { series: 'membership_auth_denied_total{instance="n2",rpc="x",role="read"}', values: '_x30 50x30' }
      - { series: 'membership_key_age_seconds{instance="n1",key_id="1",state="active"}', values: '40000000x60' }
      - { series: 'membership_key_age_seconds{instance="n2",key_id="1",state="active"}', values: '4000x60' }
      - { series: 'membership_certificate_left_seconds{instance="n1"}', values: '864000x60' }
      - { series: 'membership_certificate_left_seconds{instance="n2"}', values: '8640000x60' }
      - { series: 'membership_client_disconnects_total{instance="n1",reason="slow"}', values: '0x20 1x40' }
      - { series: 'membership_client_disconnects_total{instance="n1",reason="closed"}', values: '0+1x60' }
      - { series: 'membership_disk_errors_total{instance="n1"}', values: '0x20 1x40' }
      - { series: 'membership_disk_free_bytes{instance="n1"}', values: '1000000000x60' }
      - { series: 'membership_disk_free_bytes{instance="n2"}', values: '1000000000x20 1000000x40' }
      # web goes from one non-running state to another, and the alert must treat that as one continuous outage. mail is running.
      - { series: 'membership_resource_state{instance="n1",resource="web",state="starting"}', values: '0x4 1x4 0x52' }
      - { series: 'membership_resource_state{instance="n1",resource="web",state="blocked"}', values: '0x8 1x52' }
      - { series: 'membership_resource_state{instance="n1",resource="web",state="running"}', values: '1x4 0x56' }
      - { series: 'membership_resource_state{instance="n1",resource="mail",state="blocked"}', values: '0x60' }
      - { series: 'membership_resource_state{instance="n1",resource="db",state="stopping"}', values: '0x4 1x56' }
      - { series: 'membership_resource_failures{instance="n1",resource="web"}', values: '0x4 2x56' }
      - { series: 'membership_resource_failures{instance="n2",resource="web"}', values: '0x4 2x56' }
      - { series: 'membership_resource_failures{instance="n1",resource="mail"}', values: '0x60' }
      - { series: 'membership_keeper_answering{instance="n1"}', values: '1x4 0x56' }
      - { series: 'membership_keeper_answering{instance="n2"}', values: '1x60' }
      - { series: 'membership_resource_section_differs{instance="n1"}', values: '1x80' }
      - { series: 'membership_resource_section_differs{instance="n2"}', values: '0x80' }
      # Both nodes report that n3 was fenced. The fence devices of n2 do not respond to n1.
      - { series: 'membership_fencing_switched_off{instance="n1",machine="n3"}', values: '0x20 1x40' }
      - { series: 'membership_fencing_switched_off{instance="n2",machine="n3"}', values: '0x20 1x40' }
      - { series: 'membership_fencing_switched_off{instance="n1",machine="n2"}', values: '0x60' }
      - { series: 'membership_problems{instance="n1",about="n2",kind="fence-device",level="warning"}', values: '1x60' }
      # Both nodes report the same problem. A problem that has a dedicated alert must not also fire the generic one.
      - { series: 'membership_problems{instance="n1",about="n3",kind="clock",level="warning"}', values: '_x4 1x56' }
      - { series: 'membership_problems{instance="n2",about="n3",kind="clock",level="warning"}', values: '_x4 1x56' }
      - { series: 'membership_problems{instance="n2",about="n3",kind="node-lost",level="warning"}', values: '1x60' }
      - { series: 'membership_problems{instance="n1",about="web",kind="resource-unknown",level="critical"}', values: '_x4 1x56' }
      - { series: 'membership_problems{instance="n1",about="web",kind="resource-down",level="critical"}', values: '1x60' }
    alert_rule_test:
      - { eval_time: 4m, alertname: MembershipMachineSwitchedOff, exp_alerts: [] }
      - eval_time: 6m
        alertname: MembershipMachineSwitchedOff
        exp_alerts:
          - exp_labels: { severity: warning, machine: n3 }
            exp_annotations:
              summary: "The cluster fenced (powered off) node n3, or tried to"
              description: "Run `mbr fence history` to see which node ran the fencing operation, why, and whether it succeeded. Inspect the fenced node before it rejoins the cluster."
              runbook_url: docs/reference/metrics.md#membershipmachineswitchedoff
      - { eval_time: 9m, alertname: MembershipFencingUnready, exp_alerts: [] }
      - eval_time: 11m
        alertname: MembershipFencingUnready
        exp_alerts:
          - exp_labels: { severity: warning, about: n2 }
            exp_annotations:
              summary: "The fence devices of n2 are not responding"
              description: "If n2 fails, its exclusive resources stay blocked until an operator intervenes. Run `mbr fence list` to see which nodes get no response, then run `mbr fence test n2` on those nodes."
              runbook_url: docs/reference/metrics.md#membershipfencingunready
      - { eval_time: 2m, alertname: MembershipProblemWarning, exp_alerts: [] }
      - eval_time: 4m
        alertname: MembershipProblemWarning
        exp_alerts:
          - exp_labels: { severity: warning, about: n3, kind: clock }
            exp_annotations:
              summary: "Cluster warning clock affects n3"
              description: "Run `mbr status` on any node to see the problem and how to fix it. Run `mbr explain clock` for details."
              runbook_url: docs/reference/metrics.md#membershipproblemwarning
      - eval_time: 4m
        alertname: MembershipProblemCritical
        exp_alerts:
          - exp_labels: { severity: critical, about: web, kind: resource-unknown }
            exp_annotations:
              summary: "Critical cluster problem resource-unknown affects web"
              description: "Run `mbr status` on any node to see the problem and how to fix it. Run `mbr explain resource-unknown` for details."
              runbook_url: docs/reference/metrics.md#membershipproblemcritical
      - { eval_time: 1m, alertname: MembershipResourceNotRunning, exp_alerts: [] }
      - eval_time: 2m30s
        alertname: MembershipResourceNotRunning
        exp_alerts:
          - exp_labels: { severity: critical, resource: web }
            exp_annotations:
              summary: "Resource web should be running but is not"
              description: "Run `mbr why web` to see what blocks the resource on each node and how to unblock it."
              runbook_url: docs/reference/metrics.md#membershipresourcenotrunning
      - { eval_time: 2m, alertname: MembershipResourceStopHangs, exp_alerts: [] }
      - eval_time: 2m30s
        alertname: MembershipResourceStopHangs
        exp_alerts:
          - exp_labels: { severity: critical, resource: db }
            exp_annotations:
              summary: "Resource db is stuck stopping"
              description: "The resource cannot start on another node until it has stopped. Run `mbr why db` to find the node that is stopping it, then check the membership-keeper log on that node."
              runbook_url: docs/reference/metrics.md#membershipresourcestophangs
      - { eval_time: 1m, alertname: MembershipResourceFailed, exp_alerts: [] }
      - eval_time: 2m
        alertname: MembershipResourceFailed
        exp_alerts:
          - exp_labels: { severity: warning, resource: web }
            exp_annotations:
              summary: "Resource web has uncleared failures (fail count 2)"
              description: "Run `mbr resource show web` to see where and why the resource failed. Fix the cause, then run `mbr resource clear web`."
              runbook_url: docs/reference/metrics.md#membershipresourcefailed
      - { eval_time: 1m30s, alertname: MembershipKeeperMissing, exp_alerts: [] }
      - eval_time: 5m
        alertname: MembershipKeeperMissing
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations:
              summary: "membership-keeper is not responding on n1"
              description: "Resources cannot start on this node or move to it. Run `systemctl start membership-keeper` on the node."
              runbook_url: docs/reference/metrics.md#membershipkeepermissing
      - { eval_time: 10m, alertname: MembershipResourcesDiffer, exp_alerts: [] }
      - eval_time: 16m
        alertname: MembershipResourcesDiffer
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations:
              summary: "The resources section in the configuration file of n1 differs from the active configuration"
              description: "A changed resources section takes effect only when all members have it. Run `mbr status`, which names the command that ends the difference."
              runbook_url: docs/reference/metrics.md#membershipresourcesdiffer
      - { eval_time: 1m15s, alertname: MembershipNoQuorum, exp_alerts: [] }
      - eval_time: 5m
        alertname: MembershipNoQuorum
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1 }
            exp_annotations:
              summary: "n1 has no quorum"
              description: "This partition of the cluster must not run resources or grant locks. Run `mbr status` on the node to see which nodes are missing."
              runbook_url: docs/reference/metrics.md#membershipnoquorum
      - eval_time: 5m
        alertname: MembershipNodeMissing
        exp_alerts:
          - exp_labels: { severity: warning, instance: n2, node: n3, state: member }
            exp_annotations:
              summary: "n2 reports that node n3 is missing from the cluster"
              description: "Check the missing node, then check the links to it with `mbr link list` on another node."
              runbook_url: docs/reference/metrics.md#membershipnodemissing
      - eval_time: 5m
        alertname: MembershipLinkDown
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1, link: B, peer: n2 }
            exp_annotations:
              summary: "Link B from n1 to n2 is down"
              description: "The peer is still a cluster member through its other links, but network redundancy is reduced."
              runbook_url: docs/reference/metrics.md#membershiplinkdown
      - eval_time: 5m
        alertname: MembershipWitnessLost
        exp_alerts:
          - exp_labels: { severity: warning, instance: n2 }
            exp_annotations:
              summary: "n2 does not have the witness's votes"
              description: "The next failure may stop the cluster. Run `mbr quorum status` on the node to see the cause, then check the witness host."
              runbook_url: docs/reference/metrics.md#membershipwitnesslost
      - eval_time: 10m
        alertname: MembershipViewChurn
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations:
              summary: "n1 saw 40 membership changes in 10 minutes"
              description: "Check for a flapping link, an overloaded host, or timeouts that are too short for the network."
              runbook_url: docs/reference/metrics.md#membershipviewchurn
      - eval_time: 10m
        alertname: MembershipCertificateEnding
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations:
              summary: "The TLS certificate of n1 expires in 10d 0h 0m 0s"
              description: "Remote clients cannot connect after the certificate expires. Issue a new certificate. No downtime is required."
              runbook_url: docs/reference/metrics.md#membershipcertificateending
      - { eval_time: 4m, alertname: MembershipSlowNode, exp_alerts: [] }
      - eval_time: 10m
        alertname: MembershipSlowNode
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations:
              summary: "The daemon on n1 is stalling or not responding"
              description: "Check for high load, swapping or a paused virtual machine. After a longer stall, the other nodes remove this node from the membership."
              runbook_url: docs/reference/metrics.md#membershipslownode
      - eval_time: 10m
        alertname: MembershipAuthFailures
        exp_alerts:
          - exp_labels: { severity: warning, instance: n1 }
            exp_annotations:
              summary: "n1 is rejecting unauthorized API calls or unauthenticated UDP packets"
              description: "Check for a client without the required role, a node with an outdated key file, or an intrusion attempt."
              runbook_url: docs/reference/metrics.md#membershipauthfailures
          - exp_labels: { severity: warning, instance: n2 }
            exp_annotations:
              summary: "n2 is rejecting unauthorized API calls or unauthenticated UDP packets"
              description: "Check for a client without the required role, a node with an outdated key file, or an intrusion attempt."
              runbook_url: docs/reference/metrics.md#membershipauthfailures
      - eval_time: 5m
        alertname: MembershipKeyOld
        exp_alerts:
          - exp_labels: { severity: info, instance: n1, key_id: "1" }
            exp_annotations:
              summary: "The cluster keys on n1 have not been rotated for a year"
              description: "Rotate the keys. No downtime is required."
              runbook_url: docs/reference/metrics.md#membershipkeyold
      - eval_time: 10m
        alertname: MembershipClientSlow
        exp_alerts:
          - exp_labels: { severity: info, instance: n1, reason: slow }
            exp_annotations:
              summary: "n1 disconnected a slow client that was not reading its messages"
              description: "The daemon log identifies the client (event 6018). A group member must rejoin and can then read the messages that it missed. A group watcher or a reader of the raw ring can resume."
              runbook_url: docs/reference/metrics.md#membershipclientslow
      - eval_time: 10m
        alertname: MembershipDiskErrors
        exp_alerts:
          - exp_labels: { severity: critical, instance: n1 }
            exp_annotations:
              summary: "The state directory of n1 is low on disk space or cannot be written"
              description: "Free disk space or replace the disk. The daemon stops if it cannot write its ring sequence number reservations to disk."
              runbook_url: docs/reference/metrics.md#membershipdiskerrors
          - exp_labels: { severity: critical, instance: n2 }
            exp_annotations:
              summary: "The state directory of n2 is low on disk space or cannot be written"
              description: "Free disk space or replace the disk. The daemon stops if it cannot write its ring sequence number reservations to disk."
              runbook_url: docs/reference/metrics.md#membershipdiskerrors
