"""`strongroom vault-plan`: after its script, each role can do here what it can in a real OpenBao, or less."""

import base64
import json
import random
from collections.abc import Iterator
from pathlib import Path

import hvac
import identity_provider
import openbao
import pytest
import vault_port
from dev_server import Client
from pages import Shell, block
from vault_port import send
from workstation import Workstation

PAGE = "docs/operations/migration.md"
TEXT = base64.b64encode(b"text").decode()
SECRETS = ["shop/db", "shop/root", "shop/eu/db", "shop-old", "team/a/db", "team/b/db", "team/b/key"]
KEYS = {"orders": "aes256-gcm96", "release": "ecdsa-p256"}
READ, WRITE = ["read"], ["create", "read", "update"]
# The rules of each role. All that they give on the probes moves, except for the roles in NARROWED.
POLICIES: dict[str, dict[str, list[str]]] = {
    "web": {"kv/data/shop/*": READ, "transit/encrypt/orders": ["update"], "transit/decrypt/orders": ["update"]},
    "careful": {"kv/data/*": READ, "kv/data/shop/root": ["deny"], "kv/data/team/*": WRITE, "kv/data/team/b/*": READ},
    "job": {"kv/data/team/+/db": READ, "kv/data/shop*": READ, "transit/+/orders": ["read", "update"], "old/*": READ},
    "ci": {"transit/sign/release/*": ["update"], "transit/keys/release": READ},
    "blind": {"kv/data/shop/*": ["create", "update"], "kv/metadata/*": ["list"], "pki/issue/web": ["update"]},
}
NARROWED = {"blind"}
SUBJECTS = {"web": "system:serviceaccount:shop:web", "careful": "system:serviceaccount:shop:careful"}


@pytest.fixture
def bao(tmp_path: Path) -> Iterator[Client]:
    with openbao.running(tmp_path) as bao:
        openbao.mount(bao, "kv")
        for engine, path in [("transit", "transit"), ("kv", "old"), ("pki", "pki")]:
            bao.sys.enable_secrets_engine(engine, path)
        for name in [*SECRETS, "it's $(odd)"]:
            bao.secrets.kv.v2.create_or_update_secret(name, {"n": 1}, mount_point="kv")
        bao.write("old/db", n=1)
        for name, kind in KEYS.items():
            bao.write(f"transit/keys/{name}", type=kind, exportable=True)
        bao.write("transit/keys/lookup", derived=True, convergent_encryption=True)
        for method in ["approle", "kubernetes", "jwt", "userpass"]:
            bao.sys.enable_auth_method(method)
        yield bao


def add_policy(bao: Client, name: str, rules: dict[str, list[str]]) -> None:
    blocks = [f'path "{path}" {{\n  capabilities = {json.dumps(given)}\n}}\n' for path, given in rules.items()]
    bao.sys.create_or_update_acl_policy(name, "".join(blocks))


def accessor_of(bao: Client, mount: str) -> str:
    return str(bao.sys.list_auth_methods()["data"][f"{mount}/"]["accessor"])


def abilities(client: Client, ciphertext: str, old_path: str) -> set[str]:
    """Returns the probes that succeed. Those that write come last."""
    probes: list[tuple[str, dict[str, object] | None]] = [(f"GET kv/data/{name}", None) for name in SECRETS]
    probes += [(f"GET transit/keys/{name}", None) for name in KEYS]
    probes += [(f"POST transit/{it}/orders", {"ciphertext": ciphertext}) for it in ["decrypt", "rewrap"]]
    probes += [(f"POST transit/{it}", {"input": TEXT}) for it in ["hmac/orders", "hmac/orders/sha2-256"]]
    probes += [(f"POST transit/{it}", {"input": TEXT}) for it in ["sign/release", "sign/release/sha2-256"]]
    probes += [("POST transit/encrypt/orders", {"plaintext": TEXT}), ("POST transit/datakey/plaintext/orders", None)]
    probes += [("LIST kv/metadata/shop", None)]
    probes += [(f"POST kv/data/{name}", {"data": {}}) for name in SECRETS]
    # A hash in the path is the same as one in the body.
    found = {line.removesuffix("/sha2-256") for line, body in probes if send(client, line, body)[0] == 200}
    return found | ({"old"} if send(client, f"GET {old_path}")[0] == 200 else set())


def compare(bao: Client, ours: Client, policy: str, ciphertext: str) -> tuple[set[str], set[str]]:
    theirs = hvac.Client(bao.url, bao.auth.token.create(policies=[policy])["auth"]["client_token"])
    return abilities(ours, ciphertext, "old/data/db"), abilities(theirs, ciphertext, "old/db")


def shell_of(me: Workstation, bao: Client) -> Shell:
    me.environment |= openbao.variables(bao)
    shell = Shell(me.folder)
    shell.environment |= me.environment | {"PATH": shell.environment["PATH"]}
    shell.environment |= dict.fromkeys(["NO_PROXY", "no_proxy"], "localhost,127.0.0.1")
    return shell


def test_each_role_can_do_what_it_could_or_the_plan_says_why_not(bao: Client, tmp_path: Path) -> None:
    for name, rules in POLICIES.items():
        add_policy(bao, name, rules)
    account = {"bound_service_account_names": "web", "bound_service_account_namespaces": "shop"}
    bao.write("auth/kubernetes/role/web", token_policies="web", **account)
    bao.write("auth/kubernetes/role/any", token_policies="web", **account | {"bound_service_account_names": "*"})
    jwt = {"role_type": "jwt", "user_claim": "sub", "bound_subject": SUBJECTS["careful"]}
    bao.write("auth/jwt/role/careful", token_policies="careful", **jwt)
    bao.write("auth/jwt/role/claimed", token_policies="careful", bound_claims={"team": "a"}, **jwt)
    for name in POLICIES.keys() - SUBJECTS.keys():
        bao.write(f"auth/approle/role/{name}", token_policies=name)
    bao.write("auth/approle/role/office", token_policies="job", token_bound_cidrs="10.0.0.0/8")
    bao.write("auth/approle/role/left", token_policies="job")
    role_id, accessor = bao.read("auth/approle/role/left/role-id")["data"]["role_id"], accessor_of(bao, "approle")
    entity = bao.write_data("identity/entity", data={"disabled": True})["data"]["id"]
    bao.write("identity/entity-alias", name=role_id, canonical_id=entity, mount_accessor=accessor)
    bao.sys.enable_auth_method("approle", path="guarded")
    bao.write("auth/guarded/role/guarded", token_policies="job")
    totp = bao.write_data("identity/mfa/method/totp", data={"issuer": "a"})["data"]["method_id"]
    bao.write(
        "identity/mfa/login-enforcement/a", mfa_method_ids=totp, auth_method_accessors=accessor_of(bao, "guarded")
    )
    bao.write("auth/approle/role/job", secret_id_ttl="1h")
    add_policy(bao, "unused", {"kv/*": READ})
    ciphertext = send(bao, "POST transit/encrypt/orders", {"plaintext": TEXT})[1]["ciphertext"]
    add_policy(bao, "inspector", {"*": ["read", "list"]})
    inspector = bao.auth.token.create(policies=["inspector"])["auth"]["client_token"]

    with vault_port.from_setup() as port:
        me = port.administrator(tmp_path / "me")
        me.folder.mkdir()
        shell = shell_of(me, bao)
        left = "\n".join(me.json("vault-plan", BAO_TOKEN=inspector)["cannot_move"])
        for words in [
            "pki/: the engine pki",
            "auth/userpass/: the method",
            "old/: KV version 1",
            "kv/it's $(odd):",
            "transit/keys/lookup: convergent",
            "auth/kubernetes/role/any:",
            "auth/jwt/role/claimed: it has bound_claims",
            "auth/approle/role/office: it has token_bound_cidrs",
            "auth/approle/role/blind: create, update on kv/data/shop/*",
            "auth/approle/role/blind: list on kv/metadata/*",
            "auth/approle/role/job: read on kv/data/team/+/db (policy job), except",
            "auth/approle/role/left: it may admit a client whose entity is disabled",
            "auth/guarded/: some of its logins need MFA",
            "policy unused:",
        ]:
            assert words in left, left
        assert "role/web:" not in left
        with pytest.raises(AssertionError, match="fewer limits than in the source"):
            shell.run(block(PAGE, "vault-plan"))
        shell.environment["WIDER_CREDENTIALS"] = "accept"
        with pytest.raises(AssertionError, match="ISSUER_1"):
            shell.run(block(PAGE, "vault-plan"))
        assert port.server.client("secretsmanager").list_secrets()["SecretList"] == []
        shell.run(block(PAGE, "vault-plan"), ISSUER_1=identity_provider.ISSUER, ISSUER_2=identity_provider.ISSUER)
        assert {file.stem for file in me.folder.glob("*.token")} == POLICIES.keys() - SUBJECTS.keys()
        with pytest.raises(AssertionError, match="may exist already"):
            shell.run(block(PAGE, "vault-plan"), ISSUER_1=identity_provider.ISSUER, ISSUER_2=identity_provider.ISSUER)
        for name in POLICIES:
            ours = port.client("")
            if name in SUBJECTS:
                ours.auth.jwt.jwt_login(name, identity_provider.token(SUBJECTS[name]))
            else:
                ours.auth.approle.login(name, (me.folder / f"{name}.token").read_text())
            found, expected = compare(bao, ours, name, ciphertext)
            assert expected
            assert found < expected if name in NARROWED else found == expected, name


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 9))])
def test_random_policies_move_no_wider(bao: Client, tmp_path: Path, seed: int) -> None:
    dice, names = random.Random(seed), [f"r{number}" for number in range(8)]

    def pattern() -> str:
        segments = f"kv/data/{dice.choice(SECRETS)}".split("/")
        path = "/".join("+" if dice.random() < 0.2 else segment for segment in segments)
        return dice.choice([path, path[: dice.randrange(len(path))].rstrip("+") + "*"])

    for name in names:
        add_policy(bao, name, {pattern(): dice.choice([READ, READ, WRITE, ["deny"], ["list"]]) for _ in range(5)})
        bao.write(f"auth/approle/role/{name}", token_policies=name)
    with vault_port.running(tmp_path) as port:
        me = Workstation(tmp_path, port.endpoint)
        shell_of(me, bao).run(block(PAGE, "vault-plan"))
        moved = 0
        for name in names:
            ours = hvac.Client(port.url, (me.folder / f"{name}.token").read_text().strip())
            found, expected = compare(bao, ours, name, "")
            assert found <= expected, bao.sys.read_acl_policy(name)["data"]["policy"]
            moved += len(found)
    assert moved > len(names)
