"""The managed policies that every account has: their names and paths are AWS's, and they allow what they are for."""

import json
from typing import Any

import clients
import people
import pytest
from botocore.client import BaseClient

BASIC = "arn:aws:iam::aws:policy/service-role/AWSLambdaBasicExecutionRole"
READ_ONLY = "arn:aws:iam::aws:policy/ReadOnlyAccess"


def listed(iam: BaseClient, **filters: object) -> list[dict[str, Any]]:
    pages = iam.get_paginator("list_policies").paginate(**filters)
    return [policy for page in pages for policy in page["Policies"]]


@pytest.mark.long
def test_every_policy_is_listed_once_and_can_be_read(iam: BaseClient) -> None:
    policies = listed(iam, Scope="AWS")
    assert len(policies) > 150
    assert len({policy["PolicyName"] for policy in policies}) == len(policies)
    assert len({policy["PolicyId"] for policy in policies}) == len(policies)
    for policy in policies:
        arn = policy["Arn"]
        assert arn == f"arn:aws:iam::aws:policy{policy['Path']}{policy['PolicyName']}"
        assert policy["AttachmentCount"] == 0
        version = iam.get_policy_version(PolicyArn=arn, VersionId=policy["DefaultVersionId"])["PolicyVersion"]
        assert version["Document"]["Version"] == "2012-10-17"
        assert version["IsDefaultVersion"]


def test_paths_select(iam: BaseClient) -> None:
    of_services = listed(iam, Scope="AWS", PathPrefix="/service-role/")
    assert BASIC in {policy["Arn"] for policy in of_services}
    assert {policy["Path"] for policy in of_services} == {"/service-role/"}


def test_attachments_are_counted(iam: BaseClient, account: str, name: str) -> None:
    role, _, _ = people.role(account, name)
    iam.attach_role_policy(RoleName=role, PolicyArn=BASIC)
    policy = iam.get_policy(PolicyArn=BASIC)["Policy"]
    assert (policy["AttachmentCount"], policy["Path"]) == (1, "/service-role/")
    assert [found["Arn"] for found in listed(iam, Scope="AWS", OnlyAttached=True)] == [BASIC]
    users = iam.list_entities_for_policy(PolicyArn=BASIC)["PolicyRoles"]
    assert [user["RoleName"] for user in users] == [role]
    iam.detach_role_policy(RoleName=role, PolicyArn=BASIC)
    assert iam.get_policy(PolicyArn=BASIC)["Policy"]["AttachmentCount"] == 0


def test_who_only_reads_changes_nothing(iam: BaseClient, account: str) -> None:
    reader = people.User(account)
    iam.attach_user_policy(UserName=reader.name, PolicyArn=READ_ONLY)
    assert reader.kms.list_keys()["Keys"] == []
    clients.refused(reader.kms.create_key, "AccessDeniedException")
    own = clients.of_session(reader.session, "iam")
    assert own.get_user(UserName=reader.name)["User"]["Arn"] == reader.arn
    clients.refused(own.create_user, "AccessDenied", UserName="another")


@pytest.mark.parametrize("arn", ["arn:aws:iam::aws:policy/AWSLambdaBasicExecutionRole", f"{READ_ONLY}2"])
def test_another_path_or_name_is_no_policy(iam: BaseClient, arn: str) -> None:
    text = f"Policy {arn} was not found."
    clients.refused(iam.get_policy, "NoSuchEntity", text, PolicyArn=arn)


def test_the_simulator_knows_them(iam: BaseClient) -> None:
    document = iam.get_policy_version(PolicyArn=BASIC, VersionId="v1")["PolicyVersion"]["Document"]
    answer = iam.simulate_custom_policy(
        PolicyInputList=[json.dumps(document)], ActionNames=["logs:PutLogEvents", "logs:DeleteLogGroup"]
    )
    decisions = [result["EvalDecision"] for result in answer["EvaluationResults"]]
    assert decisions == ["allowed", "implicitDeny"]


def test_a_secrets_client_decrypts_only_through_secrets_manager(iam: BaseClient, kms: BaseClient, account: str) -> None:
    writer, reader = people.User(account), people.User(account)
    for user, policy in [(writer, "AdministratorAccess"), (reader, "AWSSecretsManagerClientReadOnlyAccess")]:
        iam.attach_user_policy(UserName=user.name, PolicyArn=f"arn:aws:iam::aws:policy/{policy}")
    writing, reading = (clients.of_session(user.session, "secretsmanager") for user in (writer, reader))
    key = kms.create_key()["KeyMetadata"]["Arn"]
    context = {"SecretARN": writing.create_secret(Name="database", SecretString="value", KmsKeyId=key)["ARN"]}
    assert reading.get_secret_value(SecretId="database")["SecretString"] == "value"
    clients.refused(reading.put_secret_value, "AccessDeniedException", SecretId="database", SecretString="other")
    blob = kms.encrypt(KeyId=key, Plaintext=b"x", EncryptionContext=context)["CiphertextBlob"]
    clients.refused(reader.kms.decrypt, "AccessDeniedException", CiphertextBlob=blob, EncryptionContext=context)
