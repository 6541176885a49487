"""Outgoing connections pass through tinyproxy, to a server with a private CA."""

import json
import ssl
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import alarms
import dev_server
import forward_proxy
import pytest
from deployment import Deployment, client, eventually

NAME = "kms.corp.test"
PASSWORD = "proxy-password"


@dataclass
class Remote:
    """A development server behind a proxy that requires a login."""

    proxy: forward_proxy.Proxy
    local_url: str
    ca: Path

    @property
    def url(self) -> str:
        return self.local_url.replace("127.0.0.1", NAME)

    @property
    def options(self) -> list[str]:
        return ["--proxy", self.proxy.url, "--proxy-credentials", "login"]

    def create_key(self, site: Deployment) -> str:
        printed = site.run("key", "create", "--json", "--endpoint-url", self.local_url, "--ca", self.ca)
        return next(word for word in printed.split('"') if word.startswith("arn:"))


@pytest.fixture(scope="module")
def remote(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Remote]:
    folder = tmp_path_factory.mktemp("remote")
    with (
        forward_proxy.running(folder, [NAME], f"BasicAuth ann {PASSWORD}") as proxy,
        dev_server.running(folder, "--tls", "--tls-name", NAME) as url,
    ):
        yield Remote(proxy, url, folder / "data/ca.pem")


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Deployment]:
    """Its programs inherit an unusable proxy, which servers must ignore."""
    for name in ("https_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HTTPS_PROXY", f"socks5://ann:{PASSWORD}@127.0.0.1")
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    with Deployment(tmp_path) as site:
        site.secret("login", f"ann:{PASSWORD}\n")
        yield site


def test_commands_follow_the_environment(site: Deployment, remote: Remote, monkeypatch: pytest.MonkeyPatch) -> None:
    def list_keys(url: str, status: int) -> str:
        printed = site.run("key", "list", "--endpoint-url", url, "--ca", remote.ca, status=status)
        assert PASSWORD not in printed
        return printed

    monkeypatch.delenv("NO_PROXY")
    key = remote.create_key(site)
    assert "HTTPS_PROXY: only http:// proxies" in list_keys(remote.url, 1)
    for login in ("", f"ben:{PASSWORD}@"):
        monkeypatch.setenv("HTTPS_PROXY", remote.proxy.url.replace("//", f"//{login}"))
        assert "user name and password" in list_keys(remote.url, 1)
    monkeypatch.setenv("HTTPS_PROXY", remote.proxy.url.replace("//", f"//ann:{PASSWORD}@"))
    assert key.split("/")[1] in list_keys(remote.url, 0)
    assert "SPACE" in site.run("kmip", "objects", "--endpoint-url", remote.url, "--ca", remote.ca)
    for command in (["audit", "list"], ["explain", "--request", "1"]):
        assert "no tunnel" in site.run(*command, "--endpoint-url", "https://other.corp.test", status=1)
    assert "no tunnel to other.corp.test:443: HTTP status 403" in list_keys("https://other.corp.test", 1)
    assert "not issued by a trusted" in site.run("key", "list", "--endpoint-url", remote.url, status=1)


def test_a_server_unseals_backs_up_and_restores(site: Deployment, remote: Remote) -> None:
    s3 = client(remote.local_url, ca=remote.ca)
    s3.create_bucket(Bucket="backups")
    site.secret("passphrase", "long enough for a test")
    site.secret("credentials", "aws_access_key_id = test\naws_secret_access_key = test\n")
    site.secret("test", "test")
    place = f'endpoint = "{remote.url}"\nregion = "us-east-1"\nca = "{remote.ca}"'
    tables = f"""
        listen = "127.0.0.1:0"
        {remote.proxy.config}
        credentials_file = "login"
        [seal.kms]
        {place}
        key = "{remote.create_key(site)}"
        credentials_file = "credentials"
        [backup]
        bucket = "backups"
        journal = "required"
        [backup.s3]
        {place}
        access_key_id_file = "test"
        secret_access_key_file = "test"
    """
    for name in ("main", "copy"):
        site.secret(f"{name}.toml", f'data = "{name}"\n{tables}')
    for command in ("init", "encrypt-secret"):
        site.run(command, "--config", "main.toml", "--secret-file", "passphrase")
    site.secret("login", "ann:outdated")
    server, _ = site.strongroom("serve", "--config", "main.toml")
    eventually(lambda: "user name and password" in (site.folder / "log").read_text())
    site.secret("login", f"ann:{PASSWORD}")
    eventually(lambda: ".backup'" in str(s3.list_objects_v2(Bucket="backups").get("Contents")))
    server.terminate()
    server.wait()
    site.run("restore", "--until", "end", "--config", "copy.toml")
    assert (site.folder / "copy/store.db").exists()
    assert PASSWORD not in (site.folder / "log").read_text()


@pytest.mark.long
def test_the_gateway_reaches_its_store(site: Deployment, remote: Remote) -> None:
    site.dev()
    store = [*site.store_options(remote.url, ("test", "test")), "--store-ca", str(remote.ca), *remote.options]
    s3 = client(site.gateway(*store)[1])
    s3.create_bucket(Bucket="objects")
    s3.put_object(Bucket="objects", Key="large", Body=bytes(300_000))
    assert s3.get_object(Bucket="objects", Key="large")["Body"].read() == bytes(300_000)
    assert "objects" in site.run("s3", "buckets", "--data", "data", *store)


@pytest.mark.long
def test_the_kubernetes_plugin_reaches_kms(site: Deployment, remote: Remote) -> None:
    key = remote.create_key(site)
    api = ["--endpoint-url", remote.url, "--ca", str(remote.ca), *remote.options]
    site.strongroom("kubernetes", "--key", key, "--socket", "run/s", "--context", "cluster=proxied", *api)
    eventually(lambda: "proxied" in site.run("audit", "list", "--json", "--data", remote.ca.parent))


@pytest.mark.long
def test_an_alarm_reaches_its_webhook(site: Deployment, remote: Remote, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(remote.ca))
    tls, topic = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), alarms.topic("000000000000")
    tls.load_cert_chain(remote.ca.with_name("tls.pem"), remote.ca.with_name("tls.key"))
    with alarms.webhook(tls) as webhook:
        options = ["--webhook", f"{topic}={webhook.url.replace('127.0.0.1', NAME)}", *remote.options]
        _, ready = site.strongroom("dev", "--listen", "127.0.0.1:0", "--json", *options)
        cloudwatch = dev_server.client(json.loads(ready)["endpoint"], "cloudwatch", "test")
        cloudwatch.put_metric_alarm(**alarms.alarm("load", AlarmActions=[topic]))
        cloudwatch.set_alarm_state(AlarmName="load", StateValue="ALARM", StateReason="test")
        eventually(lambda: "ALARM" in webhook.states("load"))


@pytest.mark.parametrize(
    ("settings", "cause"),
    [
        (f'url = "http://ann:{PASSWORD}@proxy.test"', "credentials file"),
        ('url = "http://proxy.test/proxy.pac"', "without a path"),
        ('url = "proxy.test"\nno_proxy = ["10.0.0.0/33"]', "CIDR block"),
        (f'url = "proxy.test"\ncredentials_file = "ann:{PASSWORD}"', "credentials file"),
        ('url = "proxy.test"\ncredentials_file = "server.toml"', "USER:PASSWORD"),
    ],
)
def test_invalid_settings_are_refused(site: Deployment, settings: str, cause: str) -> None:
    site.secret("server.toml", f'data = "data"\n[proxy]\n{settings}')
    printed = site.run("config", "check", "--config", "server.toml", status=1)
    assert cause in printed
    assert PASSWORD not in printed
