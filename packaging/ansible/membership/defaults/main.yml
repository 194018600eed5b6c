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

# Each host has these variables in the inventory:
#   membership_links           its address:port on each link; required
#   membership_node_name       its name in the cluster; by default its inventory name up to the first dot
#   membership_node_settings   further keys of its entry in nodes, such as fence, watchdog, votes and attributes
