"""Unmodified programs use transit and logins on a server from `setup`."""

import base64
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import hvac
import identity_provider
import openbao
import pytest
import vault_port
from botocore.exceptions import ClientError
from deployment import eventually
from dev_server import Client
from pages import Shell, block, free_ports, is_free, process_group
from secret_clients import policy
from vault_port import ACCOUNT, PAGE, Production, send, sops
from workstation import Workstation

TEXT = base64.b64encode(b"text").decode()


@pytest.fixture(scope="module")
def port() -> Iterator[Production]:
    with vault_port.from_setup() as port:
        yield port


@pytest.fixture
def me(tmp_path: Path, port: Production) -> Workstation:
    return port.administrator(tmp_path)


def test_the_guide_and_sops_need_only_the_key_until_it_is_disabled(port: Production, me: Workstation) -> None:
    shell = Shell(me.folder)
    shell.environment |= me.environment | {"PATH": shell.environment["PATH"], "NO_PROXY": "localhost"}
    printed = shell.run(block(PAGE, "user add"), block(PAGE, "order.vault"), **vault_port.variables(port.client("")))
    assert printed.endswith("card 4111")
    client = port.client((me.folder / "token").read_text().strip())
    me.write("app.yaml", "password: hunter2\n")
    sops(client, me.folder, "encrypt", "-i", "--hc-vault-transit", f"{port.url}/v1/transit/keys/orders", "app.yaml")
    assert "hunter2" not in (me.folder / "app.yaml").read_text()
    assert sops(client, me.folder, "decrypt", "app.yaml") == "password: hunter2\n"
    for line in ["POST transit/keys/orders/rotate", "POST transit/keys/other", "LIST transit/keys"]:
        assert send(client, line)[0] == 403
    me.run("key disable orders")
    status, errors = send(client, "POST transit/encrypt/orders", {"plaintext": TEXT})
    assert (status, "disabled" in errors[0]) == (400, True)


def test_hvac_encrypts_signs_and_deletes(port: Production, me: Workstation) -> None:
    client = port.add_user(me, "hvac", "", "kms:*", "secretsmanager:*")
    transit, secrets, mount = client.secrets.transit, client.secrets.kv.v2, {"mount_point": "own"}
    ciphertext = transit.encrypt_data("k", TEXT, **mount)["data"]["ciphertext"]
    assert transit.decrypt_data("k", ciphertext, **mount)["data"]["plaintext"] == TEXT
    transit.create_key("s", key_type="ecdsa-p256", **mount)
    signature = transit.sign_data("s", TEXT, **mount)["data"]["signature"]
    assert transit.verify_signed_data("s", TEXT, signature=signature, **mount)["data"]["valid"]
    assert transit.list_keys(**mount)["data"]["keys"] == ["k", "s"]
    secrets.create_or_update_secret("a", {"n": 1})
    secrets.delete_metadata_and_all_versions("a")
    with pytest.raises(hvac.exceptions.InvalidPath):
        secrets.read_secret_version("a", raise_on_deleted_version=True)


def test_the_agent_renders_transit_templates_and_stores_no_plaintext(port: Production, me: Workstation) -> None:
    me.run("key create --alias team/transit/cards")
    client = port.add_user(me, "renderer", "", "kms:*", "secretsmanager:*")
    me.write("role-id", "renderer")

    def render(path: str) -> int:
        me.write("secret-id", client.token)
        template = f'{{{{ with secret \\"{path}\\" \\"plaintext={TEXT}\\" }}}}{{{{ .Data.ciphertext }}}}{{{{ end }}}}'
        files = 'role_id_file_path = "role-id", secret_id_file_path = "secret-id"'
        me.write(
            "agent.hcl",
            f'vault {{\naddress = "{port.url}"\nca_cert = "{client.session.verify}"\nretry {{ num_retries = -1 }}\n}}\n'
            f'auto_auth {{ method "approle" {{ config = {{ {files} }} }} }}\n'
            "template_config { exit_on_retry_failure = true }\n"
            f'template {{\ncontents = "{template}"\ndestination = "rendered"\n}}\n',
        )
        command = [openbao.BAO, "agent", "-config", "agent.hcl", "-exit-after-auth"]
        return subprocess.run(command, cwd=me.folder, env={"HOME": str(me.folder)}, check=False, timeout=60).returncode

    for mount, name in [("transit", "created"), ("team/transit", "cards")]:
        assert render(f"{mount}/encrypt/{name}") == 0
        body = {"ciphertext": (me.folder / "rendered").read_text()}
        assert send(client, f"POST {mount}/decrypt/{name}", body) == (200, {"plaintext": TEXT})
    assert render("unknown/encrypt/cards") != 0
    secrets = port.server.client("secretsmanager").list_secrets()["SecretList"]
    assert [secret["Name"] for secret in secrets if "encrypt" in secret["Name"]] == []


def add_role(port: Production, name: str, subject: str) -> None:
    trust = {
        "Effect": "Allow",
        "Principal": {"Federated": f"arn:aws:iam::{ACCOUNT}:oidc-provider/{identity_provider.HOST}"},
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": {"StringEquals": {f"{identity_provider.HOST}:sub": subject}},
    }
    port.server.client("iam").create_role(RoleName=name, Path="/apps/", AssumeRolePolicyDocument=policy(trust))


def test_the_token_of_a_pod_needs_the_audience_and_a_short_life(port: Production) -> None:
    subject, now, day = "system:serviceaccount:shop:web", int(time.time()), 24 * 60 * 60
    add_role(port, "web", subject)
    add_role(port, "pipeline", "pipeline")

    def log_in(role: str, subject: str, seconds: int, **claims: object) -> tuple[int, str]:
        jwt = identity_provider.token(subject, iat=now, exp=now + seconds, **claims)
        status, errors = send(port.client(""), "POST auth/kubernetes/login", {"role": role, "jwt": jwt})
        return status, str(errors)

    status, message = log_in("web", subject, 365 * day, aud=["https://kubernetes.default.svc"])
    assert (status, "sts.amazonaws.com" in message, "projected" in message) == (400, True, True)
    several = ["https://kubernetes.default.svc", identity_provider.AUDIENCE]
    assert log_in("web", subject, day, aud=several)[0] == 200
    assert (
        log_in("web", subject, day, aud=several, azp="other")[0]
        == log_in("web", subject, day, aud=["a", "b"])[0]
        == 400
    )
    with pytest.raises(ClientError, match="Incorrect token audience"):
        port.server.client("sts").assume_role_with_web_identity(
            RoleArn=f"arn:aws:iam::{ACCOUNT}:role/apps/web",
            RoleSessionName="web",
            WebIdentityToken=identity_provider.token(subject, aud=several),
        )
    status, message = log_in("web", subject, day + 1)
    assert (status, "24 hours" in message) == (403, True)
    assert "24 hours" not in log_in("pipeline", subject, day + 1)[1]
    assert log_in("web", subject, day)[0] == log_in("pipeline", "pipeline", 365 * day)[0] == 200
    tag = {"Key": "strongroom:vault-long-lived-tokens", "Value": "true"}
    port.server.client("iam").tag_role(RoleName="web", Tags=[tag])
    assert log_in("web", subject, 365 * day)[0] == 200


def test_a_revoked_session_ends_and_no_other_does(port: Production, me: Workstation) -> None:
    add_role(port, "leaver", "leaver")
    user = port.add_user(me, "visitor")

    def log_in(method: str) -> Client:
        client = port.client("")
        if method == "jwt":
            client.auth.jwt.jwt_login("leaver", identity_provider.token("leaver"))
        else:
            client.auth.approle.login("visitor", user.token)
        return client

    for method in ["jwt", "approle"]:
        first, second = log_in(method), log_in(method)
        assert first.is_authenticated()
        assert send(first, "POST auth/token/revoke-self")[0] == 204
        assert send(first, "POST auth/token/renew-self")[0] == 403
        assert [client.is_authenticated() for client in [first, second, log_in(method)]] == [False, True, True]
    status, errors = send(user, "POST auth/token/revoke-self")
    assert (status, "access key" in errors[0], user.is_authenticated()) == (400, True, True)
    assert send(user, "POST auth/token/revoke-orphan")[0] == 405
    eventually(lambda: port.server.operate("audit", "list", "--json").count("RevokeVaultSession") == 3)


def test_the_agent_logs_in_with_each_method(port: Production, me: Workstation) -> None:
    add_role(port, "pod", "shop")
    port.server.client("secretsmanager").create_secret(Name="shop/db", SecretString='{"password": "hunter2"}')
    me.run("allow pod --secret shop/db")
    me.write("role-id", "job")
    me.write("secret-id", port.add_user(me, "job", "--secret shop/db").token)
    client = port.client("")
    for method, settings in [
        ("kubernetes", 'role = "pod", token_path = "jwt"'),
        ("jwt", 'role = "pod", path = "jwt"'),
        ("approle", 'role_id_file_path = "role-id", secret_id_file_path = "secret-id"'),
    ]:
        me.write("jwt", identity_provider.token("shop"))
        template = '{{ with secret \\"shop/data/db\\" }}{{ .Data.data.password }}{{ end }}'
        me.write(
            "agent.hcl",
            f'vault {{\naddress = "{port.url}"\nca_cert = "{client.session.verify}"\n}}\n'
            f'auto_auth {{ method "{method}" {{ config = {{ {settings} }} }} }}\n'
            f'template {{\ncontents = "{template}"\ndestination = "{method}.txt"\n}}\n',
        )
        command = [openbao.BAO, "agent", "-config", "agent.hcl", "-exit-after-auth"]
        subprocess.run(command, cwd=me.folder, env={"HOME": str(me.folder)}, check=True, timeout=60)
        assert (me.folder / f"{method}.txt").read_text() == "hunter2"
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
def test_openbao_unseals_itself_through_the_port(port: Production, me: Workstation) -> None:
    me.run("key create --alias seal")
    client, [listen] = port.add_user(me, "openbao", "--key seal"), free_ports(1, span=1)
    me.write(
        "bao.hcl",
        'storage "file" { path = "data" }\n'
        f'listener "tcp" {{\naddress = "127.0.0.1:{listen}"\ntls_disable = true\n}}\n'
        f'seal "transit" {{\naddress = "{port.url}"\ntoken = "{client.token}"\n'
        f'tls_ca_cert = "{client.session.verify}"\nkey_name = "seal"\nmount_path = "transit/"\n}}\n',
    )
    system = hvac.Client(f"http://127.0.0.1:{listen}", "").sys
    for is_first in [True, False]:
        with process_group() as group:
            command = [openbao.BAO, "server", "-config", "bao.hcl"]
            server = subprocess.Popen(command, cwd=me.folder, env={"HOME": str(me.folder)}, process_group=group)
            eventually(lambda: not is_free(listen))
            if is_first:
                system.initialize(recovery_shares=1, recovery_threshold=1)
            eventually(lambda: not system.is_sealed())
        server.wait()
