"""Who reaches an object, and how an administrator gets it back."""

import json
import os

import dev_server
import kmip_service
import pytest
from copies import CopiedServer
from deployment import eventually
from kmip.core import enums
from kmip_gateway import Dev, Identity, command
from kmip_objects import DENIED, NOT_FOUND, create, locate, material
from kmip_wire import attributes, connect, only


def test_clients_are_isolated_and_disabling_a_kms_key_stops_the_next_get(dev: Dev) -> None:
    kms = dev.client("kms")
    arn = kms.create_key()["KeyMetadata"]["Arn"]
    identities = dev.enroll("owner", "--key", arn), dev.enroll("neighbor")
    dev.client("iam").attach_user_policy(UserName="neighbor", PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
    with connect(dev.gateway, identities[0]) as owner, connect(dev.gateway, identities[1]) as neighbor:
        key, other = create(owner, "master"), create(neighbor, "master")
        assert locate(neighbor) == locate(neighbor, "master") == [other]
        for operation in ("get", "get_attributes", "activate", "destroy"):
            assert neighbor.reason(operation, unique_identifier=key) == NOT_FOUND
        owner.call("activate", unique_identifier=key)
        fetched = material(owner, key)

        kms.disable_key(KeyId=arn)
        assert owner.reason("get", unique_identifier=key) == DENIED
        state = owner.call("get_attributes", unique_identifier=key, attribute_name=["State", "Digest"])
        assert only(state, "attribute", "attribute_value") == enums.State.ACTIVE.value
        assert material(neighbor, other) != fetched
        kms.enable_key(KeyId=arn)
        assert material(owner, key) == fetched


@pytest.mark.long
def test_an_administrator_restores_a_destroyed_object(dev: Dev) -> None:
    with connect(dev.gateway, dev.enroll("careless")) as client:
        key = create(client, "master")
        fetched = material(client, key)
        client.call("destroy", unique_identifier=key)
        assert client.reason("get", unique_identifier=key) == NOT_FOUND
        [listed] = json.loads(command(dev.env, "objects", "--space", "careless", "--json"))
        assert (listed["UniqueIdentifier"], listed["State"]) == (key, "Destroyed")

        usurper = create(client, "master")
        assert "Another object has the name" in command(dev.env, "restore", "careless", key, status=1)
        assert " Active " in command(dev.env, "restore", "careless", key, "--name", "former", "--activate")
        assert (locate(client, "former"), material(client, key)) == ([key], fetched)
        assert key in command(dev.env, "objects")

        assert "Another object has the name" in command(dev.env, "rename", "careless", key, "master", status=1)
        command(dev.env, "rename", "careless", usurper, "mistake")
        command(dev.env, "rename", "careless", key, "master")
        assert [locate(client, name) for name in ("master", "mistake", "former")] == [[key], [usurper], []]
        assert "Revoke it before" in command(dev.env, "destroy", "careless", key, status=1)
        assert " Deactivated " in command(dev.env, "revoke", "careless", key)
        assert " Compromised " in command(dev.env, "revoke", "careless", key, "--compromised")
        assert " Destroyed " in command(dev.env, "destroy", "careless", key)
        assert "is destroyed" in command(dev.env, "destroy", "careless", key, status=1)
        assert locate(client) == [usurper]


@pytest.mark.parametrize(("size", "length"), [(128, 256), (128, 1024), (16, 256)])
def test_an_aes_key_of_another_length_is_stored_but_not_used(
    dev: Dev, identity: Identity, size: int, length: int
) -> None:
    value = os.urandom(size)
    block = {"key_format_type": enums.KeyFormatType.RAW, "key_value": {"key_material": value}}
    block |= {"cryptographic_algorithm": enums.CryptographicAlgorithm.AES, "cryptographic_length": length}
    with connect(dev.gateway, identity) as client:
        done = client.call("register", object_type=enums.ObjectType.SYMMETRIC_KEY, symmetric_key={"key_block": block})
        [key], gcm = done["unique_identifier"], {"block_cipher_mode": enums.BlockCipherMode.GCM}
        assert material(client, key) == value
        client.call("activate", unique_identifier=key)
        reason = client.reason("encrypt", unique_identifier=key, cryptographic_parameters=gcm, data=b"data")
        assert reason == enums.ResultReason.CRYPTOGRAPHIC_FAILURE.value


def test_deleting_an_attribute_keeps_the_indexes_of_the_others(dev: Dev, identity: Identity) -> None:
    with connect(dev.gateway, identity) as client:
        key = create(client, "tagged")
        named = {"unique_identifier": key, "attribute_name": "x-tag"}
        for value in "abc":
            client.call("add_attribute", unique_identifier=key, attribute=attributes({"x-tag": value}))
        for index, value in enumerate("ab"):
            deleted = client.call("delete_attribute", **named, attribute_index=index)
            assert only(deleted, "attribute", "attribute_value") == value
        assert client.reason("delete_attribute", **named) == NOT_FOUND
        client.call("add_attribute", unique_identifier=key, attribute=attributes({"x-tag": "d"}))
        found = client.call("get_attributes", unique_identifier=key)["attribute"]
        tags = [one for one in found if one["attribute_name"] == ["x-tag"]]
        assert [one["attribute_value"] + one.get("attribute_index", []) for one in tags] == [["d"], ["c", 2]]
        for name in ("State", "Digest", "Initial Date", "Cryptographic Usage Mask"):
            assert client.reason("delete_attribute", unique_identifier=key, attribute_name=name) == DENIED


def test_the_socket_serves_only_the_kmip_calls_of_its_account(dev: Dev) -> None:
    path = dev.folder / "data" / kmip_service.SOCKET
    client = kmip_service.Client.enroll(dev.client("iam"), path, "almighty")
    key = client.create("audited")
    foreign = kmip_service.Client.enroll(dev_server.client(dev.endpoint, "iam", "111122223333"), path, "almighty")
    for target, authorization in [
        ("Kmip.Locate", foreign.authorization),
        ("Kmip.ListObjects", client.authorization),
        ("TrentService.ListKeys", client.authorization),
        ("TrentService.ListKeys", "Strongroom-Service Region=us-east-1, Account=000000000000"),
    ]:
        assert kmip_service.post(path, target, authorization, {})["__type"] == "AuthenticationNotSuccessful"

    trail, wanted = dev.client("cloudtrail"), [{"AttributeKey": "EventName", "AttributeValue": "Create"}]

    def addresses() -> list[str]:
        events = (event["CloudTrailEvent"] for event in trail.lookup_events(LookupAttributes=wanted)["Events"])
        return [json.loads(event)["sourceIPAddress"] for event in events if key in event]

    eventually(lambda: addresses() == ["192.0.2.7"])


@pytest.mark.long
def test_a_restored_server_gives_destroyed_objects_another_30_days(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder, options = tmp_path_factory.mktemp("r"), ("--kmip", "127.0.0.1:0")
    with CopiedServer(folder / "original", *options) as original, CopiedServer(folder / "copy", *options) as copy:
        original.open()
        iam = dev_server.client(original.endpoint, "iam", "test")
        client = kmip_service.Client.enroll(iam, original.data / kmip_service.SOCKET, "db")
        rescued, lost = client.create("rescued"), client.create("lost")
        fetched = client.call("Get", UniqueIdentifier=rescued)["Object"]
        for key in (rescued, lost):
            client.call("Destroy", UniqueIdentifier=key)
        copy.restore(original.back_up())
        copy.advance(40)
        assert {arn.rpartition("/")[2] for arn in copy.held_work("--yes")["postponed-deletion"]} == {rescued, lost}

        copy.advance(29)
        env = {"AWS_ENDPOINT_URL": copy.endpoint, "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"}
        command(env, "restore", "db", rescued)
        copy.advance(2)
        eventually(lambda: lost not in command(env, "objects"))
        client.path = copy.data / kmip_service.SOCKET
        assert client.call("Get", UniqueIdentifier=rescued)["Object"] == fetched
