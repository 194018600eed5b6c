# The role never upgrades a package, because a cluster is upgraded one node at a time.
- name: Report the missing package
  ansible.builtin.debug:
    msg: "Would install {{ membership_package }} on {{ __membership_installing }}."
  changed_when: true
  when: ansible_check_mode

- name: Install the package on one host
  delegate_to: "{{ __membership_installing }}"
  when: not ansible_check_mode
  vars:
    __membership_is_file: "{{ membership_package is match('.*[.](deb|rpm)$') }}"
    __membership_copy: "{{ __membership_download.path }}/{{ membership_package | basename }}"
  block:
    - name: Create a directory for the package
      ansible.builtin.tempfile:
        state: directory
        prefix: membership.
      register: __membership_download
      changed_when: false

    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ membership_package }}"
        dest: "{{ __membership_copy }}"
        mode: "0644"
      changed_when: false
      diff: false
      when: __membership_is_file | bool

    - name: Install the package on {{ __membership_installing }}
      ansible.builtin.command:
        argv: [sh, -s, "{{ __membership_copy if __membership_is_file | bool else membership_package }}"]
        stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/install.sh') }}"
      register: __membership_installation
      changed_when: __membership_installation.rc == 0
      failed_when: false

    - name: Check the installation
      ansible.builtin.import_tasks: check.yml
      vars:
        __membership_failure: "{{ membership_package }} was not installed on {{ __membership_installing }}."
        __membership_commands: ["{{ __membership_installation }}"]
  always:
    - name: Delete the directory for the package
      ansible.builtin.file:
        path: "{{ __membership_download.path }}"
        state: absent
      changed_when: false
      when: __membership_download.path is defined
