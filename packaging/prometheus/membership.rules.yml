# Prometheus alert rules for Membership. The runbook for each alert is in docs/reference/metrics.md.
groups:
  - name: membership
    rules:
      - alert: MembershipNoQuorum
        expr: membership_quorate == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no quorum"
          description: "This partition of the cluster must not run resources or grant locks. Run `mbr status` on the node to see which nodes are missing."
          runbook_url: docs/reference/metrics.md#membershipnoquorum
      - alert: MembershipNodeMissing
        # Evaluated per quorate node, not aggregated: an isolated node is a member of its own view, and another cluster may have a node
        # with the same name.
        expr: membership_node_state{state="member"} == 0 and on (instance) membership_quorate == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports that node {{ $labels.node }} is missing from the cluster"
          description: "Check the missing node, then check the links to it with `mbr link list` on another node."
          runbook_url: docs/reference/metrics.md#membershipnodemissing
      - alert: MembershipWitnessLost
        expr: membership_witness_granted == 0 and on (instance) membership_quorate == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not have the witness's votes"
          description: "The next failure may stop the cluster. Run `mbr quorum status` on the node to see the cause, then check the witness host."
          runbook_url: docs/reference/metrics.md#membershipwitnesslost
      - alert: MembershipViewChurn
        expr: sum by (instance) (increase(membership_view_changes_total[10m])) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value | humanize }} membership changes in 10 minutes"
          description: "Check for a flapping link, an overloaded host, or timeouts that are too short for the network."
          runbook_url: docs/reference/metrics.md#membershipviewchurn
      - alert: MembershipLinkDown
        expr: membership_link_up == 0 and on (instance, peer) label_replace(membership_node_state{state="member"} == 1, "peer", "$1", "node", "(.*)")
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.peer }} is down"
          description: "The peer is still a cluster member through its other links, but network redundancy is reduced."
          runbook_url: docs/reference/metrics.md#membershiplinkdown
      - alert: MembershipSlowNode
        expr: membership_health_score >= 3 or membership_ring_answering == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The daemon on {{ $labels.instance }} is stalling or not responding"
          description: "Check for high load, swapping or a paused virtual machine. After a longer stall, the other nodes remove this node from the membership."
          runbook_url: docs/reference/metrics.md#membershipslownode
      - alert: MembershipAuthFailures
        # A series first appears with its first denied calls, which increase() does not count. The second term covers new series.
        expr: sum by (instance) (increase(membership_auth_denied_total[10m])) > 5 or sum by (instance) (membership_auth_denied_total unless membership_auth_denied_total offset 10m) > 5 or sum by (instance) (increase(membership_packet_dropped_total{reason=~"bad_tag|unknown_key"}[10m])) > 100
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is rejecting unauthorized API calls or unauthenticated UDP packets"
          description: "Check for a client without the required role, a node with an outdated key file, or an intrusion attempt."
          runbook_url: docs/reference/metrics.md#membershipauthfailures
      - alert: MembershipKeyOld
        expr: max by (instance, key_id) (membership_key_age_seconds{state="active"}) > 365 * 86400
        labels: { severity: info }
        annotations:
          summary: "The cluster keys on {{ $labels.instance }} have not been rotated for a year"
          description: "Rotate the keys. No downtime is required."
          runbook_url: docs/reference/metrics.md#membershipkeyold
      - alert: MembershipCertificateEnding
        expr: membership_certificate_left_seconds < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Remote clients cannot connect after the certificate expires. Issue a new certificate. No downtime is required."
          runbook_url: docs/reference/metrics.md#membershipcertificateending
      - alert: MembershipClientSlow
        expr: increase(membership_client_disconnects_total{reason="slow"}[10m]) > 0
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} disconnected a slow client that was not reading its messages"
          description: "The daemon log identifies the client (event 6018). A group member must rejoin and can then read the messages that it missed. A group watcher or a reader of the raw ring can resume."
          runbook_url: docs/reference/metrics.md#membershipclientslow
      - alert: MembershipMixedVersions
        expr: count by (instance) (count by (instance, version) (membership_node_version)) > 1
        for: 24h
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} has seen nodes with different software versions for 24 hours"
          description: "Finish the rolling upgrade or roll it back."
          runbook_url: docs/reference/metrics.md#membershipmixedversions
      - alert: MembershipDiskErrors
        # A daemon that cannot write to disk exits within seconds, usually before the next scrape. The free space check warns before that.
        expr: membership_disk_free_bytes < 16 * 1024 * 1024 or increase(membership_disk_errors_total[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "The state directory of {{ $labels.instance }} is low on disk space or cannot be written"
          description: "Free disk space or replace the disk. The daemon stops if it cannot write its ring sequence number reservations to disk."
          runbook_url: docs/reference/metrics.md#membershipdiskerrors
      - alert: MembershipResourceNotRunning
        expr: max by (resource) (membership_resource_state{state=~"starting|failed|blocked"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Resource {{ $labels.resource }} should be running but is not"
          description: "Run `mbr why {{ $labels.resource }}` to see what blocks the resource on each node and how to unblock it."
          runbook_url: docs/reference/metrics.md#membershipresourcenotrunning
      - alert: MembershipResourceStopHangs
        expr: max by (resource) (membership_resource_state{state="stopping"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Resource {{ $labels.resource }} is stuck stopping"
          description: "The resource cannot start on another node until it has stopped. Run `mbr why {{ $labels.resource }}` to find the node that is stopping it, then check the membership-keeper log on that node."
          runbook_url: docs/reference/metrics.md#membershipresourcestophangs
      - alert: MembershipResourceFailed
        expr: max by (resource) (membership_resource_failures) > 0
        labels: { severity: warning }
        annotations:
          summary: "Resource {{ $labels.resource }} has uncleared failures (fail count {{ $value }})"
          description: "Run `mbr resource show {{ $labels.resource }}` to see where and why the resource failed. Fix the cause, then run `mbr resource clear {{ $labels.resource }}`."
          runbook_url: docs/reference/metrics.md#membershipresourcefailed
      - alert: MembershipKeeperMissing
        expr: membership_keeper_answering == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "membership-keeper is not responding on {{ $labels.instance }}"
          description: "Resources cannot start on this node or move to it. Run `systemctl start membership-keeper` on the node."
          runbook_url: docs/reference/metrics.md#membershipkeepermissing
      - alert: MembershipResourcesDiffer
        expr: membership_resource_section_differs == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The resources section in the configuration file of {{ $labels.instance }} differs from the active configuration"
          description: "A changed resources section takes effect only when all members have it. Run `mbr status`, which names the command that ends the difference."
          runbook_url: docs/reference/metrics.md#membershipresourcesdiffer
      - alert: MembershipMachineSwitchedOff
        expr: max by (machine) (membership_fencing_switched_off) > 0
        labels: { severity: warning }
        annotations:
          summary: "The cluster fenced (powered off) node {{ $labels.machine }}, or tried to"
          description: "Run `mbr fence history` to see which node ran the fencing operation, why, and whether it succeeded. Inspect the fenced node before it rejoins the cluster."
          runbook_url: docs/reference/metrics.md#membershipmachineswitchedoff
      - alert: MembershipFencingUnready
        # Uses the problem list, which combines the reports of all nodes and accounts for nodes that are down together with their fence
        # devices.
        expr: max by (about) (membership_problems{kind="fence-device"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The fence devices of {{ $labels.about }} are not responding"
          description: "If {{ $labels.about }} fails, its exclusive resources stay blocked until an operator intervenes. Run `mbr fence list` to see which nodes get no response, then run `mbr fence test {{ $labels.about }}` on those nodes."
          runbook_url: docs/reference/metrics.md#membershipfencingunready
      - alert: MembershipProblemCritical
        # Covers the problems that have no dedicated alert above. Every node exports the same list, so the nodes are aggregated into one
        # alert.
        expr: max by (about, kind) (membership_problems{level="critical",kind!~"no-quorum|ring-stalled|resource-down|resource-moving"}) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Critical cluster problem {{ $labels.kind }} affects {{ $labels.about }}"
          description: "Run `mbr status` on any node to see the problem and how to fix it. Run `mbr explain {{ $labels.kind }}` for details."
          runbook_url: docs/reference/metrics.md#membershipproblemcritical
      - alert: MembershipProblemWarning
        expr: max by (about, kind) (membership_problems{level="warning",kind!~"node-lost|partition|link-down|witness|disk-.*|keeper-missing|certificate|ring-forming|fence-device|resource-moving|resource-failures"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Cluster warning {{ $labels.kind }} affects {{ $labels.about }}"
          description: "Run `mbr status` on any node to see the problem and how to fix it. Run `mbr explain {{ $labels.kind }}` for details."
          runbook_url: docs/reference/metrics.md#membershipproblemwarning
