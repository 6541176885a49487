"""`strongroom setup`: what it creates, what it refuses, and what it leaves alone."""

import datetime
import fcntl
import json
import os
import re
import shutil
import socket
import ssl
import stat
import tomllib
import urllib.request
from collections.abc import Iterator

import alarms
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from deployment import eventually
from new_server import (
    PASSPHRASE,
    SHARES,
    NewServer,
    check_repetition,
    converse,
    exports,
    interrupted_setups,
    other_disk,
    shares_in,
)
from pages import ROOT
from subscriptions import wait_for
from swtpm import Swtpm
from watched import MACHINE_CONDITIONS

SECRET = ("--secret-file", "passphrase")
OWN = ("--certificate", "own.pem", "--key", "own.key")


@pytest.fixture
def server() -> Iterator[NewServer]:
    with NewServer() as server:
        yield server


def issue(server: NewServer, host: str = "localhost", last_day: int = 90) -> None:
    """Writes root.pem, and own.pem and own.key for `host`."""
    now, root_key, key = datetime.datetime.now(datetime.UTC), *(ec.generate_private_key(ec.SECP256R1()) for _ in "ab")
    root, subject = (x509.Name.from_rfc4514_string(f"CN={name}") for name in ("root", host))
    start, end = (now + datetime.timedelta(days=days) for days in (-9, last_day))
    authority = x509.CertificateBuilder(root, root, root_key.public_key(), 1, start, end)
    authority = authority.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    own = x509.CertificateBuilder(root, subject, key.public_key(), 2, start, end)
    own = own.add_extension(x509.SubjectAlternativeName([x509.DNSName(host)]), critical=False)
    pem = serialization.Encoding.PEM
    for name, builder in (("root.pem", authority), ("own.pem", own)):
        (server.home / name).write_bytes(builder.sign(root_key, hashes.SHA256()).public_bytes(pem))
    plain = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (server.home / "own.key").write_bytes(plain)


def fetch(url: str, context: ssl.SSLContext | None = None) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    with opener.open(url) as response:
        return str(response.read().decode())


def conditions(server: NewServer) -> set[str]:
    found = json.loads(server.operate("status", "--json"))["conditions"]
    return {finding["name"] for finding in found} - MACHINE_CONDITIONS


def test_four_options_give_a_server_with_an_administrator(server: NewServer) -> None:
    # Only these: the console and metrics find their own ports.
    listen = f"127.0.0.1:{server.ports[1]}"
    printed = server.run(server.program, "setup", "--folder", "kms", "--name", "localhost", "--listen", listen, *SECRET)
    modes = {path.name: stat.S_IMODE(path.stat().st_mode) for path in server.folder.iterdir()}
    assert modes == {
        **dict.fromkeys(["strongroom.toml", "server.pem", "ca.pem"], 0o644),
        **dict.fromkeys(["admin.env", "server.key", "ca.key"], 0o600),
        **dict.fromkeys(["data", "backups"], 0o700),
    }
    assert server.settings()["AWS_SECRET_ACCESS_KEY"] not in printed
    assert [path.name for path, text in server.files().items() if text and PASSPHRASE.encode() in text] == [
        "passphrase"
    ]
    assert f"strongroom serve --config {server.config}\nstrongroom unseal --config {server.config}\n" in printed
    assert tomllib.loads(server.config.read_text())["audit"] == {"max_age": "400d"}

    server.start()
    server.unseal(PASSPHRASE)
    assert server.caller().endswith(":user/admin")
    iam = server.client("iam")
    summary = iam.get_account_summary()["SummaryMap"]
    assert (summary["Users"], summary["AccountAccessKeysPresent"]) == (1, 0)
    [key] = iam.list_access_keys()["AccessKeyMetadata"]
    assert key["AccessKeyId"] == server.settings()["AWS_ACCESS_KEY_ID"]
    server.client("kms").create_key()

    strict = ssl.create_default_context(cafile=server.folder / "ca.pem")
    strict.verify_flags |= ssl.VERIFY_X509_STRICT
    urls = dict(re.findall(r"^  (\w+) +(http\S+)$", printed, re.MULTILINE))
    assert "<html" in fetch(urls["Console"], strict)
    assert "strongroom_health_condition" in fetch(urls["Metrics"])
    eventually(lambda: any(server.folder.glob("backups/*.backup")))
    eventually(lambda: any(server.folder.glob("backups/journal-*/*.journal")))
    assert "same disk as the data" in printed
    eventually(lambda: conditions(server) == {"backup_shares_disk"})

    # A second account starts the same way.
    second = server.operate("account", "create", "--id", "111122223333", "--administrator", "ops@example.com")
    assert server.caller(**exports(second)) == "arn:aws:iam::111122223333:user/ops@example.com"
    server.client("iam", **exports(second)).create_user(UserName="another")
    invalid = server.attempt(server.program, "account", "create", "--administrator", "a/b")
    assert "a user name has 1 to 64" in invalid.stderr


def test_setup_asks_for_another_disk_and_its_server_notices_a_reverted_data_disk(server: NewServer) -> None:
    with other_disk() as disk:
        answers = {"no other": ["beside", str(disk)], "Shares to split": ["2"]}
        printed = converse(server.command(), answers, cwd=server.home)
        assert printed.count("is on the same disk as the data") == 2 and "backup_shares_disk" not in printed
        settings = tomllib.loads(server.config.read_text())
        packaged = tomllib.loads((ROOT / "packaging/strongroom.toml").read_text())
        assert settings["backup"] == packaged["backup"] | {"folder": str(disk)}
        assert settings["audit"] == packaged["audit"]
        assert settings["enforce_fips_mode"] and packaged["enforce_fips_mode"]

        process, shares = server.start(), shares_in(printed)
        server.unseal(shares)
        key = server.client("kms").create_key()["KeyMetadata"]["KeyId"]
        eventually(lambda: "restorable up to" in server.operate("status"))
        assert not conditions(server)
        process.terminate()
        assert process.wait() == 0
        snapshot = shutil.copytree(server.data, server.home / "snapshot", ignore=shutil.ignore_patterns("*.sock"))

        process = server.start()
        server.unseal(shares)
        server.client("kms").disable_key(KeyId=key)
        process.terminate()
        assert process.wait() == 0
        shutil.rmtree(server.data)
        snapshot.rename(server.data)

        process = server.start()
        server.unseal(shares)
        eventually(lambda: "restore_hold" in conditions(server))
        assert server.client("kms").describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "Disabled"
        process.kill()
        process.wait()


@pytest.mark.long
def test_the_configuration_of_an_earlier_package_is_replaced_too(server: NewServer) -> None:
    server.install_package()
    earlier = server.config.read_text().replace("enforce_fips_mode = true\n", "")
    server.config.write_text(re.sub(r"(?s)\n\[(backup|audit)]\n.*?\n\n", "\n", earlier))
    assert set(tomllib.loads(server.config.read_text())) == {"data", "listen", "service"}
    assert "The packaged file is now" in server.setup(*SHARES)


@pytest.mark.long
def test_the_questions_are_asked_again_until_their_answers_are_valid(server: NewServer) -> None:
    issue(server)
    answers = {
        "Host name": ["https://localhost", "localhost"],
        "Address": ["no address", f"127.0.0.1:{server.ports[0]}"],
        "TLS certificate": ["missing.pem", "own.pem"],
        "private key": ["own.key"],
        "root certificate": ["root.pem"],
        "daily backups": ["elsewhere"],
        "Shares to split": ["17", "3"],
        "Shares required": ["4", "2"],
    }
    printed = converse([server.program, "setup", "--folder", "kms"], answers, cwd=server.home)
    assert tomllib.loads(server.config.read_text())["backup"]["folder"] == str(server.home / "elsewhere")
    assert (server.folder / "ca.pem").read_text() == (server.home / "root.pem").read_text()
    assert not (server.folder / "ca.key").exists()
    server.start()
    server.unseal("\n".join(shares_in(printed).splitlines()[1:]))
    assert server.settings()["AWS_ENDPOINT_URL"] == f"https://localhost:{server.ports[0]}"


@pytest.mark.long
def test_a_webhook_gets_its_own_private_file_and_hears_that_the_server_is_sealed(server: NewServer) -> None:
    assert "--webhook: the URL must use https" in server.refusal(*SHARES, "--webhook", "http://chat.example.com/a")
    with alarms.webhook() as webhook:
        assert "webhook test" in server.setup(*SHARES, "--webhook", f"{webhook.url}/operators")
        assert webhook.url not in server.config.read_text()
        assert stat.S_IMODE((server.folder / "webhook.url").stat().st_mode) & 0o007 == 0
        server.start()
        wait_for(webhook, Name="sealed", State="began")


@pytest.mark.long
@pytest.mark.parametrize(
    ("url", "template"),
    [
        ("https://hooks.slack.com/services/T/B/x", "slack"),
        (f"https://chat.example.com/hooks/{'a' * 26}", "mattermost"),
        ("https://prod-1.westus.logic.azure.com:443/workflows/a?sig=b", "teams"),
        ("https://discord.com/api/webhooks/1/a", "discord"),
        ("https://ntfy.example.com/kms", "ntfy"),
        ("https://events.eu.pagerduty.com/v2/enqueue", "pagerduty"),
        ("https://alerts.example.com/api/v2/alerts", "alertmanager"),
        ("https://notdiscord.com/hooks/kms", None),
    ],
)
def test_the_url_of_a_webhook_selects_its_template(server: NewServer, url: str, template: str | None) -> None:
    """No server starts, so nothing is sent to these URLs."""
    options = [*SHARES, "--webhook", url]
    if template == "pagerduty":
        assert "--webhook-token-file" in server.refusal(*options)
        (server.home / "key").write_text("the-integration-key\n")
        options += ["--webhook-token-file", "key"]
    server.setup(*options)
    assert tomllib.loads(server.config.read_text())["webhook"][0].get("template") == template
    assert "the-integration-key" not in server.config.read_text()
    server.operate("config", "check")


def test_the_authority_can_certify_no_other_site(server: NewServer) -> None:
    server.setup("--name", "kms.example.com", "--name", "fd00::1", *SHARES)
    request = "openssl req -x509 -key kms/server.key -subj /CN=test -CA kms/ca.pem -CAkey kms/ca.key -out new.pem"
    for name, is_valid in [
        ("DNS:kms.example.com,DNS:s3.kms.example.com,DNS:localhost,IP:127.0.0.1,IP:fd00::1", True),
        ("DNS:example.com", False),
        ("IP:127.0.0.2", False),
        ("IP:fd00::2", False),
    ]:
        server.run(*request.split(), "-addext", f"subjectAltName={name}")
        verified = server.attempt("openssl", "verify", "-CAfile", "kms/ca.pem", "new.pem")
        assert verified.returncode == 0 if is_valid else "permitted subtree violation" in verified.stderr, name


def test_an_odd_folder_and_a_lax_umask_give_a_working_server(server: NewServer) -> None:
    server.folder = server.home / "a b'\"$x\\é#"
    server.data = server.folder / "data"
    server.run("sh", "-c", 'umask 0; "$@"', "sh", *server.command(*SECRET, "--auto-unseal", "--backup-folder", 'b"#\\'))
    assert [path for path in [server.folder, *server.folder.rglob("*")] if path.stat().st_mode & 0o022] == []
    server.start()
    server.wait_until_unsealed()
    server.run("sh", "-c", '. "$1/admin.env" && "$0" key list', server.program, str(server.folder))
    eventually(lambda: any((server.home / 'b"#\\').iterdir()))


@pytest.mark.long
def test_a_file_system_that_only_has_plain_renames_works(server: NewServer) -> None:
    fault = ["-e", "trace=renameat2", "-e", "inject=renameat2:error=EINVAL"]
    server.run("strace", "-o", "/dev/null", *fault, *server.command(*SHARES))
    assert server.config.exists() and (server.data / "hsm.seal").exists()


def test_a_key_in_the_certificate_file_stays_private(server: NewServer) -> None:
    issue(server)
    both = "".join((server.home / name).read_text() for name in ("own.key", "own.pem", "root.pem"))
    (server.home / "both.pem").write_text(both)
    server.setup("--certificate", "both.pem", "--key", "both.pem", *SHARES)
    assert "PRIVATE" not in (server.folder / "server.pem").read_text()
    assert (server.folder / "ca.pem").read_text() == (server.home / "root.pem").read_text()


@pytest.mark.parametrize("secret", [SECRET, SHARES], ids=["passphrase", "shares"])
def test_the_tpm_unseals_from_the_first_start(server: NewServer, secret: tuple[str, ...]) -> None:
    tpm = server.enter_context(Swtpm(server.home / "tpm"))
    printed = server.setup(*secret, "--tpm", "--pcrs", "7", "--tpm-device", str(tpm.socket))
    assert "strongroom unseal" not in printed
    server.start()
    server.wait_until_unsealed()
    assert server.caller().endswith(":user/admin")
    assert [slot["name"] for slot in json.loads(server.operate("slot", "list", "--json"))] == ["initial", "tpm"]
    assert "AddSlot" in server.operate("audit", "list")
    server.operate("seal")
    server.unseal(PASSPHRASE if secret == SECRET else shares_in(printed))


@pytest.mark.long
def test_bad_input_is_refused_before_the_passphrase_with_a_remedy(server: NewServer) -> None:
    taken = server.enter_context(socket.create_server(("127.0.0.1", 0)))
    used = f"127.0.0.1:{taken.getsockname()[1]}"
    issue(server)
    for options, expected in [
        (("--listen", used), f"--listen: {used} is in use"),
        (("--console", used), f"--console: {used} is in use"),
        (("--metrics", used), f"--metrics: {used} is in use"),
        (("--console", f"127.0.0.1:{server.ports[0]}"), "is in use"),
        (("--listen", "127.0.0.1:0"), "needs a fixed port"),
        (("--name", "https://kms.example.com"), "without a scheme or port"),
        (("--folder", "x" * 100), "shorter --folder"),
        (("--folder", "passphrase"), "move it away"),
        (("--backup-folder", "kms/data/backups"), "inside the data folder"),
        (("--backup-folder", "kms/../kms/data"), "inside the data folder"),
        (("--backup-folder", "kms"), "would hold the server's secrets"),
        (("--backup-folder", "missing/backups"), "create the folder above it"),
        (("--shares", "2", "--threshold", "3"), "must not exceed"),
        (("--secret-file", "missing"), "the secret file"),
        (("--tpm", "--tpm-device", "missing"), "cannot use the TPM"),
        ((*OWN, "--ca", "root.pem", "--name", "kms.example.com"), "pass a --name that it covers"),
        ((*OWN, "--ca", "root.pem", "--name", "localhost", "--name", "127.0.0.1"), "pass a --name that it covers"),
        (OWN, "with --ca"),
        (("--certificate", "root.pem", "--key", "own.key"), "does not match"),
    ]:
        assert expected in server.refusal(*options), options
    issue(server, last_day=-1)
    assert "expired" in server.refusal(*OWN, "--ca", "root.pem")


def test_nothing_is_overwritten(server: NewServer) -> None:
    server.folder.mkdir()
    for name in ("strongroom.toml", "admin.env", "server.pem", "server.key", "ca.pem", "ca.key", "data.setup-draft"):
        path = server.folder / name
        path.write_text("mine")
        assert f"{path} already exists" in server.refusal()
        path.unlink()
        path.symlink_to(server.home / "dangling")
        assert f"{path} already exists" in server.refusal()
        path.unlink()
    (server.folder / "unseal").write_text("mine")
    assert "unseal already exists" in server.refusal(*SECRET, "--auto-unseal")
    server.data.mkdir()
    (server.data / "hsm.seal").write_text("mine")
    assert f"{server.data} is not empty" in server.refusal()

    (server.data / "hsm.seal").unlink()
    server.setup(*SHARES)
    assert (server.folder / "unseal").read_text() == "mine"
    assert "strongroom serve --config" in server.refusal(*SHARES)


def test_a_packaged_configuration_that_is_in_use_stays(server: NewServer) -> None:
    server.install_package()
    packaged = server.config.read_text()
    server.config.write_text(packaged.replace("keep = 7", "keep = 8"))
    assert "already exists" in server.refusal()
    server.config.write_text(packaged)
    assert "the systemd unit hides" in server.refusal("--backup-folder", "/var/tmp/backups")
    server.operate("init", *SHARES)
    assert "is not empty" in server.refusal()


def test_two_setups_cannot_share_a_folder(server: NewServer) -> None:
    server.folder.mkdir()
    folder = os.open(server.folder, os.O_RDONLY)
    server.callback(os.close, folder)
    fcntl.flock(folder, fcntl.LOCK_EX)
    assert "the other setup" in server.refusal()


def test_shares_that_nobody_received_seal_nothing(server: NewServer) -> None:
    for target in ("/dev/null", "/dev/full"):
        assert server.attempt("sh", "-c", f'"$@" > {target}', "sh", *server.command(*SHARES)).returncode == 1
        assert not server.folder.exists()


def test_a_setup_that_is_killed_around_its_commit_can_be_repeated() -> None:
    for number, (server, printed) in enumerate(interrupted_setups(["renameat2"])):
        if number == 1:
            assert "other options" in server.refusal(*SECRET)
        check_repetition(server, printed)
        if number == 2:
            return
    pytest.fail("the setup was not killed")
