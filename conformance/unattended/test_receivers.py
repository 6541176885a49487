"""Real ntfy, Alertmanager and an SMTP server (aiosmtpd) on loopback show readable messages."""

import base64
import contextlib
import dataclasses
import email
import email.policy
import json
import os
import pathlib
import ssl
import subprocess
import tomllib
from collections.abc import Iterator
from email.message import EmailMessage
from typing import Any

import alarms
import harms
import pytest
import requests
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult, Envelope, LoginPassword
from alarms import topic
from deployment import eventually
from etcd import Authority
from harms import VALUE
from journal_site import Site, copy_of
from new_server import SHARES, NewServer
from nodes import ACCOUNT, Node
from pages import block, free_ports, is_free
from standbys import create_standby

PASSWORD = "the mail password"
ADDRESSES = "from=kms@example.com&to=ops+kms@example.com"
NAME = 'a "b" <!channel> é =?utf-8?q?x=0D=0ABcc:_eve?='
NEEDED = "needed_key_pending_deletion"
REASON = "one\r\nBcc: eve@example.com\r\n.\r\nQUIT\r\ntwo"


@dataclasses.dataclass
class Mailbox:
    port: int
    # The replies to AUTH, if it is refused whatever the password, and to RCPT and DATA.
    login_reply: str | None = None
    recipient_reply: str = "250 OK"
    data_reply: str = "250 OK"
    attempts: int = 0
    envelopes: list[Envelope] = dataclasses.field(default_factory=list)

    async def handle_RCPT(self, _server: object, _session: object, envelope: Envelope, address: str, _: object) -> str:
        self.attempts += 1
        envelope.rcpt_tos.append(address)
        return self.recipient_reply

    async def handle_DATA(self, _server: object, _session: object, envelope: Envelope) -> str:
        if self.data_reply.startswith("2"):
            self.envelopes.append(envelope)
        return self.data_reply

    def wait_for(self, subject: str) -> EmailMessage:
        def found() -> list[Any]:
            contents = (envelope.original_content or b"" for envelope in list(self.envelopes))
            mails = (email.message_from_bytes(content, policy=email.policy.default) for content in contents)
            return [mail for mail in mails if subject in mail["Subject"]]

        eventually(found)
        mail: EmailMessage = found()[0]
        return mail


@contextlib.contextmanager
def mail_server(folder: pathlib.Path, tls: str = "") -> Iterator[Mailbox]:
    """With `tls`, which is `starttls` or `implicit`, it demands a login and writes `ca.pem`."""
    mailbox, options = Mailbox(free_ports(1)[0]), dict[str, Any]()
    if tls:
        Authority(folder).issue("mail")
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(folder / "mail.pem", folder / "mail.key")

        def check(
            _server: object, _session: object, _envelope: object, _mechanism: str, login: LoginPassword
        ) -> AuthResult:
            is_known = (login.login, login.password) == (b"kms@example.com", PASSWORD.encode())
            return AuthResult(success=is_known and not mailbox.login_reply, handled=False, message=mailbox.login_reply)

        options = {"authenticator": check, "auth_required": True}
        # aiosmtpd knows only of the TLS that it has started itself.
        implicit = {"ssl_context": context, "auth_require_tls": False}
        options |= implicit if tls == "implicit" else {"tls_context": context, "require_starttls": True}
    controller = Controller(mailbox, "127.0.0.1", mailbox.port, server_hostname="localhost", **options)
    controller.start()
    try:
        yield mailbox
    finally:
        controller.stop()


@contextlib.contextmanager
def program(port: int, folder: pathlib.Path, *command: str) -> Iterator[str]:
    with (
        (folder / "receiver.log").open("w") as log,
        subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as process,
    ):
        try:
            eventually(lambda: process.poll() is not None or not is_free(port))
            assert process.poll() is None, (folder / "receiver.log").read_text()
            yield f"http://127.0.0.1:{port}"
        finally:
            process.kill()


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with harms.stopped(tmp_path_factory.mktemp("r")) as site:
        (site.server.folder / "mail.password").write_text(f"{PASSWORD}\n")
        yield site.server


def subscribe(server: Node, url: str, settings: str = "") -> None:
    table = f'[[webhook]]\ntopic = "{topic(ACCOUNT, "team")}"\nurl = "{url}"\n'
    server.nodes.more_configuration = (
        f'{table}scope = "server"\nconditions = true\nevents = ["destroyed"]\n{settings}\n'
    )
    server.configure()


def delete_secret(server: Node, name: str = "prod/db") -> None:
    secrets = server.connect("secretsmanager")
    secrets.create_secret(Name=name, SecretString=VALUE)
    secrets.delete_secret(SecretId=name)


def raise_alarm(server: Node, state: str = "ALARM") -> None:
    cloudwatch, actions = server.connect("cloudwatch"), [topic(ACCOUNT, "team")]
    settings = {"AlarmName": NAME, "TreatMissingData": "ignore", "AlarmActions": actions, "OKActions": actions}
    cloudwatch.put_metric_alarm(**alarms.alarm("denials", **settings))
    cloudwatch.set_alarm_state(AlarmName=NAME, StateValue=state, StateReason=REASON)


def check_deletion(text: str) -> None:
    lines = text.splitlines()
    assert lines[0].startswith("The secret prod/db can no longer be read") and VALUE not in text
    assert f"By: arn:aws:iam::{ACCOUNT}:root" in lines and lines[-2].startswith("To undo: aws secretsmanager restore")


@pytest.mark.skipif("NTFY" not in os.environ, reason="ntfy needs micromamba")
def test_ntfy_shows_an_event_and_an_alarm(server: Node, tmp_path: pathlib.Path) -> None:
    [port] = free_ports(1)
    with program(port, tmp_path, os.environ["NTFY"], "serve", f"--listen-http=127.0.0.1:{port}") as url:
        subscribe(server, f"{url}/kms", 'template = "ntfy"')
        server.command("webhook", "test")
        server.start()
        delete_secret(server)
        raise_alarm(server)

        def shown(text: str) -> list[str]:
            lines = requests.get(f"{url}/kms/json?poll=1", timeout=10).text.splitlines()
            return [message for line in lines if text in (message := json.loads(line)["message"])]

        eventually(lambda: shown("Test: ") and shown("prod/db") and shown(NAME))
        check_deletion(*shown("prod/db"))


def alertmanager(folder: pathlib.Path, port: int = 0) -> contextlib.AbstractContextManager[str]:
    port = port or free_ports(1)[0]
    (folder / "alertmanager.yml").write_text("route: {receiver: nobody}\nreceivers: [{name: nobody}]\n")
    options = ["--config.file=alertmanager.yml", "--storage.path=.", "--cluster.listen-address="]
    return program(port, folder, "prometheus-alertmanager", *options, f"--web.listen-address=127.0.0.1:{port}")


def open_alerts(url: str, name: str) -> dict[str, dict[str, str]]:
    """Returns the labels of each open alert of this name, by its key."""
    listed = (alert["labels"] for alert in requests.get(f"{url}/api/v2/alerts", timeout=10).json())
    return {labels["key"]: labels for labels in listed if labels["alertname"] == name}


def subscribe_site(site: Site, url: str, scope: str = "server") -> None:
    table = f'[[webhook]]\ntopic = "{topic(ACCOUNT, "team")}"\nurl = "{url}/api/v2/alerts"\ntemplate = "alertmanager"\n'
    site.more_configuration = f'{table}scope = "{scope}"\nconditions = true\n'


def restart_sealed(node: Node) -> None:
    node.kill()
    node.settings["seal"] = {}
    node.configure()
    node.spawn()


def unseal(node: Node) -> None:
    node.reports("sealed")
    node.command("unseal", "--secret-file", "../secret")


@pytest.mark.long
@pytest.mark.parametrize("scope", ["server", pytest.param("account", marks=pytest.mark.long)])
def test_neither_a_standby_nor_a_copy_resolves_the_main_server_s_alert(
    tmp_path_factory: pytest.TempPathFactory, scope: str
) -> None:
    folder = tmp_path_factory.mktemp("s")
    with alertmanager(folder) as url, Site(folder) as site:
        subscribe_site(site, url, scope)
        main = site.begin(site.single("a"))
        standby = create_standby(site.single("b"))
        restart_sealed(main)
        saved = main.data / "notifications.json"
        eventually(lambda: "sealed" in json.loads(saved.read_text())["webhooks"][topic(ACCOUNT, "team")]["open"])
        main_site = json.loads(saved.read_text())["folder"]
        eventually(lambda: [labels["site"] for labels in open_alerts(url, "sealed").values()] == [main_site])
        own = open_alerts(url, "sealed")
        with main.paused():
            copy = copy_of(site, main)
        for other in (standby, copy):
            restart_sealed(other)
            eventually(lambda: len(open_alerts(url, "sealed")) == 2)
            unseal(other)
            eventually(lambda: open_alerts(url, "sealed") == own)
            other.kill()
        restart_sealed(main)
        unseal(main)
        eventually(lambda: not open_alerts(url, "sealed"))


@pytest.mark.long
def test_a_node_resolves_its_own_alerts_and_those_of_its_site(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder = tmp_path_factory.mktemp("n")
    with alertmanager(folder) as url, Site(folder) as site:
        subscribe_site(site, url)
        site.etcd.start()
        for name in "abc":
            site.admit(site.node(name))
        first, (second, last) = site.leader(), site.followers()

        def sealed() -> set[str]:
            return {labels["node"] for labels in open_alerts(url, "sealed").values()}

        key = schedule_deletion_of_needed_key(last)
        for node in site:
            node.reports(NEEDED)
        eventually(lambda: open_alerts(url, NEEDED))
        [shared] = open_alerts(url, NEEDED).values()
        assert "node" not in shared

        for node in (first, second):
            restart_sealed(node)
        eventually(lambda: sealed() == {first.name, second.name})
        assert {labels["site"] for labels in open_alerts(url, "sealed").values()} == {shared["site"]}
        unseal(second)
        eventually(lambda: sealed() == {first.name})
        restart_sealed(first)
        unseal(first)
        eventually(lambda: not sealed())
        assert list(open_alerts(url, NEEDED).values()) == [shared]

        site.wait_until_ready()
        kms = site.leader().connect("kms")
        kms.cancel_key_deletion(KeyId=key)
        kms.enable_key(KeyId=key)
        eventually(lambda: not open_alerts(url, NEEDED))


class Monitoring(contextlib.ExitStack):
    """An Alertmanager that keeps its address when it restarts."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        self.folder, [self.port] = folder, free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}"

    def restart(self) -> None:
        self.close()
        self.enter_context(alertmanager(self.folder, self.port))

    def alerts(self) -> list[dict[str, Any]]:
        return list(requests.get(f"{self.url}/api/v2/alerts", timeout=10).json())


def schedule_deletion_of_needed_key(node: Node) -> str:
    key = str(node.connect("kms").create_key()["KeyMetadata"]["Arn"])
    node.connect("secretsmanager").create_secret(Name="db", SecretString="a", KmsKeyId=key)
    node.connect("kms").schedule_key_deletion(KeyId=key)
    return key


@pytest.mark.long
def test_a_restarted_alertmanager_gets_the_open_alerts_again(server: Node, tmp_path: pathlib.Path) -> None:
    with Monitoring(tmp_path) as monitoring:

        def alerts() -> dict[str, object]:
            named = ((alert["labels"]["alertname"], alert) for alert in monitoring.alerts())
            return {name: (it["labels"], it["annotations"]["summary"]) for name, it in named if name in (NEEDED, NAME)}

        monitoring.restart()
        subscribe(server, f"{monitoring.url}/api/v2/alerts", 'template = "alertmanager"')
        server.start()
        schedule_deletion_of_needed_key(server)
        raise_alarm(server)
        eventually(lambda: len(alerts()) == 2)
        before = alerts()
        monitoring.restart()
        eventually(lambda: alerts() == before)


@pytest.mark.long
def test_the_open_alerts_equal_the_open_conditions_through_restarts(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder = tmp_path_factory.mktemp("a")
    with Monitoring(folder) as monitoring, Site(folder) as site:
        monitoring.restart()
        subscribe_site(site, monitoring.url)
        site.etcd.start()
        nodes = [site.begin(site.node("a"))]
        for name in "bc":
            nodes.append(site.node(name))
            site.admit(nodes[-1])
        standby = create_standby(site.single("standby"))
        saved = standby.data / "notifications.json"
        eventually(saved.exists)
        second_site = json.loads(saved.read_text())["folder"]

        def differences(expected: set[tuple[str, str]]) -> set[tuple[str, str]]:
            """Compares pairs of a name and a server. The server of an alert of the whole cluster is empty."""
            labels = (alert["labels"] for alert in monitoring.alerts())
            alerts = {
                (it["alertname"], "standby" if it["site"] == second_site else it.get("node", "")) for it in labels
            }
            held = {(found["name"], node.name) for node in site for found in node.status().get("conditions", [])}
            missing = expected - held
            held = {(name, "" if at != "standby" and (name, "") in alerts else at) for name, at in held}
            return missing | (alerts ^ held)

        def check(*expected: tuple[str, str]) -> None:
            for _ in ("as it is", "after it has forgotten its alerts"):
                try:
                    eventually(lambda: not differences(set(expected)))
                except AssertionError:
                    pytest.fail(f"{differences(set(expected))} differ among {monitoring.alerts()}")
                monitoring.restart()

        key = schedule_deletion_of_needed_key(nodes[0])
        restart_sealed(standby)
        check((NEEDED, "a"), ("sealed", "standby"))
        for node in nodes:
            restart_sealed(node)
            check(("sealed", node.name), ("sealed", "standby"))
            unseal(node)
            node.wait_until_ready()
        # Conditions also end while Alertmanager is down.
        monitoring.close()
        unseal(standby)
        kms = site.leader().connect("kms")
        kms.cancel_key_deletion(KeyId=key)
        kms.enable_key(KeyId=key)
        restart_sealed(nodes[0])
        for node in nodes[1:]:
            node.ends(NEEDED)
        monitoring.restart()
        check(("sealed", "a"))
        unseal(nodes[0])
        nodes[0].wait_until_ready()
        check()


def test_alertmanager_shows_alerts_and_resolves_them(server: Node, tmp_path: pathlib.Path) -> None:
    with alertmanager(tmp_path) as url:

        def alerts() -> dict[str, Any]:
            listed = requests.get(f"{url}/api/v2/alerts", timeout=10).json()
            return {alert["labels"]["alertname"]: alert["annotations"] for alert in listed}

        subscribe(server, f"{url}/api/v2/alerts", 'format = "raw"')
        assert 'Set template = "alertmanager"' in server.command("webhook", "test", status=1)
        server.settings["seal"] = {}
        subscribe(server, f"{url}/api/v2/alerts", 'template = "alertmanager"')
        server.spawn()
        eventually(lambda: "strongroom unseal" in alerts().get("sealed", {}).get("description", ""))
        server.command("unseal", "--secret-file", "../secret")
        server.wait_until_ready()
        delete_secret(server)
        raise_alarm(server)
        eventually(lambda: {"destroyed", NAME} <= alerts().keys())
        check_deletion(alerts()["destroyed"]["description"])
        raise_alarm(server, "OK")
        eventually(lambda: alerts().keys() == {"destroyed"})


@pytest.mark.filterwarnings("ignore:Requiring AUTH while not requiring TLS")
@pytest.mark.parametrize(("scheme", "tls"), [("smtp", "starttls"), ("smtps", "implicit")])
def test_mail_needs_trusted_tls_and_the_password(server: Node, scheme: str, tls: str) -> None:
    with mail_server(server.folder, tls) as mailbox:
        url = f"{scheme}://127.0.0.1:{mailbox.port}?{ADDRESSES}&user=kms%40example.com"
        subscribe(server, url, 'ca = "ca.pem"\ntoken_file = "mail.password"')
        server.command("webhook", "test")
        assert "Server: " in mailbox.wait_for("Test: ").get_content()

        (server.folder / "mail.password").write_text("s3cret")
        printed = server.command("webhook", "test", status=1)
        assert "SMTP code 535" in printed and "token_file" in printed and "s3cret" not in printed
        Authority(server.folder)
        assert "no trusted TLS" in server.command("webhook", "test", status=1)
        assert mailbox.attempts == 1


@pytest.mark.long
def test_a_refused_login_shows_the_reason_and_a_temporary_one_is_retried(server: Node) -> None:
    with mail_server(server.folder, "starttls") as mailbox:
        url = f"smtp://127.0.0.1:{mailbox.port}?{ADDRESSES}&user=kms%40example.com"
        subscribe(server, url, 'ca = "ca.pem"\ntoken_file = "mail.password"')
        sent = [base64.b64encode(text.encode()).decode() for text in (PASSWORD, f"\0kms@example.com\0{PASSWORD}")]
        for reply, shown, blames_password in [
            ("535 5.7.139 client authentication is disabled", "", True),
            ("534 5.7.9 use an application password", "", False),
            (f'500 "{sent[0]}" {sent[1][:-7]} {PASSWORD} is unknown', "500 [hidden] [hidden] [hidden] is", False),
            ("454 4.7.0 the directory is down", "", False),
        ]:
            mailbox.login_reply = reply
            printed = server.command("webhook", "test", status=1)
            assert (shown or reply) in printed and ("token_file" in printed) == blames_password, printed
            assert ("temporary failure" in printed) == reply.startswith("4")
        server.start()
        delete_secret(server)
        eventually(lambda: "the directory is down" in server.log())
        mailbox.login_reply = None
        check_deletion(mailbox.wait_for("prod/db").get_content())


def test_mail_never_falls_back_to_plain_text(server: Node) -> None:
    Authority(server.folder)
    with mail_server(server.folder) as mailbox:
        subscribe(server, f"smtp://127.0.0.1:{mailbox.port}?{ADDRESSES}", 'ca = "ca.pem"')
        assert "does not offer STARTTLS" in server.command("webhook", "test", status=1)
        assert mailbox.attempts == 0


@pytest.mark.long
def test_names_stay_text_in_mail_and_a_refused_mail_waits(server: Node) -> None:
    with mail_server(server.folder) as mailbox:
        subscribe(server, f"smtp://127.0.0.1:{mailbox.port}?{ADDRESSES}")
        server.start()
        raise_alarm(server)
        mail = mailbox.wait_for("ALARM")
        assert NAME in mail["Subject"].replace("\u200b", "") and NAME in mail.get_content()
        assert "two" in mail.get_content() and mail.get_content_type() == "text/plain"
        assert (mail["From"], mail["To"], mail["Bcc"]) == ("Strongroom <kms@example.com>", "ops+kms@example.com", None)
        assert [envelope.rcpt_tos for envelope in mailbox.envelopes] == [["ops+kms@example.com"]]

        mailbox.recipient_reply = "451 greylisted"
        delete_secret(server)
        eventually(lambda: mailbox.attempts == 2)
        mailbox.recipient_reply = "250 OK"
        check_deletion(mailbox.wait_for("prod/db").get_content())
        assert mailbox.attempts == 3

        mailbox.data_reply = "552 5.2.2 mailbox full"
        delete_secret(server, "later")
        eventually(lambda: "mailbox full" in server.log())
        mailbox.data_reply = "250 OK"
        mailbox.wait_for("later")

        mailbox.data_reply = "552 5.7.0 spam"
        delete_secret(server, "rejected")
        server.reports("webhook_delivery_failing", "SMTP code 552")


@pytest.mark.long
def test_a_bad_mail_setting_is_refused(server: Node) -> None:
    url = f"smtp://127.0.0.1:1?{ADDRESSES}"
    for address, settings, error in [
        ("smtp://127.0.0.1:1?to=ops@example.com", "", "from=ADDRESS"),
        (f"smtp://kms:s3cret@127.0.0.1:1?{ADDRESSES}", "", "password in token_file"),
        (f"{url}&user=kms", "", "needs both"),
        (url, 'token_file = "mail.password"', "needs both"),
        (url, 'format = "slack"', "set template"),
        (f"{url}&user=kms", 'token_file = "mail.password"\ntemplate = "{{token}}"', "contains a token"),
        (url, 'automation = ["deploy"]', "ARN of its user or role"),
    ]:
        subscribe(server, address, settings)
        printed = server.command("config", "check", status=1)
        assert error in printed and "s3cret" not in printed, printed


@pytest.mark.long
def test_setup_and_the_guide_configure_mail(server: Node, tmp_path: pathlib.Path) -> None:
    with mail_server(tmp_path) as mailbox, NewServer() as new:
        new.setup(*SHARES, "--webhook", f"smtp://127.0.0.1:{mailbox.port}?{ADDRESSES}")
        new.operate("webhook", "test")
        mailbox.wait_for("Test: ")
    with mail_server(server.folder, "starttls") as mailbox:
        settings = tomllib.loads(block("docs/operations/notifications.md", "smtp://", "toml"))
        url = settings["url"].replace("mail.example.com", f"127.0.0.1:{mailbox.port}")
        subscribe(server, url, f'ca = "ca.pem"\ntoken_file = "{settings["token_file"]}"')
        server.command("webhook", "test")
        mailbox.wait_for("Test: ")
