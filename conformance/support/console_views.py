"""Every view of the console, with what it shows of the example account."""

from dataclasses import dataclass
from urllib.parse import quote

from console_example import MARKUP, TAG, Example


@dataclass(frozen=True)
class View:
    # The address after the Region, with attributes of `Example` in braces.
    address: str
    # Text that an administrator sees.
    shown: str
    # The permission that the view names to a user who has none; None if it needs none to open.
    needs: str | None
    # The same for a user who may only list and describe keys, and read secret values.
    reader_needs: str | None

    def of(self, example: Example) -> str:
        denial, alarm = example.denial["EventId"], quote(example.alarm, safe="")
        denied_at = int(example.denial["EventTime"].timestamp())
        return self.address.format_map(vars(example) | {"denial": denial, "denied_at": denied_at, "alarm": alarm})


def closed(address: str, shown: str, needs: str) -> View:
    return View(address, shown, needs, needs)


def of_key(address: str, shown: str, reader_needs: str | None = None) -> View:
    return View(address, shown, "kms:DescribeKey", reader_needs)


EXPLAIN = "explain?principal={contractor[Arn]}&action=kms:Decrypt&resource=alias/orders"
POLICY = "policies/arn:aws:iam::{id}:policy%2Forders"
VIEWS = {
    "home": View("home", "staging-2025", None, None),
    "find": View("find/nothing" + quote(MARKUP, safe=""), "Nothing was found", None, None),
    "shared-folder": closed("shared/orders%2F*", "orders/database", "strongroom:ListOwnNames"),
    "keys": View("keys", "release-signing", "kms:ListKeys", "kms:ListAliases"),
    "managed-keys": View("managed-keys", "aws/secretsmanager", "kms:ListKeys", "kms:ListAliases"),
    "create-key": View("keys?create", "CloudHSM key store", None, None),
    "key-policy": of_key("keys/{orders}", f"Customer orders and invoices{MARKUP}"),
    "key-access": of_key("keys/{orders}?tab=access", "210987654321"),
    "key-grants": of_key("keys/{orders}?tab=grants", f"app = orders{MARKUP}"),
    "key-activity": of_key("keys/{orders}?tab=activity", "user/dave"),
    "key-rotation": of_key("keys/{orders}?tab=rotation", "24 of 25"),
    "key-aliases": of_key("keys/{orders}?tab=aliases", ":alias/orders"),
    "key-tags": of_key("keys/{orders}?tab=tags", TAG),
    "key-use": of_key("keys/{orders}?tab=use", "--key alias/orders"),
    "key-pending-deletion": of_key("keys/{doomed}", "will be deleted in 30 days"),
    "key-imported": of_key("keys/{imported}?tab=rotation", "rotate only on demand"),
    "edit-policy-form": of_key("keys/{signing}/policy", "nightly-backup", "kms:GetKeyPolicy"),
    "edit-policy-json": of_key("keys/{orders}/policy", "Policy view", "kms:GetKeyPolicy"),
    "import": of_key("keys/{unfilled}/import", "Upload the wrapped key material"),
    "public-key": of_key("keys/{signing}?tab=public-key", "BEGIN PUBLIC KEY"),
    "replicate": of_key("keys/{backups}/replicate", "Replica Region", "is not authorized to perform: kms:"),
    "replacement": of_key("keys/{orders}/replace", "This key may be compromised"),
    "deletion": of_key("keys/{orders}/delete", "orders/database", "kms:GetKeyLastUsage"),
    "approvals": closed("approvals", "No pending requests", "strongroom:ListApprovalRequests"),
    "key-stores": closed("key-stores", f"vault{MARKUP}", "kms:DescribeCustomKeyStores"),
    "clusters": closed("clusters", "2 of 2 active", "cloudhsm:DescribeClusters"),
    "cluster": closed("clusters/{cluster.id}", "us-east-1b", "cloudhsm:DescribeClusters"),
    "cluster-keys": closed("clusters/{cluster.id}?tab=keys", "Uses are recorded since", "cloudhsm:DescribeClusters"),
    "cluster-backups": closed("clusters/{cluster.id}?tab=backups", "Backup retention", "cloudhsm:DescribeClusters"),
    "cluster-metrics": closed("clusters/{cluster.id}?tab=monitoring", "Session keys", "cloudhsm:DescribeClusters"),
    "secrets": closed("secrets?folder=orders/", f"PostgreSQL password{MARKUP}", "secretsmanager:ListSecrets"),
    "secret": closed("secrets/orders%2Fdatabase", "AWSCURRENT", "secretsmanager:DescribeSecret"),
    "secret-rotation": closed("secrets/orders%2Fdatabase?tab=rotation", "Disabled", "secretsmanager:DescribeSecret"),
    "secret-policy": closed("secrets/orders%2Fdatabase?tab=policy", "No resource", "secretsmanager:DescribeSecret"),
    "secret-access": closed("secrets/orders%2Fdatabase?tab=access", "user/alice", "secretsmanager:DescribeSecret"),
    "folder-access": closed("secrets?folder=orders/&tab=access", "given to user/alice", "secretsmanager:ListSecrets"),
    "create-secret": View("secrets?create", "Edit as text", None, None),
    "edit-secret": closed("secrets/orders%2Fdatabase/edit", "Load current value", "secretsmanager:DescribeSecret"),
    "parameters": closed("parameters?search=api", f"Payment provider{MARKUP}", "ssm:DescribeParameters"),
    "parameter": closed("parameters/%2Forders%2Fapi-key", f"Payment provider{MARKUP}", "ssm:DescribeParameters"),
    "create-parameter": View("parameters?create", "ReadOnlyAccess", None, None),
    "edit-parameter": closed("parameters/%2Forders%2Fapi-key/edit", "Load current value", "ssm:DescribeParameters"),
    "buckets": closed("buckets", "SSE-KMS", "s3:ListAllMyBuckets"),
    "bucket": closed("buckets/invoices", "SSE-KMS", "s3:GetBucketPolicy"),
    "disks": View("disks", "192.0.2.0/24", "kms:ListKeys", "kms:ListAliases"),
    "kmip-spaces": closed("kmip-spaces", "No KMIP spaces", "kmip:ListObjects"),
    "certificates": closed("certificates", "shop.example.com", "acm:ListCertificates"),
    "authorities": closed("authorities", "in 45 days", "acm-pca:ListCertificateAuthorities"),
    "authority": closed("authorities/{authority}", f"Root{MARKUP}", "acm-pca:DescribeCertificateAuthority"),
    "users": closed("users", "dave", "iam:ListUsers"),
    "user": closed("users/alice", "Group auditors", "iam:GetUser"),
    "user-credentials": closed("users/alice?tab=credentials", "AKIA", "iam:GetUser"),
    "user-access": closed("users/alice?tab=access", "orders/*", "iam:GetUser"),
    "left-behind": closed("users/dave/left-behind", "Values to rotate", "cloudtrail:LookupEvents"),
    "providers": closed("providers", "shop-clients", "iam:ListOpenIDConnectProviders"),
    "roles": closed("roles", f"Order service{MARKUP}", "iam:ListRoles"),
    "role": closed("roles/orders-api?tab=trust", "sts:AssumeRole", "iam:GetRole"),
    "user-policy": closed("users/dave/policy?name=inline", "Edit inline policy", "iam:GetUserPolicy"),
    "groups": closed("groups", "auditors", "iam:ListGroups"),
    "group": closed("groups/auditors?tab=users", "alice", "iam:GetGroup"),
    "group-policy": View("groups/auditors/policy", "Policy name", None, None),
    "create-role": View("roles?create", "Trust policy", None, None),
    "role-policy": closed("roles/orders-api/policy?name=inline", "Policy document", "iam:GetRolePolicy"),
    "role-trust": closed("roles/orders-api/trust", "Trust policy", "iam:GetRole"),
    "policies": closed("policies", "orders", "iam:ListPolicies"),
    "create-policy": View("policies?create", "Policy document", None, None),
    "policy": closed(POLICY, f"Order keys{MARKUP}", "iam:GetPolicy"),
    "edit-managed-policy": closed(f"{POLICY}/edit", "Policy document", "iam:GetPolicy"),
    "explain": closed(EXPLAIN, "OnlyOrders", "strongroom:ExplainAccess"),
    "denial": closed("explain/{denial}?time={denied_at}", f"billing{MARKUP}", "cloudtrail:LookupEvents"),
    "report": View("report", "Rotation off", "kms:ListKeys", None),
    "health": closed("status", "key_material_expiring", "strongroom:DescribeHealth"),
    "status": closed("status", "Single server", "strongroom:DescribeClusterStatus"),
    "trails": closed("trails", "Stopped", "cloudtrail:DescribeTrails"),
    "audit": closed("audit?operation=Decrypt", "user/dave", "cloudtrail:LookupEvents"),
    "event": closed("audit/{denial}", "billing<img src=x onerror=alert(1)>", "cloudtrail:LookupEvents"),
    "usage": closed("usage", "release-signing", "cloudwatch:GetMetricData"),
    "dashboards": closed("dashboards", "shop", "cloudwatch:ListDashboards"),
    "dashboard": closed("dashboards/shop", f"Shop{MARKUP}", "cloudwatch:GetDashboard"),
    "alarms": closed("alarms", f"many-orders{MARKUP}", "cloudwatch:DescribeAlarms"),
    "alarm": closed("alarms/{alarm}", f"The shop is busy{MARKUP}", "cloudwatch:DescribeAlarms"),
    "create-alarm": View("alarms?create", "Sum of DeniedCalls is greater than 10 in 5 minutes", None, None),
    "edit-alarm": closed("alarms/{alarm}/edit", "2 of 3 periods", "cloudwatch:DescribeAlarms"),
}
