- name: Apply the configuration on one member
  delegate_to: "{{ __membership_via }}"
  check_mode: false
  block:
    # The cluster assigns the ids, so the order of the inventory means nothing.
    - name: Read the ids of the nodes
      ansible.builtin.command:
        argv: "{{ ['mbr', 'node', 'list'] + __membership_command_options }}"
      register: __membership_members
      changed_when: false

    - name: Create a private directory
      ansible.builtin.tempfile:
        state: directory
        prefix: membership.
      register: __membership_draft
      changed_when: false

    - name: Write the proposed configuration
      ansible.builtin.template:
        src: cluster.yaml.j2
        dest: "{{ __membership_draft.path }}/membership.yaml"
        mode: "0600"
      changed_when: false
      diff: false

    - name: Apply the configuration
      ansible.builtin.command:
        argv: >-
          {{ ['mbr', 'config', 'apply', __membership_draft.path ~ '/membership.yaml', '--yes', '--wait', membership_wait | string]
             + (['--dry-run'] if ansible_check_mode else []) + __membership_command_options }}
      register: membership_result
      changed_when: membership_result.stdout != '' and not (membership_result.stdout | from_json).unchanged

    # mbr has replaced the passwords in these lines.
    - name: Show the change
      ansible.builtin.debug:
        msg:
          removed: "{{ change.lines | selectattr('old', 'defined') | map(attribute='old') | list }}"
          added: "{{ change.lines | selectattr('new', 'defined') | map(attribute='new') | list }}"
          effects: "{{ change | dict2items | selectattr('value') | selectattr('key', 'in', effects) | items2dict }}"
      vars:
        change: "{{ membership_result.stdout | from_json }}"
        effects: [changed_secrets, moves, absent_nodes, restart_settings, warnings]
      when: membership_result is changed
  always:
    - name: Delete the private directory
      ansible.builtin.file:
        path: "{{ __membership_draft.path }}"
        state: absent
      changed_when: false
      when: __membership_draft.path is defined
