"""The words that all commands share, and the commands that the main help omits."""

import re
from pathlib import Path

import pytest
from workload import CLIENT
from workstation import Workstation


@pytest.fixture
def me(tmp_path: Path) -> Workstation:
    return Workstation(tmp_path)


def listed(me: Workstation, command: str = "") -> set[str]:
    return set(re.findall(r"^  ([a-z][\w-]*)  ", me.run(f"{command} --help").decode(), re.MULTILINE))


@pytest.mark.long
def test_synonyms_work_but_are_not_listed(me: Workstation) -> None:
    me.run("key add --alias files")
    assert me.json("key show files") == me.json("key describe files")
    me.run("key remove files -y")
    assert me.client("kms").describe_key(KeyId="alias/files")["KeyMetadata"]["KeyState"] == "PendingDeletion"
    for command in ["user create dave", "group create shop", "secret put s", "parameter put /p"]:
        me.run(command, b"value")
    for kind, removal in [("user", "delete dave"), ("group", "delete shop"), ("secret", "remove s")]:
        assert "--yes" in me.refused(f"{kind} {removal}")
        me.run(f"{kind} {removal} -y")
        assert me.json(f"{kind} list") == []
    me.run("parameter remove /p -y")
    me.refused("parameter get /p")
    assert listed(me, "key") & {"create", "add", "remove", "show"} == {"create"}


@pytest.mark.long
def test_commands_that_the_main_help_omits_have_their_own_help(me: Workstation) -> None:
    names = listed(me)
    assert {"secret", "setup"} <= names
    for name in ["init", "credentials", "encrypt-secret", "env", "man"]:
        assert name not in names
        assert f"Usage: strongroom {name}".encode() in me.run(f"help {name}")


def test_create_never_overwrites_and_every_removal_takes_yes(me: Workstation) -> None:
    for kind, name in [("secret", "s"), ("parameter", "/p")]:
        me.run(f"{kind} add {name}", b"first")
        assert "exists, and was not changed" in me.refused(f"{kind} create {name}", b"second")
        assert me.run(f"{kind} get {name}") == b"first"
        assert not listed(me, kind) & {"add", "create"}
    me.run("key create --alias files")
    me.run("alias remove files -y")
    assert "alias/files" not in me.run("alias list").decode()
    for command in ["slot delete a -y", "node delete a --yes", "account guardrail show --account 111122223333"]:
        assert "cannot reach a server" in me.refused(f"{command} --data absent"), command


@pytest.mark.long
def test_the_client_advises_only_commands_that_it_has(me: Workstation) -> None:
    me.program = str(CLIENT)
    no_key = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
    texts = [
        me.refused("key list", AWS_ENDPOINT_URL="http://127.0.0.1:9"),
        me.refused("key list", AWS_ENDPOINT_URL="https://127.0.0.1:9"),
        me.refused("key list", **no_key),
        me.refused("key list", **no_key, AWS_ENDPOINT_URL=""),
        me.refused("key list", AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="other"),
        me.refused("key list --profile absent"),
        me.refused("secret get absent"),
    ]
    names = listed(me)
    for name in names:
        texts += [me.run(f"{name} {action} --help").decode() for action in {"", *listed(me, name)} - {"help"}]
    advised = {name for text in texts for name in re.findall(r"strongroom ([a-z][a-z-]+)", text)}
    assert "login" in advised and advised <= names | {"help"}
    assert "only the client" in me.refused("--profile staging status")
