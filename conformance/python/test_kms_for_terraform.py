"""The KMS errors on which Terraform's AWS provider retries or succeeds."""

import json

import clients
from clients import refused
from dev_server import Client


def test_what_is_gone_counts_as_deleted(kms: Client, key: str) -> None:
    absent = "00000000-0000-0000-0000-000000000000"
    for call in [kms.describe_key, kms.get_key_policy, kms.list_grants, kms.schedule_key_deletion]:
        refused(call, "NotFoundException", KeyId=absent)
    refused(kms.delete_alias, "NotFoundException", AliasName="alias/absent")
    refused(kms.revoke_grant, "NotFoundException", KeyId=key, GrantId="0" * 64)
    for call in [kms.describe_custom_key_stores, kms.delete_custom_key_store]:
        refused(call, "CustomKeyStoreNotFoundException", CustomKeyStoreId="cks-" + "0" * 17)
    arn = kms.schedule_key_deletion(KeyId=key)["KeyId"]
    refused(kms.schedule_key_deletion, "KMSInvalidStateException", f"{arn} is pending deletion.", KeyId=key)


def test_what_may_not_have_propagated_is_retried(kms: Client, key: str) -> None:
    role = f"arn:aws:iam::{clients.ROOT_ACCOUNT}:role/absent"
    statement = {"Effect": "Allow", "Principal": {"AWS": role}, "Action": "kms:*", "Resource": "*"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    request = {"Policy": document, "BypassPolicyLockoutSafetyCheck": True}
    refused(kms.create_key, "MalformedPolicyDocumentException", **request)
    refused(kms.put_key_policy, "MalformedPolicyDocumentException", KeyId=key, **request)
    refused(kms.create_grant, "InvalidArnException", KeyId=key, GranteePrincipal=role, Operations=["Encrypt"])
    kms.disable_key(KeyId=key)
    refused(kms.enable_key_rotation, "DisabledException", KeyId=key)
