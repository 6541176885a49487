"""Quotas of IAM that AWS raises on request, raised in the configuration of a server of their own."""

import json
import os
import pathlib
import subprocess
from collections.abc import Iterator

import boto3
import clients
import pytest
from botocore.client import BaseClient

QUOTAS = "[quotas]\niam = { policies_per_role = 12, trust_policy_characters = 4096, groups = 1 }\n"


@pytest.fixture(scope="module")
def iam(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BaseClient]:
    folder: pathlib.Path = tmp_path_factory.mktemp("quotas")
    folder.joinpath("quotas.toml").write_text(QUOTAS)
    command = [os.environ["STRONGROOM"], "dev", "--listen", "127.0.0.1:0", "--json"]
    command += ["--data", str(folder / "data"), "--faults", str(folder / "quotas.toml")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            assert process.stdout
            endpoint = json.loads(process.stdout.readline())["endpoint"]
            session = boto3.Session(aws_access_key_id="test", aws_secret_access_key="test")
            yield session.client("iam", endpoint_url=endpoint, region_name=clients.REGION)
        finally:
            process.terminate()


def trust(characters: int) -> str:
    """A trust policy of so many characters, white space not counted."""
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": "ec2.amazonaws.com"},
        "Action": "sts:AssumeRole",
        "Sid": "",
    }
    document = {"Version": "2012-10-17", "Statement": statement}
    missing = characters - len(json.dumps(document, separators=(",", ":")))
    statement["Sid"] = "x" * missing
    return json.dumps(document)


@pytest.mark.long
def test_a_role_has_more_policies_and_a_longer_trust_policy(iam: BaseClient) -> None:
    iam.create_role(RoleName="role", AssumeRolePolicyDocument=trust(4096))
    text = "Cannot exceed quota for ACLSizePerRole: 4096"
    clients.refused(iam.create_role, "LimitExceeded", text, RoleName="other", AssumeRolePolicyDocument=trust(4097))
    pages = iam.get_paginator("list_policies").paginate(Scope="AWS", PaginationConfig={"MaxItems": 13})
    *attached, last = [policy["Arn"] for page in pages for policy in page["Policies"]]
    for arn in attached:
        iam.attach_role_policy(RoleName="role", PolicyArn=arn)
    text = "Cannot exceed quota for PoliciesPerRole: 12"
    clients.refused(iam.attach_role_policy, "LimitExceeded", text, RoleName="role", PolicyArn=last)


def test_a_quota_can_be_lowered(iam: BaseClient) -> None:
    iam.create_group(GroupName="one")
    text = "Cannot exceed quota for GroupsPerAccount: 1"
    clients.refused(iam.create_group, "LimitExceeded", text, GroupName="two")


def test_the_summary_shows_what_counts(iam: BaseClient) -> None:
    summary = iam.get_account_summary()["SummaryMap"]
    shown = ("AttachedPoliciesPerRoleQuota", "AssumeRolePolicySizeQuota", "GroupsQuota", "RolesQuota")
    assert [summary[name] for name in shown] == [12, 4096, 1, 1000]
