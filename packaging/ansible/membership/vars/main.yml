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

# The settings of the installed file, from tasks/read.yml.
__membership_installed: "{{ (__membership_shown.stdout | from_json).effective }}"

# The cluster cannot check a configuration whose nodes it does not have yet. With --check, mbr then checks the file alone.
__membership_is_offline: "{{ ansible_check_mode and (__membership_running | length == 0 or __membership_missing | length > 0) }}"

# The name and id of each node. The ids for a check of the file alone are arbitrary.
__membership_ids: >-
  {%- set nodes = [] if __membership_is_offline | bool else (__membership_members.stdout | from_json).nodes -%}
  {%- for node in __membership_nodes.values() if __membership_is_offline | bool -%}
    {%- set _ = nodes.append({'name': node.name, 'id': loop.index}) -%}
  {%- endfor -%}
  {{ nodes | sort(attribute='id') }}

__membership_settings: "{{ lookup('ansible.builtin.template', membership_configuration) | default('', true) }}"

# The number of lines by which the generated file is longer than the operator's template.
__membership_line_offset: >-
  {{ lookup('ansible.builtin.template', role_path ~ '/templates/cluster.yaml.j2').rstrip().splitlines() | length
     - __membership_settings.rstrip().splitlines() | length }}

# The errors of __membership_commands, one a line. A place in the generated file is replaced by that in the template.
__membership_errors: >-
  {%- set texts, lines = [], [] -%}
  {%- for command in __membership_commands -%}
    {%- for text in command.stderr_lines | default([], true) or [command.msg | default('')] -%}
      {%- if text is match('[{]"error":') -%}
        {%- set error = (text | from_json).error -%}
        {%- set message = error.message | regex_replace(' (?=[^ ]+[.]yaml:[0-9]+:[0-9]+: )', '<next>') -%}
        {%- set _ = texts.extend((error.code ~ ': ' ~ message).split('<next>')) -%}
        {%- set _ = texts.append('fix: ' ~ error.fix | replace('leave out --refuse-weaker', 'set membership_allow_weaker')) -%}
      {%- elif text is not match('[{]|$') -%}
        {%- set _ = texts.append(text) -%}
      {%- endif -%}
    {%- endfor -%}
  {%- endfor -%}
  {%- for text in texts -%}
    {%- set place = text | regex_findall('^[^ ]+/membership[.]yaml:([0-9]+)(:[0-9]+): (.*)') if __membership_file is defined else [] -%}
    {%- set line = place[0][0] | int - __membership_line_offset | int if place else 0 -%}
    {%- set _ = lines.append(text if not place
          else membership_configuration ~ ':' ~ line ~ place[0][1] ~ ': ' ~ place[0][2] if line > 0 else 'inventory: ' ~ place[0][2]) -%}
  {%- endfor -%}
  {{ lines }}
