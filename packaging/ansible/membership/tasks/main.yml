# A cluster is one thing, so each task runs once and is delegated to the host that it concerns.
- name: Build and configure the cluster
  run_once: true
  block:
    - name: Inspect the hosts
      ansible.builtin.import_tasks: inspect.yml

    - name: Install the package
      ansible.builtin.include_tasks: install.yml
      loop: "{{ __membership_found | selectattr('selected') | rejectattr('installed') | map(attribute='host') | list }}"
      loop_control:
        loop_var: __membership_installing
      when: membership_package != ''

    - name: Create the cluster
      ansible.builtin.include_tasks: create.yml
      when: __membership_running | length == 0

    - name: Add the nodes and apply the configuration
      ansible.builtin.include_tasks: converge.yml
      when: __membership_running | length > 0

    # Whether the votes can tie is known only when all nodes have joined.
    - name: Add the witness
      ansible.builtin.include_tasks: witness.yml
      when:
        - membership_witness != ''
        - __membership_unknown == []
        - __membership_found | rejectattr('selected') | rejectattr('setup', 'eq', 'complete') | list == []

    - name: Require every host of the play to have answered
      ansible.builtin.assert:
        quiet: true
        that: __membership_unknown | intersect(ansible_play_batch) | length == 0
        fail_msg: "Not reached: {{ __membership_unknown | join(', ') }}. The other hosts are up to date."
