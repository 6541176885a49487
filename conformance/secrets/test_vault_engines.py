"""Transit and KV deletion. A real OpenBao gets the same requests, and is the oracle."""

import base64
import contextlib
import hashlib
import http.client
import json
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import dev_server
import hvac
import openbao
import pytest
import requests
import vault_port
from botocore.exceptions import ClientError
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from deployment import eventually
from dev_server import Client
from secret_clients import allow, create_user, policy
from vault_port import Port, send
from vault_transcript import Transcript, differences
from workstation import Workstation


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


TEXT, OTHER = encode(b"text"), encode(b"other")


@pytest.fixture(scope="module")
def bao(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Client]:
    with openbao.running(tmp_path_factory.mktemp("b")) as client:
        client.sys.enable_secrets_engine("transit")
        openbao.mount(client, "kv")
        yield client


@pytest.fixture(scope="module")
def port(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Port]:
    with vault_port.running(tmp_path_factory.mktemp("p")) as port:
        yield port


@pytest.fixture
def me(tmp_path: Path, port: Port) -> Workstation:
    return Workstation(tmp_path, port.endpoint)


@pytest.fixture
def ours(port: Port, me: Workstation) -> Client:
    return port.client(me, "kms:*", "secretsmanager:*")


def encrypt_and_rotate(call: Transcript) -> None:
    call("GET transit/keys/a.b")
    call("POST transit/decrypt/a.b", ciphertext="vault:v1:AAAA")
    old = call("POST transit/encrypt/a.b", plaintext=TEXT, associated_data=OTHER)["ciphertext"]
    call("POST transit/keys/a.b", type="ed25519")
    call("POST transit/keys/a.b/rotate")
    call("POST transit/decrypt/a.b", ciphertext=old, associated_data=OTHER, context=TEXT)
    call("POST transit/decrypt/a.b", ciphertext=old, associated_data=TEXT)
    for damaged in [old[:-8], old.replace(":v1:", ":v2:"), old.replace(":v1:", ":v3:"), old[6:], "vault:v1:!", ""]:
        call("POST transit/decrypt/a.b", ciphertext=damaged, associated_data=OTHER)
    for plaintext in ["", TEXT + "\n", encode(bytes(100_000))]:
        made = call("POST transit/encrypt/a.b", plaintext=plaintext)["ciphertext"]
        call("POST transit/decrypt/a.b", ciphertext=call("POST transit/rewrap/a.b", ciphertext=made)["ciphertext"])
    call("POST transit/encrypt/a.b", context=TEXT)
    for version in [3, 2]:
        call("POST transit/keys/a.b/config", min_decryption_version=version)
    call("POST transit/decrypt/a.b", ciphertext=old, associated_data=OTHER)
    call("DELETE transit/keys/a.b")
    call("POST transit/keys/a.b/config", deletion_allowed=True)
    call("DELETE transit/keys/a.b")
    call("GET transit/keys/a.b")
    call("POST transit/keys/a.b")


def derive_in_batches(call: Transcript) -> None:
    call("POST transit/keys/derived", derived=True)
    call("POST transit/encrypt/derived", plaintext=TEXT)
    items = [{"plaintext": TEXT, "context": TEXT, "reference": "first"}, {"plaintext": "!", "context": TEXT}]
    made = call("POST transit/encrypt/derived", batch_input=items)["batch_results"][0]["ciphertext"]
    call("POST transit/encrypt/derived", batch_input=items, partial_failure_response_code=207)
    call("POST transit/encrypt/derived", batch_input=[])
    call("POST transit/decrypt/derived", batch_input=[{"ciphertext": made, "context": it} for it in [TEXT, OTHER]])
    call("POST transit/datakey/wrapped/derived", context=TEXT)
    call("POST transit/datakey/wrapped/derived", context=TEXT, bits=100)
    mac = call("POST transit/hmac/derived/sha2-512", input=TEXT)["hmac"]
    call("POST transit/keys/derived/rotate")
    call("POST transit/verify/derived/sha2-512", batch_input=[{"input": it, "hmac": mac} for it in [TEXT, OTHER]])


def sign_and_verify(call: Transcript) -> None:
    for kind in ["ecdsa-p256", "ecdsa-p384", "ed25519", "rsa-2048"]:
        call(f"POST transit/keys/{kind}", type=kind)
        for options in [{}, {"marshaling_algorithm": "jws"}, {"signature_algorithm": "pkcs1v15"}]:
            signature = call(f"POST transit/sign/{kind}", input=TEXT, **options)["signature"]
            for text in [TEXT, OTHER]:
                call(f"POST transit/verify/{kind}", input=text, signature=signature, **options)
    call("POST transit/encrypt/ed25519", plaintext=TEXT)


def delete_and_undelete(call: Transcript) -> None:
    for number in [1, 2]:
        call("POST kv/data/a", data={"n": number})
    changes: list[tuple[str, dict[str, object]]] = [
        ("DELETE kv/data/a", {}),
        ("POST kv/delete/a", {"versions": [1]}),
        ("POST kv/undelete/a", {"versions": [2]}),
        ("DELETE kv/data/a", {}),
        ("POST kv/data/a", {"data": {"n": 3}, "options": {"cas": 2}}),
        ("DELETE kv/metadata/a", {}),
        ("DELETE kv/data/absent", {}),
    ]
    for line, body in changes:
        call(line, **body)
        for path in ["data/a", "data/a?version=1", "metadata/a"]:
            call(f"GET kv/{path}")
    call("POST kv/data/hidden/only", data={"n": 1})
    call("DELETE kv/data/hidden/only")
    assert call("GET kv/metadata/hidden?list=true")["keys"] == ["only"]


def prune_and_destroy(call: Transcript) -> None:
    writes: list[tuple[str, dict[str, object]]] = [("POST kv/data/b", {"data": {"n": n}}) for n in range(1, 6)]
    changes: list[tuple[str, dict[str, object]]] = [
        ("POST kv/metadata/b", {"max_versions": 3, "delete_version_after": "0s", "custom_metadata": {}}),
        *writes,
        ("POST kv/destroy/b", {"versions": [3, 9]}),
        ("POST kv/undelete/b", {"versions": [3, 9]}),
        ("POST kv/destroy/b", {"versions": [5]}),
        ("POST kv/destroy/b", {"versions": [4]}),
        ("POST kv/destroy/b", {"versions": []}),
        ("POST kv/metadata/b", {"cas_required": True}),
        ("POST kv/data/b", {"data": {"n": 6}}),
        ("POST kv/data/b", {"data": {"n": 6}, "options": {"cas": 0}}),
        ("POST kv/data/b", {"data": {"n": 6}, "options": {"cas": "5"}}),
    ]
    for line, body in changes:
        call(line, **body)
        for path in ["data/b", *[f"data/b?version={number}" for number in range(1, 7)], "metadata/b"]:
            call(f"GET kv/{path}")
    call("POST kv/metadata/b", max_versions=1, cas_required=False)
    call("POST kv/data/b", data={"n": 7})
    for path in ["data/b", "data/b?version=6", "metadata/b"]:
        call(f"GET kv/{path}")
    for action in ["destroy", "undelete"]:
        call(f"POST kv/{action}/absent", versions=[1])


def patch_and_hash(call: Transcript) -> None:
    call("PATCH kv/data/c", data={"a": 1})
    call("POST kv/data/c", data={"a": 1, "b": {"c": 2, "d": 3}, "e": [4]})
    for options in [{}, {"cas": 1}, {"cas": 2}]:
        call("PATCH kv/data/c", data={"a": None, "b": {"c": None, "f": 5}, "e": {"g": None}}, options=options)
        call("GET kv/data/c")
    call("POST kv/metadata/c", cas_required=True)
    call("PATCH kv/data/c", data={"a": 1})
    call("PATCH kv/metadata/c", max_versions=7, custom_metadata={"a": "b"})
    for name in ["max_versions", "cas_required", "custom_metadata"]:
        call("PATCH kv/metadata/c", **{name: None})
        call("GET kv/metadata/c")
    for path in ["hash", "hash/sha3-384", "hash/md5"]:
        call(f"POST transit/{path}", input=TEXT)
        call(f"POST transit/{path}", input=TEXT, algorithm="sha2-512", format="base64")


@pytest.mark.long
@pytest.mark.parametrize(
    "scenario",
    [
        encrypt_and_rotate,
        pytest.param(derive_in_batches, marks=pytest.mark.long),
        pytest.param(sign_and_verify, marks=pytest.mark.long),
        delete_and_undelete,
        pytest.param(prune_and_destroy, marks=pytest.mark.long),
        pytest.param(patch_and_hash, marks=pytest.mark.long),
    ],
)
def test_answers_are_those_of_openbao(bao: Client, ours: Client, scenario: Any) -> None:  # noqa: ANN401 (a function)
    assert differences(scenario, ours, bao) == []


@pytest.mark.parametrize("kind", ["ecdsa-p256", "ecdsa-p384", "ecdsa-p521", "rsa-2048"])
@pytest.mark.long
def test_openbao_verifies_our_signatures_with_every_hash(bao: Client, ours: Client, kind: str) -> None:
    """The prehashed request is that of cosign."""
    public = send(ours, "POST transit/keys/k", {"type": kind})[1]["keys"]["1"]["public_key"]
    bao.write_data(f"transit/keys/our-{kind}/import", data={"type": kind, "public_key": public})
    for bits in [256, 384, 512]:
        digest = encode(hashlib.new(f"sha{bits}", b"text").digest())
        _, signed = send(
            ours, f"PUT transit/sign/k/sha2-{bits}", {"input": digest, "prehashed": True, "key_version": "0"}
        )
        body = {"input": TEXT, "signature": signed["signature"]}
        assert send(bao, f"PUT transit/verify/our-{kind}/sha2-{bits}", body) == (200, {"valid": True})


def test_what_is_lacking_is_refused_and_creates_nothing(ours: Client) -> None:
    for line, body, words in [
        ("POST transit/keys/k", {"exportable": True}, "exportable"),
        ("POST transit/keys/k", {"derived": True, "convergent_encryption": True}, "convergent"),
        ("POST transit/keys/k", {"type": "aes128-gcm96"}, "type must be"),
        ("POST transit/keys/k", {"auto_rotate_period": "24h"}, "auto_rotate_period"),
        ("POST transit/keys/k", {"external_key_ref": "a:b"}, "external_key_ref"),
        ("POST transit/encrypt/k", {"plaintext": TEXT, "convergent_encryption": True}, "convergent"),
        ("POST kv/keys/k", {"password": "hunter2"}, "KV version 1"),
        ("POST kv/metadata/k", {"max_versions": 1001}, "1,000"),
        ("POST kv/metadata/k", {"custom_metadata": {"a": "b" * 513}}, "512 bytes"),
        ("POST kv/metadata/k", {"delete_version_after": "1h"}, "delete_version_after"),
        ("POST transit/encrypt/k", {"batch_input": [{"plaintext": TEXT}] * 1001}, "1,000"),
        ("POST transit/encrypt/k", {"plaintext": encode(bytes(512 * 1024 + 1))}, "512 KiB"),
        ("PUT sys/policies/acl/app", {"policy": ""}, "strongroom allow"),
    ]:
        status, errors = send(ours, line, body)
        assert (status, words in errors[0]) == (400, True), errors
    assert send(ours, "LIST transit/keys") == (404, [])


@pytest.mark.long
def test_unknown_parameters_get_the_warnings_of_openbao(bao: Client, ours: Client) -> None:
    def ask(client: Client, line: str, body: Any) -> tuple[int, object]:  # noqa: ANN401 (JSON)
        method, path = line.split()
        headers = {"X-Vault-Token": client.token}
        response = requests.request(method, f"{client.url}/v1/{path}", json=body, headers=headers, timeout=60)
        return response.status_code, response.json()["warnings"]

    for line, body in [
        ("POST transit/keys/w", {"name": "other", "z": 1, "a": None}),
        ("POST transit/keys/w/config", {"min_encryption_versoin": 1, "deletion_allowed": True}),
        ("POST transit/keys/w/rotate", {"name": "w"}),
        ("POST transit/encrypt/w", {"name": "w", "plaintext": TEXT, "nonce": TEXT, "convergent_encryption": True}),
        ("POST transit/encrypt/w", {"batch_input": [{"plaintext": TEXT, "other": 1}]}),
        ("POST transit/datakey/wrapped/w", {"plaintext": "plaintext", "other": 1}),
        ("POST transit/hmac/w", {"input": TEXT, "hash_algorithm": "none"}),
        ("POST kv/data/w?other=1", {"data": {"n": 1}, "cas": 7, "options": {"ttl": 1}}),
        ("GET kv/data/w?other=1&version=1", None),
        ("GET kv/metadata/?other=1&list=true", None),
    ]:
        assert ask(ours, line, body) == ask(bao, line, body), line


def test_a_deleted_key_keeps_its_name_until_another_is_asked_for(me: Workstation, ours: Client) -> None:
    def delete() -> None:
        assert send(ours, "POST transit/keys/k/config", {"deletion_allowed": True})[0] == 200
        assert send(ours, "DELETE transit/keys/k")[0] == 204
        assert send(ours, "GET transit/keys/k") == send(ours, "LIST transit/keys") == (404, [])
        status, errors = send(ours, "POST transit/encrypt/k", {"plaintext": TEXT})
        assert (status, "cancel-deletion" in errors[0]) == (400, True)

    body = {"ciphertext": send(ours, "POST transit/encrypt/k", {"plaintext": TEXT})[1]["ciphertext"]}
    delete()
    me.run("key cancel-deletion k")
    assert send(ours, "LIST transit/keys") == (200, {"keys": ["k"]})
    me.run("key enable k")
    assert send(ours, "POST transit/decrypt/k", body) == (200, {"plaintext": TEXT})
    delete()
    assert len(me.client("kms").list_keys()["Keys"]) == 1
    assert send(ours, "POST transit/keys/k")[0] == 200
    assert send(ours, "POST transit/decrypt/k", body)[0] == 400
    me.run("key delete k --yes")
    assert send(ours, "POST transit/keys/k")[0] == 200
    assert len(me.client("kms").list_keys()["Keys"]) == 2


def test_the_name_of_a_deleted_key_is_taken_without_delete_alias(port: Port, me: Workstation, ours: Client) -> None:
    kms = me.client("kms")

    def delete() -> str:
        assert send(ours, "POST transit/keys/k/config", {"deletion_allowed": True})[0] == 200
        assert send(ours, "DELETE transit/keys/k")[0] == 204
        return str(kms.describe_key(KeyId="alias/k")["KeyMetadata"]["KeyId"])

    send(ours, "POST transit/keys/k")
    first = delete()
    creator = port.client(me, "kms:CreateKey", "kms:CreateAlias", "kms:DescribeKey")
    assert send(creator, "POST transit/keys/k")[0] == 200
    assert len(kms.list_keys()["Keys"]) == 2
    second, third = delete(), kms.create_key()["KeyMetadata"]["KeyId"]
    kms.create_alias(AliasName="alias/k", TargetKeyId=third)
    assert [len(kms.list_aliases(KeyId=key)["Aliases"]) for key in [first, second, third]] == [0, 0, 1]
    delete()
    me.run("key create --alias k")
    # Without deletion_allowed, the alias stays taken, as in AWS.
    kms.schedule_key_deletion(KeyId=kms.describe_key(KeyId="alias/k")["KeyMetadata"]["KeyId"])
    assert me.attempt("key create --alias k")[0] != 0
    with pytest.raises(kms.exceptions.AlreadyExistsException):
        kms.create_alias(AliasName="alias/k", TargetKeyId=kms.create_key()["KeyMetadata"]["KeyId"])


def test_a_secret_for_kv_version_1_is_never_reported_as_stored(port: Port, me: Workstation, ours: Client) -> None:
    for path, body in [
        ("metadata/x", {"password": "x"}),
        ("metadata/x", {"path": "/etc"}),
        ("metadata/x", {"max_versions": 0, "password": "x"}),
        ("keys/x", {"context": "prod"}),
        ("keys/x", {"context": "prod", "password": "x"}),
        ("keys/x", {"type": "rsa-2048", "private_key": "x"}),
        ("keys/x", {"name": "prod"}),
        ("random", {"bytes": 16, "password": "x"}),
        ("hash", {"input": TEXT, "password": "x"}),
    ]:
        status, errors = send(ours, f"POST kv/{path}", body)
        assert (status, "KV version 1" in errors[0]) == (400, True), (path, body)
    assert send(port.client(me, "sts:GetCallerIdentity"), "POST kv/metadata/x", {})[0] == 403
    assert send(ours, "GET kv/metadata/x")[0] == send(ours, "GET kv/keys/x")[0] == 404
    extras = {"name": "x", "type": "ed25519", "min_encryption_versoin": 1, "parameter_set": ""}
    assert send(ours, "POST kv/keys/x", extras)[0] == 200
    for settings in [{}, {}, {"max_versions": 2, "cas": 0, "path": "x"}]:
        assert send(ours, "POST kv/metadata/x", settings)[0] == 204
        assert send(ours, "GET kv/metadata/x")[0] == 200


def test_destroying_versions_neither_hides_nor_shows_the_metadata(bao: Client, ours: Client) -> None:
    for client in [bao, ours]:
        for path in ["deleted", "removed"] * 2:
            send(client, f"POST kv/data/{path}", {"data": {}})
            send(client, f"POST kv/delete/{path}", {"versions": [1, 2]})
        send(client, "DELETE kv/metadata/removed")
        for path, status, cas in [("deleted", 200, 2), ("removed", 404, 0)]:
            for number in [2, 1]:
                assert send(client, f"POST kv/destroy/{path}", {"versions": [number]})[0] == 204
                assert send(client, f"GET kv/metadata/{path}")[0] == status
            assert send(client, f"POST kv/data/{path}", {"data": {}, "options": {"cas": cas}})[0] == 200


def test_a_new_secret_gets_a_limit_only_from_a_caller_who_may_delete(port: Port, me: Workstation) -> None:
    actions = ["secretsmanager:CreateSecret", "secretsmanager:TagResource"]
    creator, deleter = port.client(me, *actions), port.client(me, *actions, "secretsmanager:DeleteSecret")
    assert send(creator, "POST kv/metadata/a", {"max_versions": 1})[0] == 403
    assert me.client("secretsmanager").list_secrets()["SecretList"] == []
    assert send(creator, "POST kv/metadata/a", {"max_versions": 0})[0] == 204
    assert send(deleter, "POST kv/metadata/b", {"max_versions": 1})[0] == 204


def test_a_secret_with_replicas_gets_no_limit(me: Workstation, ours: Client) -> None:
    send(ours, "POST kv/data/a", {"data": {}})
    secrets = me.client("secretsmanager")
    secrets.replicate_secret_to_regions(SecretId="kv/a", AddReplicaRegions=[{"Region": "eu-west-1"}])
    assert send(ours, "POST kv/destroy/a", {"versions": [1]})[0] == 400
    status, errors = send(ours, "POST kv/metadata/a", {"max_versions": 1})
    assert (status, "while the secret is replicated" in errors[0]) == (400, True)
    assert send(ours, "POST kv/metadata/a", {"max_versions": 0, "cas_required": True})[0] == 204


def test_only_a_caller_who_may_delete_without_recovery_drops_versions(port: Port, me: Workstation) -> None:
    secrets, ours = me.client("secretsmanager"), port.client(me, "secretsmanager:*")
    tagger = port.client(me, "secretsmanager:TagResource")
    for number in range(3):
        send(ours, "POST kv/data/a", {"data": {"n": number}})
    forced = {"Bool": {"secretsmanager:ForceDeleteWithoutRecovery": "true"}}
    denial = allow("secretsmanager:DeleteSecret", Effect="Deny", Principal="*", Condition=forced)
    for client in [tagger, ours]:
        assert send(client, "POST kv/metadata/a", {"max_versions": 1})[0] == 403
        assert send(client, "POST kv/destroy/a", {"versions": [1]})[0] == 403
        secrets.put_resource_policy(SecretId="kv/a", ResourcePolicy=policy(denial))
    secrets.delete_resource_policy(SecretId="kv/a")
    first = secrets.list_secret_version_ids(SecretId="kv/a", IncludeDeprecated=True)["Versions"][-1]["VersionId"]
    secrets.update_secret_version_stage(SecretId="kv/a", VersionStage="pinned", MoveToVersionId=first)
    assert send(ours, "POST kv/metadata/a", {"max_versions": 1})[0] == 204
    assert list(send(ours, "GET kv/metadata/a")[1]["versions"]) == ["1", "2", "3"]
    secrets.put_secret_value(SecretId="kv/a", SecretString="{}")
    assert list(send(ours, "GET kv/metadata/a")[1]["versions"]) == ["1", "4"]


def test_only_a_caller_who_may_delete_makes_a_secret_drop_its_oldest_versions(me: Workstation) -> None:
    secrets, tags = me.client("secretsmanager"), [{"Key": "strongroom:keep-versions", "Value": "newest"}]
    secrets.create_secret(Name="kv/a", Tags=[tags[0] | {"Value": "true"}])
    user = create_user(me.client("iam"), allow("secretsmanager:TagResource"))
    with pytest.raises(ClientError, match="secretsmanager:DeleteSecret"):
        dev_server.client(me.endpoint, "secretsmanager", user).tag_resource(SecretId="kv/a", Tags=tags)
    secrets.tag_resource(SecretId="kv/a", Tags=tags)


def test_a_secret_with_a_limit_cannot_be_told_to_keep_its_versions(me: Workstation, ours: Client) -> None:
    secrets, tags = me.client("secretsmanager"), [{"Key": "strongroom:keep-versions", "Value": "true"}]
    send(ours, "POST kv/metadata/a", {"max_versions": 2})
    with pytest.raises(ClientError, match="Remove the tag strongroom:max-versions"):
        secrets.tag_resource(SecretId="kv/a", Tags=tags)
    secrets.untag_resource(SecretId="kv/a", TagKeys=["strongroom:max-versions"])
    secrets.tag_resource(SecretId="kv/a", Tags=tags)


@pytest.mark.long
def test_a_pss_signature_verifies_with_any_salt(me: Workstation, ours: Client) -> None:
    key = rsa.generate_private_key(65537, 2048)
    form = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    me.write("key.pem", key.private_bytes(*form))
    me.run("key import key.pem --alias k --usage SIGN_VERIFY")
    for salt in [0, 1, 20, 32, 222]:
        signature = key.sign(b"text", padding.PSS(padding.MGF1(hashes.SHA256()), salt), hashes.SHA256())
        for text, length, is_valid in [
            (TEXT, "auto", True),
            (OTHER, "auto", False),
            (TEXT, salt, True),
            (TEXT, "21", False),
            (TEXT, "hash", salt == 32),
        ]:
            body = {"input": text, "signature": f"vault:v1:{encode(signature)}", "salt_length": length}
            assert send(ours, "POST transit/verify/k", body) == (200, {"valid": is_valid}), (salt, length)
    for damaged in [b"", b"\xff" * 256, bytes(256), bytes(300)]:
        body = {"input": TEXT, "signature": f"vault:v1:{encode(damaged)}"}
        assert send(ours, "POST transit/verify/k", body)[1] != {"valid": True}


def test_random_bytes_have_the_length_of_openbaos(bao: Client, ours: Client) -> None:
    for path, body in [("", None), ("/7", {"bytes": 9}), ("/all", {"bytes": 9}), ("/platform/5", {"format": "hex"})]:
        found = [send(client, f"POST transit/random{path}", body)[1]["random_bytes"] for client in [bao, ours, ours]]
        assert (len(set(found)), len(set(map(len, found)))) == (3, 1)


def test_concurrent_writes_succeed_although_each_prunes_the_last(ours: Client) -> None:
    send(ours, "POST kv/metadata/a", {"max_versions": 1})
    with ThreadPoolExecutor(4) as pool:
        written = list(pool.map(lambda _: send(ours, "POST kv/data/a", {"data": {}}), range(40)))
    assert sorted(data["version"] for _, data in written) == list(range(1, 41))


@pytest.mark.long
def test_a_full_path_drops_nothing_until_it_gets_a_limit(me: Workstation, ours: Client) -> None:
    me.client("secretsmanager").create_secret(Name="kv/a", Tags=[{"Key": "strongroom:keep-versions", "Value": "true"}])
    for number in range(1000):
        assert send(ours, "POST kv/data/a", {"data": {"n": number}})[0] == 200
    status, errors = send(ours, "POST kv/data/a", {"data": {}})
    assert (status, "max_versions" in errors[0]) == (412, True)
    assert send(ours, "GET kv/data/a?version=1")[0] == 200
    assert send(ours, "POST kv/metadata/a", {"max_versions": 1000})[0] == 204
    assert send(ours, "POST kv/data/a", {"data": {}})[1]["version"] == 1001
    assert send(ours, "POST kv/metadata/a", {"max_versions": 2})[0] == 204
    assert send(ours, "POST kv/data/a", {"data": {}})[1]["version"] == 1002
    assert list(send(ours, "GET kv/metadata/a")[1]["versions"]) == ["1001", "1002"]


def test_an_oversized_request_gets_a_status_that_its_client_notices(port: Port) -> None:
    for path, status in [("transit/encrypt/k", 413), ("secret/data/a", 412)]:
        with contextlib.closing(http.client.HTTPConnection(port.url.removeprefix("http://"))) as connection:
            connection.request("POST", f"/v1/{path}", headers={"Content-Length": str(2 << 20)})
            response = connection.getresponse()
            assert (response.status, "1 MiB" in json.load(response)["errors"][0]) == (status, True)
        # HTTP/2 needs no length, so the server finds the size only as it receives the body.
        # The last byte also ends the stream: curl 7.88 can lose a response that arrives during its upload.
        upload = ["--http2-prior-knowledge", "--data-binary", "@-", "-H", "Content-Length:"]
        streamed = ["curl", "-s", *upload, "-w", "%{http_code}", f"{port.url}/v1/{path}"]
        output = subprocess.run(streamed, input=bytes((1 << 20) + 1), capture_output=True, check=True).stdout
        assert (int(output[-3:]), "1 MiB" in json.loads(output[:-3])["errors"][0]) == (status, True)


def test_the_calls_of_ceph_for_a_bucket(ours: Client) -> None:
    """long/test_vault_consumers.py runs the program itself."""
    name, context = "0f3e-44d1.4137.1", encode(b'{"aws:s3:arn":"arn:aws:s3:::b/o"}')
    assert send(ours, f"POST transit/keys/{name}", {"type": "chacha20-poly1305", "derived": True})[0] == 200
    _, key = send(ours, f"POST transit/datakey/plaintext/{name}", {"context": context})
    assert len(base64.b64decode(key["plaintext"])) == 32
    _, opened = send(ours, f"POST transit/decrypt/{name}", {"context": context, "ciphertext": key["ciphertext"]})
    assert opened == {"plaintext": key["plaintext"]}
    assert send(ours, "LIST transit/keys") == (200, {"keys": [name]})
    assert send(ours, "LIST other/keys") == (404, [])
    assert send(ours, f"POST transit/keys/{name}/config", {"deletion_allowed": True})[0] == 200
    assert send(ours, f"DELETE transit/keys/{name}")[0] == 204


def test_each_item_is_authorized_and_audited(port: Port, me: Workstation, ours: Client) -> None:
    send(ours, "POST transit/keys/k", {"derived": True})
    user, digests = me.user("kms:DescribeKey"), [hashlib.sha256(it).hexdigest() for it in [b"text", b"other"]]
    [name] = [
        found["UserName"]
        for found in me.client("iam").list_users()["Users"]
        if user["AWS_ACCESS_KEY_ID"] in str(me.client("iam").list_access_keys(UserName=found["UserName"]))
    ]
    one = allow("kms:Encrypt", Condition={"StringEquals": {"kms:EncryptionContext:vault:context": digests[0]}})
    me.client("iam").put_user_policy(UserName=name, PolicyName="one", PolicyDocument=policy(one))
    client = hvac.Client(port.url, me.run("vault-token", **user).decode().strip())
    items = [{"plaintext": TEXT, "context": context} for context in [TEXT, TEXT, OTHER]]
    assert send(client, "POST transit/encrypt/k", {"batch_input": items})[0] == 403
    lookup = [{"AttributeKey": "EventName", "AttributeValue": "Encrypt"}]

    def events() -> list[str]:
        found = me.client("cloudtrail").lookup_events(LookupAttributes=lookup)["Events"]
        return [event["CloudTrailEvent"] for event in found]

    eventually(lambda: len(events()) == 3)
    outcomes = [(digests[0] in event, "AccessDenied" in event) for event in events() if TEXT not in event]
    assert sorted(denied for _, denied in outcomes) == [False, False, True]
    assert outcomes.count((True, False)) == 2
