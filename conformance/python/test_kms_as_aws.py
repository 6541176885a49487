"""Answers of KMS that were verified on real AWS accounts, each with the exact text."""

import json
import os
from typing import Any

import clients
import people
import pytest
from botocore.client import BaseClient
from clients import UNSEEN, refused
from importing import external_key, fill

ABSENT = "1234abcd-12ab-34cd-56ef-1234567890ab"
EMPTY = {"a": "b", "c": ""}
NO_CONTEXT = ("ValidationException", "Invalid EncryptionContext")


@pytest.fixture(scope="module")
def europe(account: str) -> BaseClient:
    return clients.kms(account, "eu-west-1")


def root(account: str) -> str:
    return f"arn:aws:iam::{account}:root"


def unseen(caller: str, action: str, resource: str = "this resource") -> tuple[str, str]:
    text = f"User: {caller} is not authorized to perform: kms:{action} on {resource} {UNSEEN}"
    return "AccessDeniedException", text


def encrypted(kms: BaseClient, key: str) -> bytes:
    blob: bytes = kms.encrypt(KeyId=key, Plaintext=b"x")["CiphertextBlob"]
    return blob


def test_no_value_of_an_encryption_context_is_empty(kms: BaseClient, account: str, key: str) -> None:
    blob = encrypted(kms, key)
    refused(kms.encrypt, *NO_CONTEXT, KeyId=key, Plaintext=b"x", EncryptionContext=EMPTY)
    refused(kms.decrypt, *NO_CONTEXT, CiphertextBlob=blob, EncryptionContext=EMPTY)
    refused(kms.decrypt, *NO_CONTEXT, CiphertextBlob=blob, KeyId=key, EncryptionContext=EMPTY)
    refused(kms.generate_data_key, *NO_CONTEXT, KeyId=key, KeySpec="AES_256", EncryptionContext=EMPTY)
    for side in ("SourceEncryptionContext", "DestinationEncryptionContext"):
        refused(kms.re_encrypt, *NO_CONTEXT, CiphertextBlob=blob, DestinationKeyId=key, **{side: EMPTY})
    refused(
        kms.create_grant,
        *NO_CONTEXT,
        KeyId=key,
        GranteePrincipal=root(account),
        Operations=["Decrypt"],
        Constraints={"EncryptionContextSubset": EMPTY},
    )


def test_numbers_in_an_encryption_context_keep_their_digits(kms: BaseClient, key: str) -> None:
    number = 98765432109876543210
    blob = kms.encrypt(KeyId=key, Plaintext=b"x", EncryptionContext={"n": number})["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=blob, EncryptionContext={"n": str(number)})["Plaintext"] == b"x"
    refused(kms.decrypt, "InvalidCiphertextException", "", CiphertextBlob=blob, EncryptionContext={"n": number + 1})


def test_grants_that_are_none(kms: BaseClient, account: str, key: str) -> None:
    named = {"KeyId": key, "GrantId": "0" * 64}
    refused(kms.retire_grant, *unseen(root(account), "RetireGrant"), **named)
    refused(kms.revoke_grant, "NotFoundException", f"Grant ID {'0' * 64} not found", **named)


def test_a_named_grant_keeps_its_id(kms: BaseClient, account: str, key: str) -> None:
    asked = {"KeyId": key, "GranteePrincipal": root(account), "Name": "named"}
    made = kms.create_grant(Operations=["Encrypt", "Decrypt"], **asked)["GrantId"]
    named = {"KeyId": key, "GrantId": made}
    assert kms.create_grant(Operations=["Decrypt", "Encrypt"], **asked)["GrantId"] == made
    kms.revoke_grant(**named)
    refused(kms.revoke_grant, "NotFoundException", f"Grant ID {made} not found", **named)
    assert kms.create_grant(Operations=["Encrypt", "Decrypt"], **asked)["GrantId"] == made
    assert [grant["GrantId"] for grant in kms.list_grants(KeyId=key)["Grants"]] == [made]


def test_the_token_of_a_revoked_grant_is_of_no_use(kms: BaseClient, account: str, key: str) -> None:
    user = people.User(account)
    made = kms.create_grant(KeyId=key, GranteePrincipal=user.arn, Operations=["Decrypt"])
    arguments = {"CiphertextBlob": encrypted(kms, key), "GrantTokens": [made["GrantToken"]]}
    assert user.kms.decrypt(**arguments)["Plaintext"] == b"x"
    kms.revoke_grant(KeyId=key, GrantId=made["GrantId"])
    refused(
        user.kms.decrypt,
        "AccessDeniedException",
        f"User: {user.arn} is not authorized to perform: kms:Decrypt on resource: {key} "
        "because no identity-based policy allows the kms:Decrypt action",
        **arguments,
    )


def test_decrypt_in_another_region(kms: BaseClient, europe: BaseClient, account: str, key: str) -> None:
    blob = encrypted(kms, key)
    local = europe.create_key()["KeyMetadata"]["Arn"]
    denied = unseen(root(account), "Decrypt", "the resource associated with this ciphertext")
    refused(europe.decrypt, *denied, CiphertextBlob=blob)
    for named in (key, local):
        refused(europe.decrypt, *denied, CiphertextBlob=blob, KeyId=named)
    elsewhere = ("NotFoundException", "Invalid arn us-east-1")
    refused(europe.encrypt, *elsewhere, KeyId=key, Plaintext=b"x")
    refused(europe.re_encrypt, *elsewhere, CiphertextBlob=blob, SourceKeyId=key, DestinationKeyId=local)


@pytest.mark.parametrize(
    "operation, action, more",
    [
        ("get_key_last_usage", "GetKeyLastUsage", {}),
        ("list_key_policies", "ListKeyPolicies", {}),
        ("update_primary_region", "UpdatePrimaryRegion", {"PrimaryRegion": "eu-west-1"}),
    ],
)
def test_keys_of_no_account(kms: BaseClient, account: str, operation: str, action: str, more: dict[str, str]) -> None:
    for nobody in ("999999999999", "1"):
        key = f"arn:aws:kms:us-east-1:{nobody}:key/{ABSENT}"
        refused(getattr(kms, operation), *unseen(root(account), action), KeyId=key, **more)


@pytest.mark.parametrize(
    "arn",
    [
        "arn:aws:kms",
        "arn:aws:kms:us-east-1:111122223333",
        f"arn:aws:s3:us-east-1:111122223333:key/{ABSENT}",
        f"arn:aws:kms::us-east-1:111122223333:key/{ABSENT}",
        f"arn:aws:kms::111122223333:key/{ABSENT}",
    ],
)
def test_arns_that_are_none(kms: BaseClient, arn: str) -> None:
    for operation in (kms.describe_key, kms.disable_key, kms.get_key_policy, kms.get_key_last_usage):
        refused(operation, "NotFoundException", f"Invalid arn {arn}", KeyId=arn)


def test_policies(kms: BaseClient, key: str) -> None:
    policy = kms.get_key_policy(KeyId=key)["Policy"]
    named: dict[str, Any] = {"KeyId": key, "PolicyName": "notdefault"}
    refused(kms.get_key_policy, "ValidationException", "Invalid policy name", **named)
    refused(kms.put_key_policy, "ValidationException", "Invalid policy name", Policy=policy, **named)
    # AWS gives no text, and this server does.
    for malformed in ("{", json.dumps({"Version": "2012-10-17", "Statement": []})):
        refused(kms.create_key, "MalformedPolicyDocumentException", Policy=malformed)
        refused(kms.put_key_policy, "MalformedPolicyDocumentException", KeyId=key, Policy=malformed)


def test_other_bytes_for_a_key_with_one_material(kms: BaseClient) -> None:
    key = external_key(kms, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
    first = fill(kms, key, os.urandom(32), "RSAES_OAEP_SHA_256")["KeyMaterialId"]
    refused(
        fill,
        "IncorrectKeyMaterialException",
        f"Imported key material does not have the expected identifier ({first}).",
        kms=kms,
        key=key,
        material=os.urandom(32),
        algorithm="RSAES_OAEP_SHA_256",
    )


def test_single_region_keys(kms: BaseClient, key: str) -> None:
    single = ("UnsupportedOperationException", f"{key} is not a multi-region key.")
    refused(kms.replicate_key, *single, KeyId=key, ReplicaRegion="eu-west-1")
    refused(kms.update_primary_region, *single, KeyId=key, PrimaryRegion="eu-west-1")


def test_deletion(kms: BaseClient, key: str) -> None:
    refused(kms.cancel_key_deletion, "KMSInvalidStateException", f"{key} is not pending deletion.", KeyId=key)
    for days in (6, 31):
        refused(
            kms.schedule_key_deletion,
            "ValidationException",
            "PendingWindowInDays must be between 7 and 30",
            KeyId=key,
            PendingWindowInDays=days,
        )


def test_aliases_of_aws(kms: BaseClient, account: str, key: str) -> None:
    managed = kms.describe_key(KeyId="alias/aws/sqs")["KeyMetadata"]["Arn"]
    absent = f"arn:aws:kms:us-east-1:{account}:key/{ABSENT}"
    for target, code, text in [
        (
            managed,
            "AccessDeniedException",
            f"User: {root(account)} is not authorized to perform: kms:CreateAlias on resource: {managed} "
            "because no resource-based policy allows the kms:CreateAlias action",
        ),
        (absent, "NotFoundException", f"Key '{absent}' does not exist"),
        (key, "NotAuthorizedException", "The alias name for a customer managed CMK cannot begin with alias/aws/."),
    ]:
        refused(kms.create_alias, code, text, AliasName="alias/aws/x", TargetKeyId=target)


def test_a_ciphertext_that_is_a_byte_short(kms: BaseClient) -> None:
    key = kms.create_key(KeySpec="ML_KEM_768", KeyUsage="ENCAPSULATE_DECAPSULATE")["KeyMetadata"]["Arn"]
    made = kms.encapsulate(KeyId=key, EncapsulationAlgorithm="ML_KEM")["SharedSecretCiphertextBlob"]
    refused(
        kms.decapsulate,
        "InvalidCiphertextException",
        "SharedSecretCiphertextBlob length mismatch for ML_KEM_768 KeySpec: expected 1088 bytes, got 1087 bytes.",
        KeyId=key,
        SharedSecretCiphertextBlob=made[:-1],
        EncapsulationAlgorithm="ML_KEM",
    )
