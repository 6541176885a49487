"""KMS is called as the caller, with AWS's context and formats."""

import base64

import aws_encryption_sdk
import botocore.session
import pytest
from clients import refused
from console_server import allow, deny
from dev_server import Client
from parameter_clients import DENIED, Json, arn_of, client, put, value
from secret_clients import create_user

every_tier = pytest.mark.parametrize("tier", ["Standard", "Advanced"])
READS: dict[str, Json] = {
    "get_parameter": {"Name": "/a/b"},
    "get_parameters": {"Names": ["/a/b"]},
    "get_parameters_by_path": {"Path": "/a"},
    "get_parameter_history": {"Name": "/a/b"},
}


def ciphertext(ssm: Client) -> bytes:
    return base64.b64decode(ssm.get_parameter(Name="/a/b")["Parameter"]["Value"], validate=True)


def check_only_ciphertext_is_readable(ssm: Client, code: str) -> None:
    for operation, request in READS.items():
        refused(getattr(ssm, operation), code, **request, WithDecryption=True)
        response = getattr(ssm, operation)(**request)
        [found] = response.get("Parameters") or [response["Parameter"]]
        assert base64.b64decode(found["Value"]) == ciphertext(ssm)
    assert b"first" not in ciphertext(ssm)


def test_a_standard_value_is_a_kms_ciphertext(ssm: Client, kms: Client, account: str, key: str) -> None:
    put(ssm, "/a/b", KeyId="alias/app")
    opened = kms.decrypt(CiphertextBlob=ciphertext(ssm), EncryptionContext={"PARAMETER_ARN": arn_of(account, "/a/b")})
    assert (opened["Plaintext"], opened["KeyId"]) == (b"first", key)


def test_an_advanced_value_is_a_message_of_the_encryption_sdk(ssm: Client, account: str, key: str) -> None:
    put(ssm, "/a/b", "x" * 8192, KeyId="alias/app", Tier="Advanced")
    session = botocore.session.Session()
    session.set_credentials(account, "test")
    provider = aws_encryption_sdk.StrictAwsKmsMasterKeyProvider(key_ids=[key], botocore_session=session)
    text, header = aws_encryption_sdk.EncryptionSDKClient().decrypt(source=ciphertext(ssm), key_provider=provider)
    assert (text, header.encryption_context["PARAMETER_ARN"]) == (b"x" * 8192, arn_of(account, "/a/b"))


@pytest.mark.parametrize(("tier", "action"), [("Standard", "kms:Encrypt"), ("Advanced", "kms:GenerateDataKey")])
def test_writers_and_readers_need_their_own_permission_on_the_key(
    iam: Client, account: str, key: str, tier: str, action: str
) -> None:
    context = {
        "kms:ViaService": "ssm.us-east-1.amazonaws.com",
        "kms:EncryptionContext:PARAMETER_ARN": arn_of(account, "/a/b"),
    }
    writer, reader = (
        client(create_user(iam, allow("ssm:*"), allow(own, Resource=key, Condition={"StringEquals": context})))
        for own in (action, "kms:Decrypt")
    )
    refused(put, DENIED, ssm=reader, name="/a/b", KeyId=key, Tier=tier)
    refused(put, DENIED, ssm=writer, name="/a/c", KeyId=key, Tier=tier)
    assert put(writer, "/a/b", KeyId=key, Tier=tier) == 1
    assert value(reader, "/a/b") == "first"
    check_only_ciphertext_is_readable(writer, DENIED)


@every_tier
def test_disabling_the_key_stops_the_next_decrypted_read(ssm: Client, kms: Client, key: str, tier: str) -> None:
    put(ssm, "/a/b", KeyId=key, Tier=tier)
    assert value(ssm, "/a/b") == "first"
    for stop in [kms.disable_key, kms.schedule_key_deletion]:
        stop(KeyId=key)
        check_only_ciphertext_is_readable(ssm, "InvalidKeyId")
        refused(put, "InvalidKeyId", ssm=ssm, name="/a/b", KeyId=key, Tier=tier)
    kms.cancel_key_deletion(KeyId=key)
    kms.enable_key(KeyId=key)
    assert (value(ssm, "/a/b"), put(ssm, "/a/b", Tier=tier)) == ("first", 2)


@every_tier
def test_a_version_keeps_its_key_when_the_alias_moves(ssm: Client, kms: Client, key: str, tier: str) -> None:
    put(ssm, "a", KeyId="alias/app", Tier=tier)
    kms.update_alias(AliasName="alias/app", TargetKeyId=kms.create_key()["KeyMetadata"]["Arn"])
    put(ssm, "a", "second", KeyId="alias/app", Tier=tier)
    assert value(ssm, "a:1") == "first"
    kms.disable_key(KeyId=key)
    refused(value, "InvalidKeyId", ssm=ssm, name="a:1")
    refused(ssm.get_parameter_history, "InvalidKeyId", Name="a", WithDecryption=True)
    assert value(ssm, "a") == "second"


@every_tier
def test_only_a_symmetric_encryption_key_is_accepted(ssm: Client, kms: Client, tier: str) -> None:
    for spec, usage in [("RSA_2048", "ENCRYPT_DECRYPT"), ("HMAC_256", "GENERATE_VERIFY_MAC")]:
        key = kms.create_key(KeySpec=spec, KeyUsage=usage)["KeyMetadata"]["Arn"]
        refused(put, "InvalidKeyId", ssm=ssm, name="a", KeyId=key, Tier=tier)


def test_the_default_key_works_only_through_the_service(ssm: Client, kms: Client, iam: Client, account: str) -> None:
    put(ssm, "/a/b")
    assert kms.describe_key(KeyId="alias/aws/ssm")["KeyMetadata"]["KeyManager"] == "AWS"
    context = {"PARAMETER_ARN": arn_of(account, "/a/b")}
    refused(kms.decrypt, DENIED, CiphertextBlob=ciphertext(ssm), EncryptionContext=context)
    check_only_ciphertext_is_readable(client(create_user(iam, allow("ssm:*"), deny("kms:Decrypt"))), DENIED)
