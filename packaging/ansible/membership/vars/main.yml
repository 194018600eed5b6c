# Values that the tasks derive from the inventory and from the inspection. Ansible evaluates each one only where it is used.
__membership_hosts: "{{ groups[membership_group] | default([]) }}"

# The name, links and settings of each host.
__membership_nodes: >-
  {%- set nodes = {} -%}
  {%- for host in __membership_hosts -%}
    {%- set _ = nodes.update({host: {
          'name': hostvars[host].membership_node_name | default(hostvars[host].inventory_hostname_short) | string,
          'links': hostvars[host].membership_links | default([]),
          'settings': hostvars[host].membership_node_settings | default({})}}) -%}
  {%- endfor -%}
  {{ nodes }}

# The report of files/inspect.sh for each host that has answered. Those within --limit come first.
__membership_reports: >-
  {%- set reports = [] -%}
  {%- for result in __membership_inspection.results if result.rc | default(1) == 0 -%}
    {%- set _ = reports.append(result.stdout | from_json | combine({
          'host': result.item, 'name': __membership_nodes[result.item].name, 'selected': result.item in ansible_play_batch})) -%}
  {%- endfor -%}
  {{ reports | selectattr('selected') | list + reports | rejectattr('selected') | list }}

__membership_unknown: "{{ __membership_hosts | reject('in', __membership_found | map(attribute='host') | list) | list }}"

# A pair has no quorum while one node is being reinstalled, and the other must still invite it.
__membership_running: "{{ __membership_found | selectattr('setup', 'eq', 'complete') | selectattr('status') | list }}"
__membership_member: "{{ (__membership_running | selectattr('status.quorum.quorate') | list + __membership_running) | first }}"

__membership_command_options: [--json, --timeout, 30s]
