# ansible-playbook -i INVENTORY playbook.yml [-e program=/path/to/hcddl]
- name: Start an hcddl run
  hosts: @HOSTS@
  gather_facts: false
  become: false
  # No node starts unless every host has its files.
  strategy: linear
  any_errors_fatal: true
  vars:
    hcddl_run: @RUN@
    hcddl_hosts: @HOSTS@
    hcddl_programs: @PROGRAMS@
    hcddl_folder: "~/@SITE@/{{ inventory_hostname }}/runs/{{ hcddl_run }}"
    hcddl_command: "{{ hcddl_program | default('./hcddl') | quote }}"
  tasks:
    - name: Require all hosts of the run
      ansible.builtin.assert:
        that: hcddl_hosts is subset(ansible_play_hosts)
        fail_msg: "missing hosts: {{ hcddl_hosts | difference(ansible_play_hosts) | join(', ') }}"
        quiet: true
      run_once: true

    - name: Find the architecture
      ansible.builtin.command: uname -m
      register: hcddl_machine
      changed_when: false
      when: program is undefined and hcddl_program is undefined

    - name: Require a program for it
      ansible.builtin.assert:
        that: hcddl_machine.stdout in hcddl_programs
        fail_msg: "no program for {{ hcddl_machine.stdout }}; pass -e program=PATH, or run `hcddl deploy build` and render again"
        quiet: true
      when: hcddl_machine is not skipped

    - name: Create the run's folder
      ansible.builtin.shell: |
        umask 077 && mkdir -p {{ hcddl_folder }} && cd {{ hcddl_folder }} || exit 1
        if grep -qs '"ended":"finished"' agent.json; then
          echo "this run is over; fetch its results, and render again for a new run" >&2
          exit 1
        fi
        [ -d nodes ] || echo new
      register: hcddl_state
      changed_when: hcddl_state.stdout == "new"

    - name: Copy the bundle
      ansible.builtin.copy:
        src: "bundles/{{ inventory_hostname }}/"
        dest: "{{ hcddl_folder }}/"
        mode: "0600"
        directory_mode: "0700"
      when: hcddl_state is changed

    - name: Copy the program
      ansible.builtin.copy:
        src: "{{ program if program is defined else hcddl_programs[hcddl_machine.stdout] }}"
        dest: "{{ hcddl_folder }}/hcddl"
        mode: "0700"
      when: hcddl_state is changed and hcddl_program is undefined

    - name: Check that the program runs
      ansible.builtin.shell: "cd {{ hcddl_folder }} && {{ hcddl_command }} --version"
      changed_when: false

    - name: Start the nodes under a supervisor
      ansible.builtin.shell: "cd {{ hcddl_folder }} && {{ hcddl_command }} agent ."
      register: hcddl_start
      changed_when: hcddl_start.stdout == "started"
      failed_when: hcddl_start.stdout not in ["started", "held " ~ hcddl_run]
