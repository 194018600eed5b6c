# Fails if the last of the results in __membership_commands is a failure, and prints __membership_failure and their errors.
# Of the modules that can fail, debug prints each item of a list on its own line.
- name: Report the error
  ansible.builtin.debug:
    msg: "{{ [__membership_failure] + __membership_errors }}"
  failed_when: true
  when: __membership_commands[-1].rc | default(1) != 0
