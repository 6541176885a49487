"""For each service and harm, the operations by which `test_harms.py` causes it, and why they are fewer than two."""

Routes = tuple[list[str], str]


def by(*operations: str) -> Routes:
    return list(operations), ""


def only(operation: str, reason: str) -> Routes:
    return [operation], reason


def none(reason: str) -> Routes:
    return [], reason


BY_IAM = none("it has no resource policies: IAM gives all access")

ROUTES: dict[str, dict[str, Routes]] = {
    "certificates": {
        "destroyed": by("DeleteCertificate", "DeleteCertificateAuthority"),
        "unusable": by("RevokeCertificate", "UpdateCertificateAuthority"),
        "reachable": only("IssueCertificate", "no other call certifies a CA; ACME bindings are routine"),
    },
    "cloudhsm": {
        "destroyed": by("CN_DESTROY_OBJECT", "DeleteBackup"),
        "unusable": by("CN_DELETE_USER", "DeleteHsm"),
        "reachable": by("CN_CHANGE_PSWD", "CN_CREATE_USER", "PutResourcePolicy"),
    },
    "cloudtrail": {
        "destroyed": only("DeleteTrail", "no call deletes events"),
        "unusable": by("StopLogging", "UpdateTrail"),
        "reachable": BY_IAM,
    },
    "cloudwatch": {
        "destroyed": only("DeleteAlarms", "no other call deletes an alarm; dashboards are routine"),
        "unusable": by("DisableAlarmActions", "PutMetricAlarm"),
        "reachable": BY_IAM,
    },
    "disks": dict.fromkeys(["destroyed", "unusable", "reachable"], none("it has no operations: its keys are KMS's")),
    "iam": {
        "destroyed": none("identities hold no key or value, so their deletion is routine"),
        "unusable": by("DeleteOpenIDConnectProvider", "RemoveClientIDFromOpenIDConnectProvider"),
        "reachable": by("AddClientIDToOpenIDConnectProvider", "AttachUserPolicy", "CreateAccessKey"),
    },
    "kmip": {
        "destroyed": by("Destroy", "DestroyObject"),
        "unusable": by("AddAttribute", "RenameObject", "Revoke", "RevokeObject"),
        "reachable": only("RestoreObject", "no client can lift a lock"),
    },
    "kms": {
        "destroyed": by("DeleteImportedKeyMaterial", "ScheduleKeyDeletion"),
        "unusable": by("DeleteAlias", "DisableKey", "PutKeyPolicy", "UpdateAlias"),
        "reachable": by("CreateGrant", "PutKeyPolicy"),
    },
    "notifications": dict.fromkeys(["destroyed", "unusable", "reachable"], none("it has no operations")),
    "s3": {
        "destroyed": only("DeleteBucket", "calls on objects are data events, which no webhook receives"),
        "unusable": by("DeleteBucketPolicy", "PutBucketPolicy", "PutPublicAccessBlock"),
        "reachable": by("DeletePublicAccessBlock", "PutBucketPolicy", "PutPublicAccessBlock"),
    },
    "secretsmanager": {
        "destroyed": by("DeleteSecret", "RemoveRegionsFromReplication"),
        "unusable": by("DeleteResourcePolicy", "PutResourcePolicy"),
        "reachable": by("AssociateCrossAccountReplica", "PutResourcePolicy"),
    },
    "ssm": {
        "destroyed": by("DeleteParameter", "DeleteParameters"),
        "unusable": by("PutParameter", "UnlabelParameterVersion"),
        "reachable": BY_IAM,
    },
    "governance": {
        "destroyed": none("its commands delete through the other services"),
        "unusable": by("RemoveIdentityProvider", "SetGuardrail"),
        "reachable": by("AddIdentityProvider", "RemoveGuardrail"),
    },
    # The Vault port calls KMS and Secrets Manager, whose operations its messages name.
    "vault": {
        "destroyed": by("DeleteSecret", "ScheduleKeyDeletion", "TagResource"),
        "unusable": by("DeleteSecret", "TagResource"),
        "reachable": BY_IAM,
    },
}
