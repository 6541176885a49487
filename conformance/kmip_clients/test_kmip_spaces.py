"""The KMS key of a space, and `strongroom kmip move`."""

import hashlib
import json
import os
import signal
import ssl
import subprocess
import time
from collections.abc import Mapping
from pathlib import Path

import dev_server
import kmip_service
import pytest
from journal_site import Site
from kmip_gateway import Dev, Identity, command, self_signed
from kmip_nodes import administrator, gateway_of, new_client
from kmip_objects import DENIED, create, material
from kmip_wire import connect
from secret_clients import allow, create_user


def new_key(kms: dev_server.Client) -> str:
    return str(kms.create_key()["KeyMetadata"]["Arn"])


def keys_in_use(env: Mapping[str, str], space: str) -> set[str]:
    return {listed["KeyArn"] for listed in json.loads(command(env, "objects", "--space", space, "--json"))}


def enroll_with_iam(iam: dev_server.Client, folder: Path, space: str, key: str | None) -> Identity:
    """Enrolls a client without giving its space a key, as earlier releases did."""
    identity, name, tags = self_signed(folder), folder.name, {"kmip:space": space, "kmip:key": key}
    iam.create_user(UserName=name, Tags=[{"Key": tag, "Value": value} for tag, value in tags.items() if value])
    resources = {"kmip:*": "*", "kms:*": key}
    statements = [{"Effect": "Allow", "Action": action, "Resource": arn} for action, arn in resources.items() if arn]
    policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
    iam.put_user_policy(UserName=name, PolicyName="kmip", PolicyDocument=policy)
    iam.upload_signing_certificate(UserName=name, CertificateBody=identity.certificate.read_text())
    return identity


def test_a_replica_shares_the_key_of_its_space(dev: Dev) -> None:
    kms = dev.client("kms")
    arn = new_key(kms)
    identities = dev.enroll("primary", "--key", arn), dev.enroll("replica", "--space=primary")
    dev.client("iam").tag_user(UserName="replica", Tags=[{"Key": "kmip:key", "Value": "alias/aws/kmip"}])
    with connect(dev.gateway, identities[0]) as primary, connect(dev.gateway, identities[1]) as replica:
        keys = [create(replica, "first"), create(primary, "second")]
        assert all(material(primary, key) == material(replica, key) for key in keys)
        kms.disable_key(KeyId=arn)
        assert [replica.reason("get", unique_identifier=key) for key in keys] == [DENIED] * 2


def test_a_key_that_a_client_could_not_use_is_refused(dev: Dev, tmp_path: Path) -> None:
    kms, iam = dev.client("kms"), dev.client("iam")
    own, write_only = new_key(kms), new_key(kms)
    policy = json.loads(kms.get_key_policy(KeyId=write_only)["Policy"])
    policy["Statement"].append({"Effect": "Deny", "Principal": "*", "Action": "kms:Decrypt", "Resource": "*"})
    kms.put_key_policy(KeyId=write_only, Policy=json.dumps(policy))
    files = [f"--server-ca={dev.gateway.ca}", f"--output={tmp_path}"]
    with connect(dev.gateway, dev.enroll("steady", "--key", own)) as client:
        users = iam.list_users()["Users"]
        for key, cause in [
            (write_only, "kms:Decrypt on resource"),
            ("alias/aws/s3", "could not use the key"),
            (new_key(dev_server.client(dev.endpoint, "kms", "test", "eu-west-1")), "the gateway serves us-east-1"),
        ]:
            assert cause in command(dev.env, "enroll", "unlucky", "--key", key, *files, status=1)
            assert cause in command(dev.env, "move", "steady", "--key", key, status=1)
        joining = ["enroll", "unlucky", "--space=steady", "--key=alias/aws/kmip", *files]
        assert f"uses the key {own}" in command(dev.env, *joining, status=1)
        assert "no clients or objects" in command(dev.env, "move", "mistyped", "--key", own, status=1)
        create(client, "after")
    assert (iam.list_users()["Users"], keys_in_use(dev.env, "steady")) == (users, {own})
    assert iam.list_user_policies(UserName="steady")["PolicyNames"] == ["kmip"]


@pytest.mark.long
def test_a_space_that_mixes_keys_works_and_is_reported_until_it_is_moved(site: Site) -> None:
    node = site.begin(site.single("a"))
    server, env, iam, arn = gateway_of(node), administrator(node), node.connect("iam"), new_key(node.connect("kms"))
    with (
        connect(server, enroll_with_iam(iam, site.folder / "db", "db", arn)) as primary,
        connect(server, enroll_with_iam(iam, site.folder / "db-2", "db", None)) as replica,
    ):
        keys = [create(primary, "first")]
        node.reports("kmip_keys_mixed", "space db", "strongroom kmip move db --region us-east-1 --key")
        files = [f"--server-ca={server.ca}", f"--output={site.folder}"]
        assert "several KMS keys" in command(env, "enroll", "db-3", "--space=db", *files, status=1)
        keys += [create(replica, "second"), create(replica, "third")]
        fetched = [material(primary, key) for key in keys]
        assert "Objects moved: 2." in command(env, "move", "db", "--region", "us-east-1", "--key", arn)
        create(replica, "fourth")
        assert ([material(replica, key) for key in keys], keys_in_use(env, "db")) == (fetched, {arn})
        node.ends("kmip_keys_mixed")


@pytest.mark.long
def test_a_move_leaves_a_client_working_in_another_region(dev: Dev) -> None:
    path, iam = dev.folder / "data" / kmip_service.SOCKET, dev.client("iam")
    identity = enroll_with_iam(iam, dev.folder / "roaming", "roaming", None)
    fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(identity.certificate.read_text())).hexdigest()
    regions = ["us-east-1", "eu-west-1"]
    clients = [kmip_service.Client(path, f"Strongroom-Kmip {fingerprint} {region} 127.0.0.1") for region in regions]
    keys = [client.create("first") for client in clients]
    for region in regions:
        command(dev.env, "move", "roaming", "--key", new_key(dev_server.client(dev.endpoint, "kms", "test", region)))
        for client, key in zip(clients, keys, strict=True):
            assert "Object" in client.call("Get", UniqueIdentifier=key)
            client.create(region)


def test_a_namesake_gets_no_objects_of_another_region(dev: Dev, tmp_path: Path) -> None:
    identity = enroll_with_iam(dev.client("iam"), dev.folder / "abroad", "abroad", None)
    fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(identity.certificate.read_text())).hexdigest()
    path = dev.folder / "data" / kmip_service.SOCKET
    kmip_service.Client(path, f"Strongroom-Kmip {fingerprint} eu-west-1 127.0.0.1").create("left")
    subprocess.run([os.environ["STRONGROOM"], "user", "remove", "abroad", "--yes"], env=dev.env, check=True)
    files = [f"--server-ca={dev.gateway.ca}", f"--output={tmp_path}"]
    assert "pass --space abroad" in command(dev.env, "enroll", "abroad", *files, status=1)
    user = create_user(dev.client("iam"), allow("iam:*"))
    blind = {**dev.env, "AWS_ACCESS_KEY_ID": user["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": user["SecretAccessKey"]}
    assert "kmip:DescribeSpace" in command(blind, "enroll", "abroad", *files, status=1)
    command(blind, "enroll", "abroad", "--space", "abroad", *files)


def test_a_kill_during_a_move_loses_no_object(site: Site) -> None:
    node = site.begin(site.single("a"))
    server, env, kms, iam = gateway_of(node), administrator(node), node.connect("kms"), node.connect("iam")
    first, second, third = (new_key(kms) for _ in range(3))
    with connect(server, new_client(node, server, "--key", first)) as client:
        fetched = {key: material(client, key) for key in (create(client, f"key-{number}") for number in range(40))}
        line = [os.environ["STRONGROOM"], "kmip", "move", "db", "--key", second]
        with subprocess.Popen(line, env=os.environ | env) as move:
            # The command advances only in steps, so it cannot finish unobserved.
            while move.poll() is None:
                move.send_signal(signal.SIGSTOP)
                has_begun = second in str(iam.list_user_tags(UserName="db")) and second in keys_in_use(env, "db")
                move.send_signal(signal.SIGCONT)
                if has_begun:
                    node.kill()
                    break
                time.sleep(0.01)
        assert move.returncode == 1
        node.start()
        assert keys_in_use(env, "db") == {first, second}
        assert {key: material(client, key) for key in fetched} == fetched

        destroyed = next(iter(fetched))
        client.call("destroy", unique_identifier=destroyed)
        command(env, "move", "db", "--key", third)
        for former in (first, second):
            kms.disable_key(KeyId=former)
        command(env, "restore", "db", destroyed)
        assert {key: material(client, key) for key in fetched} == fetched
