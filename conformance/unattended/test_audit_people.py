"""The audit log names who shared a resource and with whom, and who unsealed the server."""

import json
import os
import pathlib
import pwd
import subprocess

import pytest
from audited_server import ACCOUNT, AuditedServer
from production import Production

pytestmark = pytest.mark.long


def test_a_resource_finds_who_changed_its_access(tmp_path: pathlib.Path) -> None:
    with AuditedServer(tmp_path) as server:
        server.start()
        variables = {"AWS_ENDPOINT_URL": server.endpoint, "AWS_ACCESS_KEY_ID": ACCOUNT}

        def run(words: str) -> str:
            command = [*server.program, *words.split()]
            done = subprocess.run(command, env=os.environ | variables, cwd=tmp_path, capture_output=True, text=True)
            assert done.returncode == 0, done.stderr
            return done.stdout

        def changes(name: str) -> list[str]:
            """Returns the lines without their ID and time, which are the same on the server and through the API."""
            options = f"--key={name} --operation=AllowAccess --operation=RevokeAccess --operation=RemovePrincipal"
            remote = run(f"audit list {options} --endpoint-url={server.endpoint}").splitlines()
            local = server.command("audit", "list", *options.split()).splitlines()
            assert [line for line in local if not line.startswith("strongroom: ")] == remote[::-1]
            return [line.split(" ", 2)[2] for line in reversed(remote)]

        key = server.kms.create_key()["KeyMetadata"]
        server.kms.create_alias(AliasName="alias/orders", TargetKeyId=key["Arn"])
        secret = server.client("secretsmanager").create_secret(Name="billing/db", SecretString="a")["ARN"]
        server.client("secretsmanager").create_secret(Name="payroll/db", SecretString="a")
        server.client("iam").create_user(UserName="dave")
        for words in ("--secret billing/db", "--secret billing/*", "--secret payroll/*", "--key orders"):
            run(f"allow dave {words}")
        run("revoke dave --secret payroll/*")
        run("user remove dave --yes")

        root = f"us-east-1 arn:aws:iam::{ACCOUNT}:root 127.0.0.1 Success"
        for name in ("billing/db", secret):
            single, folder, *removal = changes(name)
            assert single.startswith(f"strongroom:AllowAccess {root} secret:billing/db for dave")
            assert folder.startswith(f"strongroom:AllowAccess {root} secret:billing/* for dave")
            assert removal and all(line.startswith("strongroom:RemovePrincipal") for line in removal)
        assert changes("payroll/db")[-1].startswith(f"strongroom:RevokeAccess {root} secret:payroll/* for dave")
        for name in ("orders", key["KeyId"]):
            assert changes(name)[0].startswith(f"strongroom:AllowAccess {root} key:orders {key['Arn']} for dave")


def test_unsealing_and_wrong_secrets_are_recorded_with_their_operator(tmp_path_factory: pytest.TempPathFactory) -> None:
    server, other = (Production(tmp_path_factory.mktemp("p")) for _ in range(2))
    operator = f"unix:{pwd.getpwuid(os.geteuid()).pw_name}"
    server.start()
    try:
        server.give(other.shares[0], status=1)
        server.give(*server.shares[1:4])
        server.run(server.program, "domain", "rotate", "--config", "server.toml")
        server.operate("seal")
    finally:
        server.stop()
    listing = [server.program, "audit", "list", "--config", "server.toml", f"--principal={operator}"]
    printed = server.run(*listing, "--json")
    logged = [json.loads(line) for line in printed.splitlines()]
    assert [(event["eventName"], event.get("errorCode")) for event in logged[:4]] == [
        ("UnsealDomain", "WrongShare"),
        ("SubmitShare", None),
        ("SubmitShare", None),
        ("UnsealDomain", None),
    ]
    assert [event["serviceEventDetails"]["share"] for event in logged[1:4]] == ["2", "3", "4"]
    assert {"RotateDomain", "SealDomain"} <= {event["eventName"] for event in logged}
    assert not any(share.rsplit("-", 1)[-1] in printed for share in server.shares + other.shares)
    assert f"{operator} - WrongShare" in server.run(*listing)
