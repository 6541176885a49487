"""What Terraform, Ansible and the AWS CLI ask of IAM, call by call, when they make, read, change and destroy each kind
of thing. Devices for multi-factor authentication have their own tests."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
from clients import refused, status
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

POLICY = json.dumps(
    {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "kms:ListKeys", "Resource": "*"}]}
)
TRUST = {
    "Version": "2012-10-17",
    "Statement": [{"Effect": "Allow", "Principal": {"Service": "ec2.amazonaws.com"}, "Action": "sts:AssumeRole"}],
}
ADMINISTRATOR = "arn:aws:iam::aws:policy/AdministratorAccess"
TAGS = [{"Key": "Name", "Value": "one"}]
OTHER_TAGS = [{"Key": "Name", "Value": "two"}]

Client = Any


def all_of(iam: Client, operation: str, member: str, **arguments: str) -> list[Any]:
    """Every page of a list, as the tools read it."""
    pages = iam.get_paginator(operation).paginate(**arguments)
    return [item for page in pages for item in page[member]]


@pytest.fixture
def role(iam: Client, name: str) -> Iterator[str]:
    """A role as Terraform makes it, destroyed as Terraform does it: taken from profiles, then without policies."""
    made = iam.create_role(
        RoleName=name,
        Path="/",
        AssumeRolePolicyDocument=json.dumps(TRUST),
        Description="serves",
        MaxSessionDuration=3600,
        Tags=TAGS,
    )["Role"]
    assert made["RoleName"] == name
    yield name
    for profile in iam.list_instance_profiles_for_role(RoleName=name)["InstanceProfiles"]:
        iam.remove_role_from_instance_profile(InstanceProfileName=profile["InstanceProfileName"], RoleName=name)
    for policy in all_of(iam, "list_attached_role_policies", "AttachedPolicies", RoleName=name):
        iam.detach_role_policy(RoleName=name, PolicyArn=policy["PolicyArn"])
    for policy in all_of(iam, "list_role_policies", "PolicyNames", RoleName=name):
        iam.delete_role_policy(RoleName=name, PolicyName=policy)
    iam.delete_role(RoleName=name)
    assert status(iam.get_role, RoleName=name) == (404, "NoSuchEntity")


def test_a_role(iam: Client, role: str) -> None:
    iam.get_waiter("role_exists").wait(RoleName=role)
    iam.put_role_policy(RoleName=role, PolicyName="inline", PolicyDocument=POLICY)
    iam.attach_role_policy(RoleName=role, PolicyArn=ADMINISTRATOR)
    shown = iam.get_role(RoleName=role)["Role"]
    assert (shown["Description"], shown["MaxSessionDuration"], shown["Tags"]) == ("serves", 3600, TAGS)
    assert shown["AssumeRolePolicyDocument"] == TRUST
    assert all_of(iam, "list_role_policies", "PolicyNames", RoleName=role) == ["inline"]
    iam.update_assume_role_policy(RoleName=role, PolicyDocument=json.dumps(TRUST))
    iam.update_role_description(RoleName=role, Description="changed")
    iam.update_role(RoleName=role, MaxSessionDuration=7200)
    iam.put_role_permissions_boundary(RoleName=role, PermissionsBoundary=ADMINISTRATOR)
    iam.delete_role_permissions_boundary(RoleName=role)
    iam.untag_role(RoleName=role, TagKeys=["Name"])
    iam.tag_role(RoleName=role, Tags=OTHER_TAGS)
    shown = iam.get_role(RoleName=role)["Role"]
    assert (shown["Description"], shown["MaxSessionDuration"], shown["Tags"]) == ("changed", 7200, OTHER_TAGS)


def test_a_new_role_is_shown_without_what_only_get_role_shows(iam: Client, name: str) -> None:
    made = iam.create_role(
        RoleName=name, AssumeRolePolicyDocument=json.dumps(TRUST), Description="d", MaxSessionDuration=7200
    )["Role"]
    assert set(made) == {"Path", "RoleName", "RoleId", "Arn", "CreateDate", "AssumeRolePolicyDocument"}
    assert {"Description", "MaxSessionDuration"} <= set(iam.get_role(RoleName=name)["Role"])


def test_an_instance_profile(iam: Client, role: str, account: str) -> None:
    profile = {"InstanceProfileName": role}
    # Ansible makes a profile for every role, unless one has its name.
    assert status(iam.get_instance_profile, **profile) == (404, "NoSuchEntity")
    made = iam.create_instance_profile(**profile, Path="/", Tags=TAGS)["InstanceProfile"]
    assert made["Arn"] == f"arn:aws:iam::{account}:instance-profile/{role}"
    assert made["InstanceProfileId"].startswith("AIPA") and made["Roles"] == []
    iam.get_waiter("instance_profile_exists").wait(**profile)
    iam.add_role_to_instance_profile(**profile, RoleName=role)
    shown = iam.get_instance_profile(**profile)["InstanceProfile"]
    [within] = shown["Roles"]
    assert within["RoleName"] == role and within["AssumeRolePolicyDocument"] == TRUST
    assert shown["Tags"] == TAGS
    iam.untag_instance_profile(**profile, TagKeys=["Name"])
    iam.tag_instance_profile(**profile, Tags=OTHER_TAGS)
    assert all_of(iam, "list_instance_profile_tags", "Tags", **profile) == OTHER_TAGS
    assert [one["Arn"] for one in all_of(iam, "list_instance_profiles", "InstanceProfiles")] == [made["Arn"]]
    [listed] = all_of(iam, "list_instance_profiles_for_role", "InstanceProfiles", RoleName=role)
    assert listed["InstanceProfileId"] == made["InstanceProfileId"]

    conflict = "Cannot delete entity, must remove roles from instance profile first."
    refused(iam.delete_role, "DeleteConflict", conflict, RoleName=role)
    refused(iam.delete_instance_profile, "DeleteConflict", conflict, **profile)
    iam.remove_role_from_instance_profile(**profile, RoleName=role)
    assert status(iam.remove_role_from_instance_profile, **profile, RoleName=role) == (404, "NoSuchEntity")
    iam.delete_instance_profile(**profile)
    text = f"Instance Profile {role} cannot be found."
    refused(iam.delete_instance_profile, "NoSuchEntity", text, **profile)


@pytest.mark.long
def test_a_user_with_everything(iam: Client, name: str) -> None:
    """Terraform's aws_iam_user with force_destroy, and Ansible's iam_user, which describes a user by it all."""
    user = {"UserName": name}
    iam.create_user(**user, Path="/", Tags=TAGS)
    iam.get_waiter("user_exists").wait(**user)
    assert iam.get_user(**user)["User"]["Tags"] == TAGS
    assert status(iam.get_login_profile, **user) == (404, "NoSuchEntity")
    made = iam.create_login_profile(**user, Password="aB3$" * 5, PasswordResetRequired=False)["LoginProfile"]
    assert made["UserName"] == name
    iam.update_login_profile(**user, Password="bC4%" * 5, PasswordResetRequired=True)
    assert iam.get_login_profile(**user)["LoginProfile"]["PasswordResetRequired"] is True
    iam.create_access_key(**user)
    public_key = rsa.generate_private_key(65537, 2048).public_key()
    body = public_key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()
    key = iam.upload_ssh_public_key(**user, SSHPublicKeyBody=body)["SSHPublicKey"]
    shown = iam.get_ssh_public_key(**user, SSHPublicKeyId=key["SSHPublicKeyId"], Encoding="PEM")["SSHPublicKey"]
    pem = public_key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()
    assert shown["SSHPublicKeyBody"].strip() == pem.strip()
    iam.update_user(**user, NewUserName=name, NewPath="/changed/")

    for group in all_of(iam, "list_groups_for_user", "Groups", **user):
        iam.remove_user_from_group(**user, GroupName=group["GroupName"])
    conflict = "Cannot delete entity, must delete access keys first."
    refused(iam.delete_user, "DeleteConflict", conflict, **user)
    for access_key in all_of(iam, "list_access_keys", "AccessKeyMetadata", **user):
        iam.delete_access_key(**user, AccessKeyId=access_key["AccessKeyId"])
    conflict = "Cannot delete entity, must delete login profile first."
    refused(iam.delete_user, "DeleteConflict", conflict, **user)
    iam.delete_login_profile(**user)
    for key in all_of(iam, "list_ssh_public_keys", "SSHPublicKeys", **user):
        iam.delete_ssh_public_key(**user, SSHPublicKeyId=key["SSHPublicKeyId"])
    assert all_of(iam, "list_signing_certificates", "Certificates", **user) == []
    assert iam.list_service_specific_credentials(**user)["ServiceSpecificCredentials"] == []
    assert iam.list_user_policies(**user)["PolicyNames"] == []
    assert iam.list_attached_user_policies(**user)["AttachedPolicies"] == []
    iam.delete_user(**user)


def test_a_group(iam: Client, name: str) -> None:
    group, user = {"GroupName": name}, {"UserName": name}
    iam.create_group(**group, Path="/")
    iam.create_user(**user)
    iam.add_user_to_group(**group, **user)
    iam.put_group_policy(**group, PolicyName="inline", PolicyDocument=POLICY)
    iam.attach_group_policy(**group, PolicyArn=ADMINISTRATOR)
    assert [member["UserName"] for member in all_of(iam, "get_group", "Users", **group)] == [name]
    iam.update_group(**group, NewGroupName=name, NewPath="/changed/")
    for policy in all_of(iam, "list_attached_group_policies", "AttachedPolicies", **group):
        iam.detach_group_policy(**group, PolicyArn=policy["PolicyArn"])
    for policy in all_of(iam, "list_group_policies", "PolicyNames", **group):
        iam.delete_group_policy(**group, PolicyName=policy)
    iam.remove_user_from_group(**group, **user)
    iam.delete_user(**user)
    iam.delete_group(**group)


def test_a_policy(iam: Client, name: str) -> None:
    policy = {"PolicyArn": iam.create_policy(PolicyName=name, PolicyDocument=POLICY, Tags=TAGS)["Policy"]["Arn"]}
    shown = iam.get_policy(**policy)["Policy"]
    iam.get_policy_version(**policy, VersionId=shown["DefaultVersionId"])
    made = iam.create_policy_version(**policy, PolicyDocument=POLICY, SetAsDefault=False)["PolicyVersion"]
    iam.set_default_policy_version(**policy, VersionId=made["VersionId"])
    iam.untag_policy(**policy, TagKeys=["Name"])
    iam.tag_policy(**policy, Tags=OTHER_TAGS)
    for version in all_of(iam, "list_policy_versions", "Versions", **policy):
        if not version["IsDefaultVersion"]:
            iam.delete_policy_version(**policy, VersionId=version["VersionId"])
    iam.delete_policy(**policy)


def test_a_service_linked_role(iam: Client, account: str) -> None:
    made = iam.create_service_linked_role(AWSServiceName="elasticbeanstalk.amazonaws.com", Description="d")["Role"]
    name = "AWSServiceRoleForElasticBeanstalk"
    assert made["Arn"] == f"arn:aws:iam::{account}:role/aws-service-role/elasticbeanstalk.amazonaws.com/{name}"
    iam.tag_role(RoleName=name, Tags=TAGS)
    iam.update_role(RoleName=name, Description="changed")
    assert iam.get_role(RoleName=name)["Role"]["Description"] == "changed"
    assert status(iam.delete_role, RoleName=name) == (400, "UnmodifiableEntity")
    task = iam.delete_service_linked_role(RoleName=name)["DeletionTaskId"]
    assert iam.get_service_linked_role_deletion_status(DeletionTaskId=task)["Status"] == "SUCCEEDED"


def test_settings_of_the_account(iam: Client, account: str) -> None:
    text = f"The Password Policy with domain name {account} cannot be found."
    refused(iam.get_account_password_policy, "NoSuchEntity", text)
    iam.update_account_password_policy(MinimumPasswordLength=8, AllowUsersToChangePassword=True)
    assert iam.get_account_password_policy()["PasswordPolicy"]["MinimumPasswordLength"] == 8
    iam.delete_account_password_policy()
    alias = f"alias-{account}"
    iam.create_account_alias(AccountAlias=alias)
    assert all_of(iam, "list_account_aliases", "AccountAliases") == [alias]
    iam.delete_account_alias(AccountAlias=alias)
    assert all_of(iam, "list_account_aliases", "AccountAliases") == []


def test_the_summary_counts_it(iam: Client, name: str) -> None:
    before = iam.get_account_summary()["SummaryMap"]
    iam.create_instance_profile(InstanceProfileName=name)
    after = iam.get_account_summary()["SummaryMap"]
    assert after["InstanceProfiles"] == before["InstanceProfiles"] + 1
    assert (after["InstanceProfilesQuota"], after["SigningCertificatesPerUserQuota"]) == (1000, 2)
