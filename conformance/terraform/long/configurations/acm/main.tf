# ACM serves only ACME endpoints, for which the provider has no resources.

variable "revision" {
  type = number
}

output "imports" {
  value = {}
}
