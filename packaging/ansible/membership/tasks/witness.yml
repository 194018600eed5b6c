- name: Inspect the host of the witness
  ansible.builtin.command:
    argv: [sh, -s, witness]
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/inspect.sh') }}"
  delegate_to: "{{ membership_witness }}"
  register: __membership_witness_inspection
  changed_when: false
  check_mode: false

- name: Read the installed configuration
  ansible.builtin.include_tasks: read.yml
  when: __membership_running | length > 0

- name: Decide whether the witness must join
  ansible.builtin.set_fact:
    __membership_lacks_witness: >-
      {{ __membership_running | length == 0 or (__membership_witness_inspection.stdout | from_json).setup != 'complete'
         or __membership_installed['quorum.witness.address'] | default('none') == 'none' }}

- name: Install the package for the witness
  ansible.builtin.include_tasks: install.yml
  when: membership_package != '' and not (__membership_witness_inspection.stdout | from_json).installed
  vars:
    __membership_installing: "{{ membership_witness }}"

- name: Report the missing witness
  ansible.builtin.debug:
    msg: "Would add {{ membership_witness }} as the witness."
  changed_when: true
  when: ansible_check_mode and __membership_lacks_witness | bool

- name: Admit the witness
  when: not ansible_check_mode and __membership_lacks_witness | bool
  block:
    - name: Join the witness
      ansible.builtin.include_tasks: join.yml
      vars:
        __membership_joining: "{{ membership_witness }}"
        __membership_invite_options: [--witness]
        __membership_join_options: "{{ ['--address=' ~ membership_witness_address] if membership_witness_address else [] }}"

    # The join has written the witness in its own layout, which the next run would otherwise change.
    - name: Apply the configuration with the witness
      ansible.builtin.include_tasks: apply.yml
