- name: Choose the member that makes the changes
  ansible.builtin.set_fact:
    __membership_via: "{{ __membership_member.host }}"
    __membership_names: "{{ __membership_member.status.nodes | map(attribute='name') | list }}"
    __membership_missing: "{{ __membership_found | selectattr('selected') | selectattr('setup', 'in', ['none', 'unfinished']) | list }}"

- name: Compare the cluster with the inventory
  ansible.builtin.assert:
    quiet: true
    that: unlisted + removed == []
    fail_msg: >-
      {% if unlisted %}{{ unlisted | join(', ') }}: in the cluster, but not in the group {{ membership_group }}. The role removes no node.
      Run mbr cluster leave on it, or mbr node remove on a member.{% endif %}
      {% if removed %}{{ removed | join(', ') }}: set up as a node, but unknown to the cluster on {{ __membership_via }}. To join it
      again, run mbr cluster leave --force on it.{% endif %}
  vars:
    unlisted: "{{ __membership_names | difference(__membership_nodes.values() | map(attribute='name')) }}"
    removed: >-
      {{ __membership_found | selectattr('setup', 'eq', 'complete') | rejectattr('name', 'in', __membership_names)
         | map(attribute='host') | list }}

- name: Read the installed configuration
  ansible.builtin.include_tasks: read.yml
  when: not ansible_check_mode and __membership_missing | length > 0

# Reinstalled nodes come first, because a new node can join only while all others are present.
# A node joins with the links that the cluster has. A further link comes with the configuration.
- name: Join the missing nodes
  ansible.builtin.include_tasks: join.yml
  loop: >-
    {{ __membership_missing | selectattr('name', 'in', __membership_names) | map(attribute='host') | list
       + __membership_missing | rejectattr('name', 'in', __membership_names) | map(attribute='host') | list }}
  loop_control:
    loop_var: __membership_joining
  when: not ansible_check_mode
  vars:
    __membership_node: "{{ __membership_nodes[__membership_joining] }}"
    __membership_invite_options:
      - --unless-member    # an interrupted join may have gone far enough
      - --node={{ __membership_node.name }}
      - --votes={{ __membership_node.settings.votes | default(1) }}
    __membership_join_options: >-
      {{ ['--unless-member-of', membership_cluster | string, '--name', __membership_node.name]
         + __membership_node.links[:__membership_installed.nodes[0].links | length] | map('regex_replace', '^', '--address=') | list }}

- name: Report the missing nodes
  ansible.builtin.debug:
    msg: "Would join {{ __membership_missing | map(attribute='host') | join(', ') }}."
  changed_when: true
  when: ansible_check_mode and __membership_missing | length > 0

- name: Apply the configuration
  ansible.builtin.include_tasks: apply.yml
