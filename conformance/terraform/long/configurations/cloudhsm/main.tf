variable "revision" {
  type = number
}

resource "aws_cloudhsm_v2_cluster" "main" {
  hsm_type   = "hsm2m.medium"
  mode       = "NON_FIPS"
  subnet_ids = ["subnet-0000000a", "subnet-0000000b"]
  # The change removes one tag, modifies one and adds one.
  tags = { revision = var.revision, "only-${var.revision}" = "" }
}

# The provider replaces a cluster that reports another type than the configured one.
resource "aws_cloudhsm_v2_cluster" "legacy" {
  hsm_type   = "hsm1.medium"
  subnet_ids = ["subnet-0000000c"]
}

resource "aws_cloudhsm_v2_hsm" "by_subnet" {
  cluster_id = aws_cloudhsm_v2_cluster.main.cluster_id
  subnet_id  = "subnet-0000000a"
}

resource "aws_cloudhsm_v2_hsm" "by_zone" {
  cluster_id        = aws_cloudhsm_v2_cluster.main.cluster_id
  availability_zone = "${aws_cloudhsm_v2_cluster.main.region}b"
  ip_address        = "10.0.9.${10 + var.revision}"
}

data "aws_cloudhsm_v2_cluster" "main" {
  cluster_id    = aws_cloudhsm_v2_hsm.by_subnet.cluster_id
  cluster_state = "UNINITIALIZED"
}

output "imports" {
  value = {
    "aws_cloudhsm_v2_cluster.legacy" = aws_cloudhsm_v2_cluster.legacy.id
    "aws_cloudhsm_v2_cluster.main"   = aws_cloudhsm_v2_cluster.main.id
    "aws_cloudhsm_v2_hsm.by_subnet"  = aws_cloudhsm_v2_hsm.by_subnet.id
    "aws_cloudhsm_v2_hsm.by_zone"    = aws_cloudhsm_v2_hsm.by_zone.id
  }

  precondition {
    condition     = startswith(one(data.aws_cloudhsm_v2_cluster.main.cluster_certificates).cluster_csr, "-----BEGIN CERTIFICATE REQUEST-----")
    error_message = "The cluster has no CSR."
  }
}
