- name: Check the variables
  ansible.builtin.assert:
    quiet: true
    that:
      - membership_cluster is defined
      - ansible_play_batch | difference(__membership_hosts) | length == 0
      - membership_witness not in __membership_hosts
      - nodes | map(attribute='name') | unique | length == nodes | length
      - nodes | rejectattr('links') | list + nodes | selectattr('links', 'string') | list == []
      - nodes | map(attribute='settings') | map('list') | flatten | intersect(['name', 'id', 'links']) | length == 0
      - membership_secrets | reject('match', '[^./][^/]*$') | list == []
      - membership_secrets | intersect([membership_key_file | basename, 'membership.yaml', 'managed', 'installed-version']) | length == 0
    fail_msg: >-
      The role needs membership_cluster, and each host must be in the group {{ membership_group }}, with a unique name and a list
      membership_links. membership_node_settings cannot set name, id or links. membership_secrets takes plain file names, but not those
      of the cluster's own files. membership_witness cannot be a node.
  vars:
    nodes: "{{ __membership_nodes.values() | list }}"

# Also the hosts outside --limit, because any of them may have the cluster.
- name: Inspect every host of the group
  ansible.builtin.command:
    argv: [sh, -s]
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/inspect.sh') }}"
  delegate_to: "{{ item }}"
  loop: "{{ __membership_hosts }}"
  register: __membership_inspection
  ignore_unreachable: true
  ignore_errors: true    # with run_once, an unreachable host would otherwise end the play
  changed_when: false
  check_mode: false

- name: Collect the reports
  ansible.builtin.set_fact:
    __membership_found: "{{ __membership_reports }}"

- name: Refuse hosts that belong elsewhere
  ansible.builtin.assert:
    quiet: true
    that: unmanaged + foreign == []
    fail_msg: >-
      {% if unmanaged %}{{ unmanaged | join(', ') }}: an unmanaged configuration or an old state is in the way. To keep the node, run
      mbr cluster manage on it. Otherwise delete /etc/membership/membership.yaml and /var/lib/membership.{% endif %}
      {% if foreign %}{{ foreign | join(', ') }}: the daemon runs as another node, or in another cluster than
      {{ membership_cluster }}.{% endif %}
  vars:
    unmanaged: "{{ __membership_found | selectattr('selected') | selectattr('setup', 'eq', 'unmanaged') | map(attribute='host') | list }}"
    foreign: >-
      {%- set hosts = [] -%}
      {%- for each in __membership_found if each.status
            and (each.status.cluster != membership_cluster | string or each.status.node.name != each.name) -%}
        {%- set _ = hosts.append(each.host) -%}
      {%- endfor -%}
      {{ hosts }}
