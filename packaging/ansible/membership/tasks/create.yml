# No member answers. That proves nothing unless every host was reached, and none has ever been a member.
# One unfinished host may be an interrupted init, which mbr continues. It refuses the files of an interrupted join.
- name: Refuse to create a second cluster
  ansible.builtin.assert:
    quiet: true
    that:
      - __membership_unknown == []
      - used | length == 0 or (used | length == 1 and used[0].setup == 'unfinished' and used[0].selected)
    fail_msg: >-
      No running member of {{ membership_cluster }} was found, but the cluster may exist.
      {% if __membership_unknown %}Not reached: {{ __membership_unknown | join(', ') }}.{% endif %}
      {% if used %}Already set up: {{ used | map(attribute='host') | join(', ') }}.{% endif %}
      Start a member, or make it reachable.
  vars:
    used: "{{ __membership_found | rejectattr('setup', 'eq', 'none') | list }}"

- name: Create the cluster on its first node
  ansible.builtin.command:
    argv: >-
      {{ ['mbr', 'cluster', 'init', membership_cluster | string, '--unless-member', '--name', founder.name]
         + __membership_nodes[founder.host].links | map('regex_replace', '^', '--address=') | list + __membership_command_options }}
  delegate_to: "{{ founder.host }}"
  register: __membership_creation
  changed_when: __membership_creation.rc == 0 and not (__membership_creation.stdout | from_json).unchanged
  failed_when: false
  when: not ansible_check_mode
  vars:
    founder: "{{ (__membership_found | selectattr('setup', 'eq', 'unfinished') | list + __membership_found) | first }}"

- name: Check the creation
  ansible.builtin.import_tasks: check.yml
  when: not ansible_check_mode
  vars:
    __membership_failure: "{{ membership_cluster }} was not created."
    __membership_commands: ["{{ __membership_creation }}"]

- name: Report the new cluster
  ansible.builtin.debug:
    msg: "Would create {{ membership_cluster }} on {{ __membership_found | selectattr('selected') | map(attribute='host') | join(', ') }}."
  changed_when: true
  when: ansible_check_mode

- name: Check the configuration of the new cluster
  ansible.builtin.include_tasks: apply.yml
  when: ansible_check_mode and __membership_found[0].installed
  vars:
    __membership_via: "{{ __membership_found[0].host }}"

- name: Inspect the new cluster
  ansible.builtin.include_tasks: inspect.yml
  when: not ansible_check_mode

- name: Require the first node to run
  ansible.builtin.assert:
    quiet: true
    that: __membership_running | length > 0
    fail_msg: The daemon of the first node does not answer. See journalctl -u membershipd there.
  when: not ansible_check_mode
