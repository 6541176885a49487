"""Test data for Secrets Manager."""

import json
import re
from functools import cached_property

from .engine import Account, Case, Changes, Fails, Json, Service, Value
from .kms import key_policy

ONE, TWO, NEW = ("version-" + letter * 32 for letter in "xyz")
TAGS = [{"Key": key, "Value": "1"} for key in "ab"]
AWAY = "eu-west-1"
# A function belongs to one account, so every case of RotateSecret runs there.
FUNCTION_ACCOUNT = "699999999999"
FUNCTION = f"arn:aws:lambda:us-east-1:{FUNCTION_ACCOUNT}:function:walk"
ROLE = "arn:aws:iam::ACCOUNT:role/missing"
ELSEWHERE = "arn:aws:secretsmanager:us-east-1:111122223333:secret:missing-abcdef"


def policy(action: str, principal: str = "ACCOUNT") -> str:
    statement = {"Effect": "Allow", "Principal": {"AWS": principal}, "Action": action, "Resource": "*"}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


class Secrets(Account):
    service = "secretsmanager"

    @cached_property
    def key(self) -> Value:
        return self.connect("kms").create_key(Policy=key_policy("kms:*", {"AWS": "*"}))["KeyMetadata"]["Arn"]

    @cached_property
    def secret(self) -> Value:
        self.client.create_secret(Name="first", SecretString="1", ClientRequestToken=ONE, Tags=TAGS)
        self.client.put_secret_value(SecretId="first", SecretString="2", ClientRequestToken=TWO)
        return "first"

    def more(self) -> None:
        self.client.put_secret_value(SecretId=self.secret, SecretString="3")
        for name in ("deleted", "another"):
            self.client.create_secret(Name=name, SecretString="1")
        self.client.delete_secret(SecretId="deleted")

    def attached(self) -> None:
        self.client.put_resource_policy(SecretId=self.secret, ResourcePolicy=self.resolve(policy("*")))

    def in_the_way(self) -> None:
        self.own_client(AWAY).create_secret(Name="first")

    def replicated(self) -> None:
        self.client.replicate_secret_to_regions(SecretId=self.secret, AddReplicaRegions=[{"Region": AWAY}])

    def at_the_replica(self) -> None:
        self.replicated()
        self.caller = self.own_client(AWAY)

    @cached_property
    def copy(self) -> Value:
        other = Secrets(self.server)
        primary = self.client.update_secret(SecretId=self.secret, KmsKeyId=self.key)["ARN"]
        return other.client.create_secret(Name="copy", KmsKeyId=other.key, CrossAccountPrimaryARN=primary)["ARN"]

    def associated(self) -> None:
        self.client.associate_cross_account_replica(
            SecretId=self.secret, CrossAccountReplicaARN=self.copy, ReplicaRestriction="NoRestriction"
        )

    def with_the_function(self) -> None:
        self.id = FUNCTION_ACCOUNT
        self.client = self.caller = self.connect(self.service)
        self.client.delete_secret(SecretId="first", ForceDeleteWithoutRecovery=True)


def without_suffixes(value: object) -> object:
    return json.loads(re.sub(r"(:secret:\w+)-\w{6}", r"\1", json.dumps(value, default=lambda _: "a time")))


def stored(account: Secrets, _: Json, response: Json) -> object:
    """Returns all secrets with their values and policies, and how long a deletion waits."""
    client, deletion = account.client, response.get("DeletionDate")
    response.clear()
    found = []
    for entry in client.list_secrets(IncludePlannedDeletion=True)["SecretList"]:
        name = {"SecretId": entry["Name"]}
        parts = [client.describe_secret(**name)]
        if "DeletedDate" not in entry:
            parts.append(client.get_resource_policy(**name))
            parts += client.batch_get_secret_value(SecretIdList=[entry["Name"]])["SecretValues"]
        for part in parts:
            part.pop("ResponseMetadata", None)
            part["SecretBinary"] = part.get("SecretBinary", b"").hex()
        found.append(without_suffixes(parts))
    return found, deletion


def rotation(account: Secrets, _: Json, response: Json) -> object:
    version, described = response.pop("VersionId"), account.client.describe_secret(SecretId="first")
    response.clear()
    return version, described.get("RotationRules")


SERVICE = Service(
    Secrets,
    observe=stored,
    values={
        "AddReplicaRegions": [{"Region": AWAY}],
        "CrossAccountReplicaARN": "$copy",
        "Filters": [{"Key": "name", "Values": ["f", "a"]}],
        "Name": "first",
        "RemoveReplicaRegions": [AWAY],
        "ResourcePolicy": policy("*", "*"),
        "RotationRules": {"AutomaticallyAfterDays": 9},
        "SecretId": "$secret",
        "TagKeys": ["a"],
        "Tags": [{"Key": "c", "Value": "1"}],
        "VersionStage": "blue",
    },
    variants={
        "AddReplicaRegions.KmsKeyId": "alias/missing",
        "AddReplicaRegions.Region": "eu-west-2",
        "AutomaticallyAfterDays": 10,
        "BlockPublicPolicy": Fails(True),
        "ClientRequestToken": Changes(NEW, SecretString="9"),
        "CrossAccountPrimaryARN": Changes(ELSEWHERE, KmsKeyId="$key"),
        "CrossAccountReplicaARN": Fails(ELSEWHERE),
        "Description": "text",
        "Duration": "2h",
        "ExternalSecretRotationMetadata": Fails([{"Key": "a", "Value": "b"}]),
        "ExternalSecretRotationRoleArn": Fails(ROLE),
        "Filters.Key": "tag-key",
        "Filters.Values": ["f"],
        "ForceDeleteWithoutRecovery": True,
        "ForceOverwriteReplicaSecret": Changes(True, AddReplicaRegions=[{"Region": AWAY}]),
        "IncludeDeprecated": True,
        "IncludePlannedDeletion": True,
        "KmsKeyId": "$key",
        "MaxResults": 1,
        "MoveToVersionId": TWO,
        "Name": "second",
        "NextToken": Fails("wrong"),
        "PolicyName": Fails("other"),
        "RecoveryWindowInDays": 7,
        "RemoveFromVersionId": Fails(TWO),
        "RemoveReplicaRegions": ["eu-west-2"],
        "ReplicaRestriction": Fails("SameOrg"),
        "ReplicationRoleARN": Fails(ROLE),
        "ResourcePolicy": policy("secretsmanager:*"),
        "RotationLambdaARN": Fails(FUNCTION + "-missing"),
        "RotationToken": Fails("a" * 36),
        "ScheduleExpression": Fails("rate(1 day)"),
        "SecretBinary": Changes(b"8", SecretString=None),
        "SecretId": Fails("missing"),
        "SecretIdList": Changes(["another"], SecretIdList=["first"], Filters=None),
        "SecretString": "8",
        "SortBy": "name",
        "SortOrder": "desc",
        "TagKeys": ["b"],
        "Tags.Key": "d",
        "Tags.Value": "2",
        "Type": Fails("SalesforceClientSecret"),
        "VersionId": ONE,
        "VersionStage": "AWSPREVIOUS",
        "VersionStages": ["blue"],
    },
    cases={
        "AssociateCrossAccountReplica": Case(ReplicaRestriction="NoRestriction"),
        "BatchGetSecretValue": Case("more", Filters=[{"Key": "name", "Values": ["f", "a"]}]),
        "CreateSecret": Case("in_the_way"),
        "DeleteResourcePolicy": Case("attached"),
        "DisassociateCrossAccountReplica": Case("associated"),
        "ListSecretVersionIds": Case("more"),
        "ListSecrets": Case("more"),
        "PutSecretValue": Case(SecretString="9", vary={"SecretBinary": Fails(b"8")}),
        "RemoveRegionsFromReplication": Case("replicated"),
        "ReplicateSecretToRegions": Case("in_the_way"),
        "RotateSecret": Case("with_the_function", rotation, {"ClientRequestToken": NEW}, RotationLambdaARN=FUNCTION),
        "StopReplicationToReplica": Case("at_the_replica"),
        "UpdateSecretVersionStage": Case(MoveToVersionId=ONE, vary={"VersionStage": "green"}),
        "ValidateResourcePolicy": Case(observe=lambda *_: None),
    },
    harmless={"ListResourcePolicies.MaxResults": "a secret has at most one policy"},
    # Passwords are random, and RotateImmediately shows only in invocations. The Rust tests cover them.
    skipped=(
        "ExcludeCharacters",
        "ExcludeLowercase",
        "ExcludeNumbers",
        "ExcludePunctuation",
        "ExcludeUppercase",
        "IncludeSpace",
        "PasswordLength",
        "RequireEachIncludedType",
        "RotateImmediately",
    ),
)
