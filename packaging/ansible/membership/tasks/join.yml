- name: Join one host
  vars:
    __membership_node: "{{ __membership_nodes[__membership_joining] }}"
    __membership_script: "{{ lookup('ansible.builtin.file', role_path ~ '/files/invitation.sh') }}"
  block:
    - name: Invite {{ __membership_joining }}
      ansible.builtin.command:
        argv:
          - sh
          - -s
          - open
          - --unless-member    # an interrupted join may have gone far enough
          - --node={{ __membership_node.name }}
          - --votes={{ __membership_node.settings.votes | default(1) }}
        stdin: "{{ __membership_script }}"
      delegate_to: "{{ __membership_via }}"
      register: __membership_invitation
      changed_when: false
      failed_when: false
      no_log: true

    - name: Join {{ __membership_joining }}
      ansible.builtin.command:
        argv: >-
          {{ ['mbr', 'cluster', 'join', '-', '--unless-member-of', membership_cluster | string, '--name', __membership_node.name]
             + __membership_node.links | map('regex_replace', '^', '--address=') | list + __membership_command_options }}
        stdin: "{{ __membership_invitation.stdout }}"
      delegate_to: "{{ __membership_joining }}"
      register: __membership_join
      changed_when: __membership_join.rc == 0 and not (__membership_join.stdout | from_json).unchanged
      failed_when: false
      no_log: true

    # no_log would also hide the errors, which never contain the token.
    - name: Check the join of {{ __membership_joining }}
      ansible.builtin.assert:
        quiet: true
        that: __membership_join.rc == 0
        fail_msg: >-
          {{ __membership_joining }} has not joined. {{ __membership_invitation.stderr | default('') }}
          {{ __membership_join.stderr | default('', true) or __membership_join.msg | default('') }}
  always:
    - name: Close the invitation
      ansible.builtin.command:
        argv: [sh, -s, close]
        stdin: "{{ __membership_script }}"
      delegate_to: "{{ __membership_via }}"
      changed_when: false
