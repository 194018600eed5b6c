# A cluster is one thing, so each task runs once and is delegated to the host that it concerns.
- name: Build and configure the cluster
  run_once: true
  block:
    - name: Inspect the hosts
      ansible.builtin.import_tasks: inspect.yml

    - name: Create the cluster
      ansible.builtin.include_tasks: create.yml
      when: __membership_running | length == 0

    - name: Add the nodes and apply the configuration
      ansible.builtin.include_tasks: converge.yml
      when: __membership_running | length > 0

    - name: Require every host of the play to have answered
      ansible.builtin.assert:
        quiet: true
        that: __membership_unknown | intersect(ansible_play_batch) | length == 0
        fail_msg: "Not reached: {{ __membership_unknown | join(', ') }}. The other hosts are up to date."
