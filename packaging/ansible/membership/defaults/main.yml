# The manual explains the role in docs/recipes/ansible.md. These variables describe the cluster, and must be the same on all its hosts.
# membership_cluster, the cluster's name, has no default.

# The inventory group that has all nodes of the cluster, and no other hosts.
membership_group: membership

# A template with the configuration, but without cluster, key_file and nodes.
membership_configuration: membership.yaml

# The content of each secret file that the configuration names, by file name.
membership_secrets: {}

# The name that mbr cluster init chooses. Set it only for a cluster that was created in another way.
membership_key_file: "{{ membership_cluster }}.key"

# How long to wait for a new configuration to take effect.
membership_wait: 2m

# The package for a host that has no mbr: its name in the host's repositories, or a .deb or .rpm file on the control host.
membership_package: ""

# The inventory host that is to be the witness. It must not be in the group. A witness that the cluster has is kept in any case.
membership_witness: ""

# The address under which the nodes reach the witness; by default the one from which it connects to them.
membership_witness_address: ""

# Apply a configuration even if quorum would survive fewer failures, or a node could no longer be fenced.
membership_allow_weaker: false

# Each host has these variables in the inventory:
#   membership_links           its address:port on each link; required
#   membership_node_name       its name in the cluster; by default its inventory name up to the first dot
#   membership_node_settings   further keys of its entry in nodes, such as fence, watchdog, votes and attributes
