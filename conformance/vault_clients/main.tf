terraform {
  required_providers {
    vault = { source = "registry.terraform.io/hashicorp/vault" }
  }
}

variable "password" {}

provider "vault" {
  skip_child_token = true
}

resource "vault_kv_secret_v2" "db" {
  mount               = "secret"
  name                = "tofu/db"
  data_json           = jsonencode({ password = var.password })
  delete_all_versions = true
  custom_metadata {
    max_versions = 5
    data         = { owner = "shop, ${var.password}" }
  }
}

resource "vault_generic_secret" "api" {
  path      = "secret/tofu/api"
  data_json = jsonencode({ key = var.password })
}

resource "vault_transit_secret_backend_key" "keys" {
  for_each         = toset(["aes256-gcm96", "ecdsa-p256"])
  backend          = "transit"
  name             = "tofu-${each.key}"
  type             = each.key
  deletion_allowed = true
}

data "vault_transit_encrypt" "card" {
  backend   = "transit"
  key       = vault_transit_secret_backend_key.keys["aes256-gcm96"].name
  plaintext = var.password
}

data "vault_transit_decrypt" "card" {
  backend    = "transit"
  key        = data.vault_transit_encrypt.card.key
  ciphertext = data.vault_transit_encrypt.card.ciphertext
}

output "decrypted" {
  value     = data.vault_transit_decrypt.card.plaintext
  sensitive = true
}
