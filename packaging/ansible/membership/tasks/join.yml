- name: Join one host
  vars:
    __membership_script: "{{ lookup('ansible.builtin.file', role_path ~ '/files/invitation.sh') }}"
  block:
    - name: Invite {{ __membership_joining }}
      ansible.builtin.command:
        argv: "{{ ['sh', '-s', 'open'] + __membership_invite_options }}"
        stdin: "{{ __membership_script }}"
      delegate_to: "{{ __membership_via }}"
      register: __membership_invitation
      changed_when: false
      failed_when: false
      no_log: true

    - name: Join {{ __membership_joining }}
      ansible.builtin.command:
        argv: "{{ ['mbr', 'cluster', 'join', '-'] + __membership_join_options + __membership_command_options }}"
        stdin: "{{ __membership_invitation.stdout }}"
      delegate_to: "{{ __membership_joining }}"
      register: __membership_join
      changed_when: __membership_join.rc == 0 and not (__membership_join.stdout | from_json).unchanged
      failed_when: false
      no_log: true

    # no_log would also hide the errors, which never contain the token.
    - name: Check the join
      ansible.builtin.import_tasks: check.yml
      vars:
        __membership_failure: "{{ __membership_joining }} has not joined."
        __membership_commands: ["{{ __membership_invitation }}", "{{ __membership_join }}"]
  always:
    - name: Close the invitation
      ansible.builtin.command:
        argv: [sh, -s, close]
        stdin: "{{ __membership_script }}"
      delegate_to: "{{ __membership_via }}"
      changed_when: false
