# Manages one secret, and reads it back with the lookup plugin.
- name: A secret
  hosts: localhost
  gather_facts: false

  tasks:
    - name: The secret
      community.aws.secretsmanager_secret:
        name: ansible/password
        description: "{{ purpose }}"
        secret: "{{ purpose }} value"
        tags:
          purpose: "{{ purpose }}"
        recovery_window: 7
        state: "{{ state }}"

    - name: Its value
      ansible.builtin.assert:
        that: lookup('amazon.aws.secretsmanager_secret', 'ansible/password') == purpose + ' value'
      when: state == 'present'
