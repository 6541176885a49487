"""Production servers with real identity providers: behind a proxy, in Kubernetes, as a cluster and after a restore."""

import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import chart
import console_server
import forward_proxy
import mock_issuer
import pytest
import sso_provider
from console_page import FLAGS, opened
from console_server import DEVELOPMENT_ACCOUNT, Account
from deployment import eventually
from etcd import Authority, Etcd
from kube_apiserver import ApiServer
from mock_issuer import METADATA, assume, create_role
from nodes import ACCOUNT, Node, Nodes, credentials_in
from pages import free_ports
from playwright.sync_api import Browser
from previous_release import RELEASES, Release
from sso_clients import Terminal, expect_role, log_in, start

NAMES = ["sso.corp.test", "token.corp.test"]
INVALID = "InvalidIdentityToken"
REFRESH_SECONDS = 5


@pytest.fixture
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    folder = tmp_path_factory.mktemp("n")
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as started:
        yield started


def single_server(nodes: Nodes, configuration: str) -> Node:
    nodes.more_configuration = configuration
    server = nodes.add("a")
    server.settings["cluster"] = {}
    server.configure()
    nodes.admit(server)
    return server


def company_browser(browser: Browser, home: Path, proxy: str) -> Browser:
    """Starts another Chromium, which uses the proxy and trusts `ca.pem`."""
    (database := home / ".pki/nssdb").mkdir(parents=True)
    for arguments in "-N --empty-password", "-A -n company -t C,, -i ca.pem":
        subprocess.run(["certutil", "-d", f"sql:{database}", *arguments.split()], cwd=home, check=True)
    flags = [flag.replace("--no-proxy-server", f"--proxy-server={proxy}") for flag in FLAGS]
    program = shutil.which("chromium-headless-shell")
    return browser.browser_type.launch(
        executable_path=program, args=flags, env={"HOME": str(home), "PATH": os.environ["PATH"]}
    )


def test_sign_in_through_a_proxy_survives_three_rotations(nodes: Nodes, browser: Browser, tmp_path: Path) -> None:
    port, console_port, login_port = free_ports(3)
    host, token_host = (f"{name}:{port}" for name in NAMES)
    Authority(tmp_path).issue("sso", hosts=NAMES)
    tls = {"cert": (tmp_path / "sso.pem").read_text(), "key": (tmp_path / "sso.key").read_text()}
    options = {"tls": tls, "method": "client_secret_post", "secret": "s&e=c", "tokenOrigin": f"https://{token_host}"}
    provider = nodes.enter_context(sso_provider.running(tmp_path, host, **options))
    proxy = nodes.enter_context(forward_proxy.running(tmp_path, NAMES))
    browser = nodes.enter_context(company_browser(browser, tmp_path, proxy.url))
    tables = provider.config.read_text().replace("[[oidc]]", f"[[oidc]]\nrefresh_seconds = {REFRESH_SECONDS}")
    tables += f'login_port = {login_port}\n[console]\nlisten = "127.0.0.1:{console_port}"{proxy.config}'

    server = single_server(nodes, tables.replace("ca = ", "# ca = "))
    print(server.reports("oidc_keys_missing", "TLS failed"))
    terminal = Terminal(tmp_path, server, browser)
    terminal.variables |= proxy.environment
    assert "cannot reach the identity provider" in terminal.run(
        f"strongroom login --no-browser --endpoint-url {server.endpoint}", 1
    )
    server.stop()
    nodes.more_configuration = tables
    server.configure()
    server.start()
    root = credentials_in(server.command("account", "create", "--id", DEVELOPMENT_ACCOUNT))
    sso_provider.create_roles(server.connect("iam", root), host)

    def sign_in() -> str:
        with opened(browser, f"http://127.0.0.1:{console_port}") as console:
            log_in(start(console), "bob")
            expect_role(console, "viewer")
        assert "assumed-role/viewer/bob@example.com" in terminal.login("bob")
        assert f"127.0.0.1%3A{login_port}%2Fcallback" in terminal.visited
        return provider.control({})

    def outcome(token: str) -> str:
        return assume(server.endpoint, f"arn:aws:iam::{DEVELOPMENT_ACCOUNT}:role/viewer", token, "bob@example.com")

    first = sign_in()
    provider.control({"keep": 1})
    second = sign_in()
    assert [outcome(first), outcome(second)] == ["OK", "OK"]

    provider.control({"keep": 1})
    withdrawn, before = time.monotonic(), len(proxy.tunnels())
    # The first refresh after the withdrawal must end the key. It is two tunnels, and one may be under way.
    while (tunnels := len(proxy.tunnels())) and outcome(first) == "OK":
        assert tunnels - before <= 3 and time.monotonic() - withdrawn < 10 * REFRESH_SECONDS
        time.sleep(0.1)
    print(f"a withdrawn key ended after {time.monotonic() - withdrawn:.1f} s, with refresh_seconds = {REFRESH_SECONDS}")
    third = sign_in()

    server.kill()
    provider.control({"keep": 0})
    server.start()
    assert outcome(third) == INVALID
    fourth = sign_in()

    with provider.fault(isDown=True):
        server.kill()
        server.start()
        assert outcome(fourth) == "OK"
        server.reports("oidc_refresh_failing", host)
    server.ends("oidc_refresh_failing")
    assert set(proxy.tunnels()) == {host, token_host}


def test_kubernetes_tokens_work_with_the_settings_of_the_chart(nodes: Nodes, tmp_path: Path) -> None:
    host, elsewhere = "kubernetes.default.svc.cluster.local", nodes.enter_context(mock_issuer.running())
    flags = {
        "authorization-mode": "RBAC",
        "service-account-issuer": f"https://{host}",
        "service-account-jwks-uri": f"https://{elsewhere.host}/openid/v1/jwks",
    }
    api = ApiServer(tmp_path, nodes.etcd, flags)
    nodes.enter_context(api.running())
    eventually(api.is_ready)
    api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "kms"}})

    def token(name: str, *audiences: str) -> str:
        path = "/api/v1/namespaces/kms/serviceaccounts"
        api.call("POST", path, {"metadata": {"name": name}})
        return str(api.call("POST", f"{path}/{name}/token", {"spec": {"audiences": audiences}})["status"]["token"])

    staff = nodes.enter_context(mock_issuer.running())
    sign_in = chart.SIGN_IN | {
        "issuer": f"https://{staff.host}",
        "discoveryUrl": f"http://{staff.host}{METADATA}",
        "ca": "",
    }
    objects = chart.render({"oidc": {"issuer": f"https://{host}", "apiServer": api.url}, "signIn": sign_in})
    [config], [workload] = chart.of_kind(objects, "ConfigMap"), chart.of_kind(objects, "StatefulSet")
    api.call("POST", "/apis/apps/v1/namespaces/kms/statefulsets?fieldValidation=Strict", workload)
    tables = "".join(config["data"]["strongroom.toml"].partition("[[oidc]]")[1:])
    shutil.copy(tmp_path / "ca.pem", tmp_path / "ca.crt")
    (tmp_path / "token").write_text("expired")
    (tmp_path / "client-secret").write_text("secret")
    for volume in "oidc-discovery", "oidc-client":
        tables = tables.replace(f"/secrets/{volume}", str(tmp_path))
    server = single_server(nodes, tables)
    server.reports("oidc_keys_missing", "HTTP status 401")

    (tmp_path / "token").write_text(token("strongroom"))
    server.ends("oidc_keys_missing")
    role = create_role(server.connect("iam"), ACCOUNT, host, subject="system:serviceaccount:kms:orders")
    assert assume(server.endpoint, role, token("orders", "sts.amazonaws.com")) == "OK"
    assert assume(server.endpoint, role, token("other", "sts.amazonaws.com")) == "AccessDenied"
    assert elsewhere.connections == 0


def test_nodes_share_keys_and_refresh_without_etcd(nodes: Nodes) -> None:
    issuer = nodes.enter_context(mock_issuer.running())
    nodes.more_configuration = issuer.table(1) + 'token_file = "token"'
    for name in "abc":
        node = nodes.add(name)
        (node.folder / "token").write_text("token")
        nodes.admit(node)
    role, cut_off, others = create_role(node.connect("iam"), ACCOUNT, issuer.host), nodes.leader(), nodes.followers()

    def accepts_only(wanted: str, *servers: Node) -> None:
        keys = [(server, key) for server in servers for key in ("first", "second", "third")]
        eventually(
            lambda: all((assume(one.endpoint, role, issuer.token(key)) == "OK") == (key == wanted) for one, key in keys)
        )

    accepts_only("first", *nodes)
    (cut_off.folder / "token").unlink()
    cut_off.reports("oidc_refresh_failing", "token_file")
    issuer.keys = ["second"]
    accepts_only("second", *nodes)

    nodes.stop_etcd()
    issuer.keys = ["third"]
    accepts_only("third", *others)
    # The store still has the second key, which must not return.
    issuer.faults[METADATA] = (503, "")
    for node in others:
        node.reports("oidc_refresh_failing", "HTTP status 503")
    accepts_only("third", *others)
    issuer.faults.clear()
    nodes.etcd.start()
    accepts_only("third", *nodes)


def test_a_withdrawn_key_returns_neither_with_a_restore_nor_with_unsealing(nodes: Nodes) -> None:
    issuer = nodes.enter_context(mock_issuer.running())
    server = single_server(nodes, issuer.table())
    role = create_role(server.connect("iam"), ACCOUNT, issuer.host)
    eventually(lambda: "stored new keys" in server.log())
    server.command("backup", "backup")
    server.stop()
    shutil.rmtree(server.data)
    issuer.keys = ["second"]
    [made] = re.findall(r"--backup (\S+)", server.command("restore", "backup"))
    server.spawn()
    server.reports("anchor_mismatch")
    server.command("anchor", "accept", "--backup", made)
    server.wait_until_ready()
    assert [assume(server.endpoint, role, issuer.token(key)) for key in ("first", "second")] == [INVALID, "OK"]
    server.reports("restore_hold")

    server.command("seal")
    issuer.keys = ["third"]
    server.command("unseal", "--secret-file", "../secret")
    assert [assume(server.endpoint, role, issuer.token(key)) == "OK" for key in ("second", "third")] == [False, True]


@pytest.mark.parametrize("release", RELEASES, ids=str)
@pytest.mark.parametrize("old", ["login", "server"])
def test_login_works_across_releases(
    release: Release,
    old: str,
    monkeypatch: pytest.MonkeyPatch,
    browser: Browser,
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    folder = tmp_path_factory.mktemp("p")
    programs = dict.fromkeys(["login", "server"], os.environ["STRONGROOM"]) | {old: release.program()}
    monkeypatch.setenv("STRONGROOM", programs["server"])
    with (
        sso_provider.running(folder) as provider,
        console_server.running(folder, "--oidc", str(provider.config)) as server,
    ):
        sso_provider.create_roles(Account(server, DEVELOPMENT_ACCOUNT).iam)
        terminal = Terminal(folder, server, browser)
        terminal.variables["PATH"] = str(Path(programs["login"]).parent)
        assert "assumed-role/viewer/bob@example.com" in terminal.login("bob")
