"""Transit, KV deletion and logins. A real OpenBao gets the same requests, and is the oracle."""

import base64
import hashlib
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import hvac
import identity_provider
import openbao
import pytest
import vault_port
from deployment import eventually
from dev_server import Client
from pages import Shell, block, free_ports, is_free, process_group
from secret_clients import allow, policy
from vault_port import Port, send, sops
from workstation import Workstation

PAGE = "docs/operations/vault.md"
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


def test_hvac_encrypts_signs_and_deletes(ours: Client) -> None:
    transit, secrets = ours.secrets.transit, ours.secrets.kv.v2
    ciphertext = transit.encrypt_data("k", TEXT)["data"]["ciphertext"]
    assert transit.decrypt_data("k", ciphertext)["data"]["plaintext"] == TEXT
    transit.create_key("s", key_type="ecdsa-p256")
    signature = transit.sign_data("s", TEXT)["data"]["signature"]
    assert transit.verify_signed_data("s", TEXT, signature=signature)["data"]["valid"]
    assert transit.list_keys()["data"]["keys"] == ["k", "s"]
    secrets.create_or_update_secret("a", {"n": 1})
    secrets.delete_metadata_and_all_versions("a")
    with pytest.raises(hvac.exceptions.InvalidPath):
        secrets.read_secret_version("a", raise_on_deleted_version=True)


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


def test_the_calls_of_ceph_for_a_bucket(ours: Client) -> None:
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


def test_the_guide_and_sops_need_only_the_key_until_it_is_disabled(port: Port, me: Workstation) -> None:
    shell = Shell(me.folder)
    shell.environment |= me.environment | {"PATH": shell.environment["PATH"], "BAO_ADDR": port.url}
    assert shell.run(block(PAGE, "user add"), block(PAGE, "order.vault")).endswith("card 4111")
    client = hvac.Client(port.url, (me.folder / "token").read_text().strip())
    me.write("app.yaml", "password: hunter2\n")
    sops(client, me.folder, "encrypt", "-i", "--hc-vault-transit", f"{port.url}/v1/transit/keys/orders", "app.yaml")
    assert "hunter2" not in (me.folder / "app.yaml").read_text()
    assert sops(client, me.folder, "decrypt", "app.yaml") == "password: hunter2\n"
    for line in ["POST transit/keys/orders/rotate", "POST transit/keys/other", "LIST transit/keys"]:
        assert send(client, line)[0] == 403
    me.run("key disable orders")
    status, errors = send(client, "POST transit/encrypt/orders", {"plaintext": TEXT})
    assert (status, "disabled" in errors[0]) == (400, True)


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


def test_the_agent_logs_in_with_each_method(port: Port, tmp_path: Path) -> None:
    me = Workstation(tmp_path, port.endpoint)
    # The account of a development server's logins.
    me.account = me.environment["AWS_ACCESS_KEY_ID"] = "000000000000"
    provider = f"arn:aws:iam::{me.account}:oidc-provider/{identity_provider.HOST}"
    trust = {
        "Effect": "Allow",
        "Principal": {"Federated": provider},
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": {"StringEquals": {f"{identity_provider.HOST}:sub": "shop"}},
    }
    me.client("iam").create_role(RoleName="pod", Path="/apps/", AssumeRolePolicyDocument=policy(trust))
    me.client("secretsmanager").create_secret(Name="shop/db", SecretString='{"password": "hunter2"}')
    me.run("user add job")
    for name in ["pod", "job"]:
        me.run(f"allow {name} --secret shop/db")
    key = me.client("iam").create_access_key(UserName="job")["AccessKey"]
    keys = {"AWS_ACCESS_KEY_ID": key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"]}
    me.write("role-id", "job")
    me.write("secret-id", me.run("vault-token", **keys))
    for method, settings in [
        ("kubernetes", 'role = "pod", token_path = "jwt"'),
        ("jwt", 'role = "pod", path = "jwt"'),
        ("approle", 'role_id_file_path = "role-id", secret_id_file_path = "secret-id"'),
    ]:
        me.write("jwt", identity_provider.token("shop"))
        template = '{{ with secret \\"shop/data/db\\" }}{{ .Data.data.password }}{{ end }}'
        me.write(
            "agent.hcl",
            f'vault {{ address = "{port.url}" }}\nauto_auth {{ method "{method}" {{ config = {{ {settings} }} }} }}\n'
            f'template {{\ncontents = "{template}"\ndestination = "{method}.txt"\n}}\n',
        )
        command = [openbao.BAO, "agent", "-config", "agent.hcl", "-exit-after-auth"]
        subprocess.run(command, cwd=tmp_path, env={"HOME": str(tmp_path)}, check=True, timeout=60)
        assert (tmp_path / f"{method}.txt").read_text() == "hunter2"
    client = hvac.Client(port.url, "")
    for role, token, status in [("pod", "other", 403), ("absent", "shop", 403)]:
        body = {"role": role, "jwt": identity_provider.token(token)}
        assert send(client, "POST auth/jwt/login", body)[0] == status
    assert send(client, "POST auth/jwt/login", {"role": "pod", "jwt": identity_provider.token("shop")[:-4]})[0] == 400
    assert 3500 < client.auth.jwt.jwt_login("pod", identity_provider.token("shop"))["auth"]["lease_duration"] <= 3600
    assert client.auth.token.renew_self()["auth"]["client_token"] == client.token
    assert send(client, "GET sys/mounts")[1]["secret/"]["options"] == {"version": "2"}
    me.run("revoke pod --secret shop/db")
    assert send(client, "GET shop/data/db")[0] == 403


@pytest.mark.long
def test_openbao_unseals_itself_through_the_port(ours: Client, tmp_path: Path) -> None:
    [listen] = free_ports(1, span=1)
    (tmp_path / "bao.hcl").write_text(
        'storage "file" { path = "data" }\n'
        f'listener "tcp" {{\naddress = "127.0.0.1:{listen}"\ntls_disable = true\n}}\n'
        f'seal "transit" {{\naddress = "{ours.url}"\ntoken = "{ours.token}"\n'
        'key_name = "seal"\nmount_path = "transit/"\n}\n'
    )
    system = hvac.Client(f"http://127.0.0.1:{listen}", "").sys
    for is_first in [True, False]:
        with process_group() as group:
            command = [openbao.BAO, "server", "-config", "bao.hcl"]
            server = subprocess.Popen(command, cwd=tmp_path, env={"HOME": str(tmp_path)}, process_group=group)
            eventually(lambda: not is_free(listen))
            if is_first:
                system.initialize(recovery_shares=1, recovery_threshold=1)
            eventually(lambda: not system.is_sealed())
        server.wait()
