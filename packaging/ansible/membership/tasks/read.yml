- name: Read the configuration on one member
  ansible.builtin.command:
    argv: [mbr, config, show, --json]
  delegate_to: "{{ __membership_via }}"
  register: __membership_shown
  changed_when: false
  check_mode: false
