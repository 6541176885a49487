# Manages one parameter, and reads it back with the lookup plugin.
- name: A parameter
  hosts: localhost
  gather_facts: false

  tasks:
    - name: The parameter
      community.aws.ssm_parameter:
        name: /ansible/db/password
        description: "{{ purpose }}"
        string_type: SecureString
        value: "{{ purpose }} value"
        tags:
          purpose: "{{ purpose }}"
        state: "{{ state }}"

    - name: Its value, by name, version and path
      ansible.builtin.assert:
        that:
          - lookup('amazon.aws.ssm_parameter', '/ansible/db/password') == purpose + ' value'
          - lookup('amazon.aws.ssm_parameter', '/ansible/db/password:1') == 'first value'
          - >-
            lookup('amazon.aws.ssm_parameter', '/ansible', bypath=true, recursive=true, shortnames=true)
            == {'password': purpose + ' value'}
      when: state == 'present'

    - name: Its absence
      ansible.builtin.assert:
        that: not lookup('amazon.aws.ssm_parameter', '/ansible/db/password', on_missing='skip')
      when: state == 'absent'
