"""Transit and KV deletion. A real OpenBao gets the same requests, and is the oracle."""

import base64
import contextlib
import hashlib
import http.client
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import hvac
import openbao
import pytest
import vault_port
from deployment import eventually
from dev_server import Client
from secret_clients import allow, policy
from vault_port import Port, send
from workstation import Workstation

# Members that are random, or depend on the time or on the wording of a message.
VARYING = {"created_time", "updated_time", "creation_time", "deletion_time", "public_key", "error"}
VERSIONED = {"ciphertext", "signature", "hmac"}
OPENBAO_ONLY = {"current_metadata_version", "metadata_cas_required", "kdf", "convergent_encryption"}
# What keys of these types can do only in OpenBao.
LACKING = {"ed25519": {"supports_derivation"}, "rsa-2048": {"supports_encryption", "supports_decryption"}}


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


def comparable(found: Any, name: str = "") -> Any:  # noqa: ANN401 (JSON)
    if isinstance(found, dict):
        ignored = OPENBAO_ONLY | LACKING.get(found.get("type", ""), set())
        members = {key: comparable(value, key) for key, value in found.items() if key not in ignored}
        # In a batch of HMACs, OpenBao omits a `valid` that is false.
        return {"valid": False} | members if "reference" in members else members
    if isinstance(found, list):
        return [comparable(item) for item in found]
    if name in VERSIONED:
        return found.rsplit(":", 1)[0]
    return bool(found) if name in VARYING or name.isdigit() else found


class Transcript:
    """Sends requests, and keeps what two servers must agree on."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.lines: list[tuple[str, int, object]] = []

    def __call__(self, line: str, **body: object) -> Any:  # noqa: ANN401 (JSON)
        status, found = send(self.client, line, body or None)
        self.lines.append((f"{line} {sorted(body)}", status, comparable(found) if isinstance(found, dict) else None))
        return found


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


@pytest.mark.parametrize("scenario", [encrypt_and_rotate, derive_in_batches, sign_and_verify, delete_and_undelete])
def test_answers_are_those_of_openbao(bao: Client, ours: Client, scenario: Any) -> None:  # noqa: ANN401 (a function)
    expected, found = Transcript(bao), Transcript(ours)
    scenario(expected)
    scenario(found)
    assert [pair for pair in zip(found.lines, expected.lines, strict=True) if pair[0] != pair[1]] == []


@pytest.mark.parametrize("kind", ["ecdsa-p256", "ecdsa-p384", "ecdsa-p521", "rsa-2048"])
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
        ("POST transit/encrypt/k", {"plaintext": TEXT, "nonce": TEXT}, "nonce"),
        ("POST transit/encrypt/k", {"batch_input": [{"plaintext": TEXT}] * 1001}, "1,000"),
        ("POST transit/encrypt/k", {"plaintext": encode(bytes(512 * 1024 + 1))}, "512 KiB"),
        ("PUT sys/policies/acl/app", {"policy": ""}, "strongroom allow"),
    ]:
        status, errors = send(ours, line, body)
        assert (status, words in errors[0]) == (400, True), errors
    assert send(ours, "LIST transit/keys") == (404, [])


def test_an_oversized_request_gets_a_status_that_its_client_notices(port: Port) -> None:
    for path, status in [("transit/encrypt/k", 413), ("secret/data/a", 412)]:
        with contextlib.closing(http.client.HTTPConnection(port.url.removeprefix("http://"))) as connection:
            connection.request("POST", f"/v1/{path}", headers={"Content-Length": str(2 << 20)})
            response = connection.getresponse()
            assert (response.status, "1 MiB" in json.load(response)["errors"][0]) == (status, True)
        # HTTP/2 needs no length, so the server finds the size only as it receives the body.
        streamed = ["curl", "-s", "--http2-prior-knowledge", "-T", "-", "-w", "%{http_code}", f"{port.url}/v1/{path}"]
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
