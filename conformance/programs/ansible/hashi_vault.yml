# Uses KV, transit and a login through the collection community.hashi_vault.
- hosts: all
  gather_facts: false
  tasks:
    - community.hashi_vault.vault_kv2_write:
        path: ansible/db
        data: {password: hunter2}
        read_before_write: true
    - community.hashi_vault.vault_kv2_get:
        path: ansible/db
      register: read
    - community.hashi_vault.vault_list:
        path: secret/metadata/ansible
      register: listed
    - community.hashi_vault.vault_write:
        path: transit/encrypt/ansible
        data: {plaintext: "{{ 'card' | b64encode }}"}
      register: encrypted
      changed_when: false
    - community.hashi_vault.vault_write:
        path: transit/decrypt/ansible
        data: {ciphertext: "{{ encrypted.data.data.ciphertext }}"}
      register: decrypted
      changed_when: false
    - ansible.builtin.assert:
        that:
          - read.secret.password == "hunter2"
          - listed.data.data["keys"] == ["db"]
          - decrypted.data.data.plaintext | b64decode == "card"
          - >-
            lookup("community.hashi_vault.hashi_vault", "secret/data/ansible/db:password", auth_method="approle",
            role_id="ansible", secret_id=lookup("env", "VAULT_TOKEN")) == "hunter2"
    - community.hashi_vault.vault_kv2_delete:
        path: ansible/db
      when: remove
