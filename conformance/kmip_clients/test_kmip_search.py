"""The name of an object finds all its events."""

import json
import os
import subprocess

import kmip_gateway
import kmip_service
import pytest


@pytest.mark.long
def test_a_name_finds_denied_calls_and_those_under_another_name(dev: kmip_gateway.Dev) -> None:
    iam = dev.client("iam")
    client = kmip_service.Client.enroll(iam, dev.folder / "data" / kmip_service.SOCKET, "audited")
    client.create("unrelated")
    key = client.create("earlier")
    client.call("Destroy", UniqueIdentifier=key)
    kmip_gateway.command(dev.env, "restore", "audited", key, "--name=later")
    iam.detach_user_policy(UserName="audited", PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
    client.call("Get", UniqueIdentifier=key)

    for source in (f"--endpoint-url={dev.endpoint}", f"--data={dev.folder / 'data'}"):
        for name in (key, "earlier", "later"):
            command = [os.environ["STRONGROOM"], "audit", "list", "--json", source, "--key", name]
            events = map(json.loads, subprocess.check_output(command, env=dev.env).splitlines())
            found = sorted((event["eventName"], "errorCode" in event) for event in events)
            assert found == [("Create", False), ("Destroy", False), ("Get", True), ("RestoreObject", False)], name
        command = [os.environ["STRONGROOM"], "audit", "list", source, "--key=later", "--outcome=denied"]
        assert b"kmip:Get" in subprocess.check_output(command, env=dev.env)
