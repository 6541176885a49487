"""Compares our AWS managed policies with moto's copies of AWS's, for every action that we serve.

To follow AWS, update bench/peers/moto.txt, and edit crates/daemon/core/src/identity/aws_managed until this test passes.
"""

import json
import os
import re
from pathlib import Path

import api_reference
import dev_server
import pytest
from clients import fresh_account
from console_server import Json

# The server checks these, but the reference lists them for no operation.
FURTHER_ACTIONS = {
    "s3:GetObjectAttributes",
    "s3:GetObjectVersionAttributes",
    "secretsmanager:AcceptCrossAccountReplication",
}
# These credentials obtain certificates, which is more than reading.
WITHHELD = ["ReadOnlyAccess lacks Allow acm:GetAcmeExternalAccountBindingCredentials on *"]
# AWS has no list of HSM keys. Both policies can already read their labels and users in the event history.
# Nor has it protections, which the key report shows.
ADDED = [
    f"{name} adds Allow strongroom:{action} on *"
    for name in ("ReadOnlyAccess", "SecurityAudit")
    for action in ("ListHsmKeys", "ListProtectedResources")
]


def served_actions() -> set[str]:
    # AWS has no KMIP service, so its policies cannot name it.
    pages = (page for page in api_reference.FOLDER.iterdir() if page.stem != "kmip")
    operations = (operation for page in pages for operation in api_reference.operations_of(page).values())
    return FURTHER_ACTIONS | {action for operation in operations for action in operation.permissions}


def published_policies() -> Json:
    """Reads moto's data file, which holds one JSON string."""
    file = Path(os.environ["MOTO_SOURCES"], "moto/iam/aws_managed_policies.py")
    return dict(json.loads(file.read_text().split('"""')[1]))


def texts(values: object) -> list[str]:
    listed = values if isinstance(values, list) else [values]
    return sorted(value if isinstance(value, str) else json.dumps(value) for value in listed)


def matching_actions(statement: Json, actions: set[str]) -> list[str]:
    patterns = "|".join(texts(statement.get("Action") or statement["NotAction"]))
    listed = re.compile(patterns.replace("*", ".*").replace("?", "."), re.IGNORECASE)
    return [action for action in actions if bool(listed.fullmatch(action)) == ("Action" in statement)]


def scopes(statement: Json) -> list[str]:
    """Returns each resource of a statement, followed by its conditions."""
    conditions = sorted(
        f" if {operator} {key} {texts(values)}"
        for operator, keys in statement.get("Condition", {}).items()
        for key, values in keys.items()
    )
    resources = statement.get("Resource") or f"all but {texts(statement['NotResource'])}"
    return [resource + "".join(conditions) for resource in texts(resources)]


def permissions(document: Json, actions: set[str]) -> set[str]:
    """Returns one line for each effect, action and scope, without those that an unlimited statement covers."""
    statements = document["Statement"]
    rules = {
        (f"{statement['Effect']} {action}", scope)
        for statement in (statements if isinstance(statements, list) else [statements])
        for action in matching_actions(statement, actions)
        for scope in scopes(statement)
    }
    return {f"{rule} on {'*' if (rule, '*') in rules else scope}" for rule, scope in rules}


def test_they_have_aws_s_permissions_for_the_actions_that_we_serve(tmp_path_factory: pytest.TempPathFactory) -> None:
    actions, published = served_actions(), published_policies()
    differences: list[str] = []
    with dev_server.running(tmp_path_factory.mktemp("m")) as endpoint:
        iam = dev_server.client(endpoint, "iam", fresh_account())
        for policy in iam.get_paginator("list_policies").paginate(Scope="AWS").search("Policies"):
            name = policy["PolicyName"]
            assert policy["Arn"] == f"arn:aws:iam::aws:policy{published[name]['Path']}{name}"
            version = iam.get_policy_version(PolicyArn=policy["Arn"], VersionId=policy["DefaultVersionId"])
            ours = permissions(version["PolicyVersion"]["Document"], actions)
            theirs = permissions(published[name]["Document"], actions)
            differences += [f"{name} lacks {rule}" for rule in sorted(theirs - ours)]
            differences += [f"{name} adds {rule}" for rule in sorted(ours - theirs)]
    assert sorted(differences) == sorted(WITHHELD + ADDED)
