# The draft and its secrets stay in a private directory. Only the cluster writes to /etc/membership, after the commit.
- name: Apply the configuration on one member
  delegate_to: "{{ __membership_via }}"
  check_mode: false
  vars:
    __membership_file: "{{ __membership_draft.path }}/membership.yaml"
  block:
    # The cluster assigns the ids, so the order of the inventory means nothing.
    - name: Read the ids of the nodes
      ansible.builtin.command:
        argv: "{{ ['mbr', 'node', 'list'] + __membership_command_options }}"
      register: __membership_members
      changed_when: false
      when: not __membership_is_offline | bool

    - name: Create a private directory
      ansible.builtin.tempfile:
        state: directory
        path: /run
        prefix: membership.
      register: __membership_draft
      changed_when: false

    - name: Write the proposed configuration
      ansible.builtin.template:
        src: cluster.yaml.j2
        dest: "{{ __membership_file }}"
        mode: "0600"
      changed_when: false
      diff: false

    - name: Write the proposed secret files
      ansible.builtin.copy:
        content: "{{ membership_secrets[item] }}"
        dest: "{{ __membership_draft.path }}/{{ item }}"
        mode: "0600"
      loop: "{{ membership_secrets | list }}"
      changed_when: false
      no_log: true
      diff: false

    - name: Apply the configuration
      ansible.builtin.command:
        argv: >-
          {{ ['mbr', 'config', 'check', __membership_file] if __membership_is_offline | bool
             else ['mbr', 'config', 'apply', __membership_file, '--yes', '--keep-witness', '--wait', membership_wait | string]
                  + ([] if membership_allow_weaker | bool else ['--refuse-weaker'])
                  + (['--dry-run'] if ansible_check_mode else []) + __membership_command_options }}
      register: membership_result
      changed_when: membership_result.stdout is match('[{]') and not (membership_result.stdout | from_json).unchanged
      failed_when: false

    # mbr has replaced the passwords in these lines.
    - name: Show the change
      ansible.builtin.debug:
        msg:
          removed: "{{ change.lines | selectattr('old', 'defined') | map(attribute='old') | list }}"
          added: "{{ change.lines | selectattr('new', 'defined') | map(attribute='new') | list }}"
          effects: "{{ change | dict2items | selectattr('value') | selectattr('key', 'in', effects) | items2dict }}"
      vars:
        change: "{{ membership_result.stdout | from_json }}"
        effects: [changed_secrets, moves, absent_nodes, restart_settings, weakenings, warnings]
      when: membership_result is changed

    - name: Say that the change is unknown
      ansible.builtin.debug:
        msg: >-
          The configuration was not compared with the cluster's, because a node has yet to join. The real run may also
          change resources, links and secrets. To see that, run --check without the new nodes in the inventory.
      changed_when: true
      when: __membership_is_offline | bool and __membership_running | length > 0

    - name: Check the result
      ansible.builtin.import_tasks: check.yml
      vars:
        __membership_failure: "The configuration has failed on {{ __membership_via }}."
        __membership_commands: ["{{ membership_result }}"]
  always:
    - name: Delete the private directory
      ansible.builtin.file:
        path: "{{ __membership_draft.path }}"
        state: absent
      changed_when: false
      when: __membership_draft.path is defined
