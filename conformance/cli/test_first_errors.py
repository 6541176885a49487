"""The mistakes of a first hour: each error names its cause, and its remedy works."""

import contextlib
import datetime
import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import ssl
import subprocess
import tempfile
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import aws_cli
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from moved_clock import MovedClock
from pages import free_ports

SECONDS_MAX = 60
NOBODY = 65534
TLS = '[tls]\ncertificate = "{0}.pem"\nkey = "{0}.key"\n'
INIT = "init --config server.toml"
SERVE = "serve --config server.toml"
SHARES = "--shares 2 --threshold 2"
# What a command says after it has prompted in vain.
PROMPTED = "standard input ended"

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can run programs as other users")


class Machine:
    """A folder that all users can enter, with a configuration."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.program = os.environ["STRONGROOM"]
        self.variables = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        self.user: dict[str, Any] = {}
        self.configure()

    def configure(self, more: str = "", data: str = "data", listen: str = "127.0.0.1:0") -> None:
        (self.folder / "server.toml").write_text(f'data = "{data}"\nlisten = "{listen}"\n{more}')
        (self.folder / "server.toml").chmod(0o644)

    def issue(self, name: str, hosts: tuple[str, ...] = ("localhost",), days: tuple[int, int] = (-1, 90)) -> None:
        """Writes a self-signed certificate that is valid between `days` from now, and its key."""
        key, now = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(datetime.UTC)
        subject = x509.Name.from_rfc4514_string(f"CN={name}")
        start, end = (now + datetime.timedelta(days=count) for count in days)
        builder = x509.CertificateBuilder(subject, subject, key.public_key(), 1, start, end)
        if hosts:
            builder = builder.add_extension(x509.SubjectAlternativeName(map(x509.DNSName, hosts)), critical=False)
        pem = serialization.Encoding.PEM
        (self.folder / f"{name}.pem").write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(pem))
        (self.folder / f"{name}.pem").chmod(0o644)
        private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        (self.folder / f"{name}.key").write_bytes(private)
        (self.folder / f"{name}.key").chmod(0o600)

    @contextlib.contextmanager
    def started(self, arguments: str, **variables: str) -> Iterator[subprocess.Popen[str]]:
        # Another user may be unable to enter the program's folder.
        with open(self.program, "rb") as program:
            process = subprocess.Popen(
                ["strongroom", *shlex.split(arguments)],
                executable=f"/proc/self/fd/{program.fileno()}",
                pass_fds=[program.fileno()],
                cwd=self.folder,
                env=self.variables | variables,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
                **self.user,
            )
        with process:
            try:
                yield process
            finally:
                process.terminate()

    def run(self, arguments: str, status: int = 0, **variables: str) -> str:
        with self.started(arguments, **variables) as process:
            printed = "".join(process.communicate(timeout=SECONDS_MAX))
        assert process.returncode == status, printed
        return printed

    def fails(self, arguments: str, *parts: str, **variables: str) -> str:
        printed = self.run(arguments, 1, **variables)
        for part in parts:
            assert part in printed, printed
        assert PROMPTED not in printed, printed
        return printed

    @contextlib.contextmanager
    def serving(self, arguments: str = SERVE) -> Iterator[int]:
        """Yields the port of a server or gateway."""
        with self.started(arguments) as process:
            assert process.stdout
            found = re.search(r"://127.0.0.1:(\d+)", process.stdout.readline())
            assert found, process.communicate(timeout=SECONDS_MAX)
            yield int(found[1])

    @contextlib.contextmanager
    def as_nobody(self) -> Iterator[None]:
        self.user = {"user": NOBODY, "group": NOBODY, "extra_groups": []}
        yield
        self.user = {}

    def follow_chown(self, printed: str) -> None:
        [command] = set(re.findall(r"run as root: (chown .*)", printed))
        subprocess.run(command, shell=True, cwd=self.folder, check=True)


@contextlib.contextmanager
def new_machine() -> Iterator[Machine]:
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        os.chmod(folder, 0o755)
        yield Machine(pathlib.Path(folder))


class Site:
    """An unsealed server with TLS, the console and metrics, and its S3 gateway."""

    def __init__(self, machine: Machine, ports: dict[str, int]) -> None:
        self.machine = machine
        self.ports = ports

    def url(self, listener: str, scheme: str = "https") -> str:
        return f"{scheme}://localhost:{self.ports[listener]}"

    def list_keys(self, url: str) -> str:
        return f"key list --endpoint-url {url} --ca server.pem"

    def browse(self, url: str) -> tuple[int, str]:
        context = ssl.create_default_context(cafile=self.machine.folder / "server.pem")
        request = urllib.request.Request(url, headers={"Accept": "text/html,*/*"})
        with pytest.raises(urllib.error.HTTPError) as caught:
            urllib.request.urlopen(request, context=context, timeout=SECONDS_MAX)
        assert caught.value.headers["Content-Type"].startswith("text/plain")
        return caught.value.code, caught.value.read().decode()


@pytest.fixture
def machine() -> Iterator[Machine]:
    with new_machine() as machine:
        yield machine


@pytest.fixture
def initialized(machine: Machine, site: Site) -> Machine:
    """A machine with the data folder of a stopped server."""
    shutil.copy(site.machine.folder / "backup", machine.folder)
    machine.run("restore backup --config server.toml")
    return machine


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with new_machine() as machine:
        ports = dict(zip(("metrics", "console", "hsm"), free_ports(3), strict=True))
        listeners = "".join(f'[{name}]\nlisten = "127.0.0.1:{port}"\n' for name, port in ports.items())
        service = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n'
        machine.issue("server")
        machine.configure(TLS.format("server") + listeners + service)
        printed = machine.run(f"{INIT} {SHARES}")
        (machine.folder / "shares").write_text(printed)
        machine.variables |= dict(re.findall(r"export (\w+)=(\S+)", printed)) | {"AWS_REGION": "us-east-1"}
        machine.run("backup backup --config server.toml")
        gateway = "s3 --service data/s3.sock --folder objects --listen 0 --certificate server.pem --key server.key"
        with machine.serving() as ports["api"]:
            machine.run("unseal --config server.toml --secret-file shares")
            with machine.serving(gateway) as ports["s3"]:
                yield Site(machine, ports)


@pytest.mark.parametrize(
    ("listener", "command"),
    [("api", "kms list-keys"), ("api", "sts get-caller-identity"), ("s3", "s3api list-buckets")],
)
@pytest.mark.long
def test_the_aws_cli_is_told_to_use_https(site: Site, listener: str, command: str) -> None:
    printed = aws_cli.fails("HttpsRequired", *command.split(), "--endpoint-url", site.url(listener, "http"))
    assert "Replace http:// with https://" in printed


@pytest.mark.parametrize("listener", ["api", "console", "s3"])
def test_a_browser_is_told_to_use_https(site: Site, listener: str) -> None:
    text = "This port uses TLS. Replace http:// with https:// in the URL.\n"
    assert site.browse(site.url(listener, "http")) == (400, text)


def test_an_upload_without_tls_gets_the_refusal_and_no_invitation(site: Site) -> None:
    for header, body in [("Accept: */*", bytes(4 << 20)), ("Expect: 100-continue", b"")]:
        with socket.create_connection(("127.0.0.1", site.ports["s3"]), SECONDS_MAX) as client:
            head = f"PUT /bucket/key HTTP/1.1\r\nHost: localhost\r\n{header}\r\nContent-Length: {4 << 20}\r\n\r\n"
            client.sendall(head.encode() + body)
            assert client.recv(12) == b"HTTP/1.1 400"


def test_a_browser_learns_what_a_port_serves(site: Site) -> None:
    assert "see [console] and [metrics]" in site.browse(site.url("api"))[1]
    assert "only GET /metrics" in site.browse(site.url("metrics", "http"))[1]


@pytest.mark.parametrize(
    ("listener", "scheme", "path", "parts"),
    [
        ("api", "http", "", ["Replace http:// with https://"]),
        ("api", "https", "/kms", ["/kms does not serve List", "remove any path"]),
        ("metrics", "https", "", ["does not use TLS", "use http:// if"]),
        ("metrics", "http", "", ["does not serve List", "`listen` setting"]),
        ("hsm", "https", "", ["closed the connection", "`listen` setting"]),
        ("hsm", "http", "", ["cannot reach http://localhost:", "`listen` setting"]),
        ("s3", "https", "", ["serves only S3"]),
    ],
)
@pytest.mark.long
def test_a_wrong_url_is_explained(site: Site, listener: str, scheme: str, path: str, parts: list[str]) -> None:
    printed = site.machine.fails(site.list_keys(site.url(listener, scheme) + path), *parts)
    assert "strongroom dev" not in printed and "--ca" not in printed


def test_a_closed_port_is_named(site: Site) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"https://127.0.0.1:{closed.getsockname()[1]}"
        assert "strongroom dev" not in site.machine.fails(site.list_keys(url), url, "strongroom serve")


@pytest.mark.long
def test_an_untrusted_certificate_is_explained(site: Site) -> None:
    machine, command = site.machine, f"key list --endpoint-url {site.url('api')}"
    machine.issue("other")
    machine.fails(command, "not issued by a trusted CA", "--ca FILE, or AWS_CA_BUNDLE", SSL_CERT_FILE="other.pem")
    machine.fails(f"{command} --ca other.pem", "other.pem must contain the server's CA")
    machine.run(command, AWS_CA_BUNDLE="server.pem")


@pytest.mark.parametrize(
    ("certificate", "parts"),
    [
        ({"hosts": ("a.example", "b.example")}, ["for another name: a.example, b.example", "use that name"]),
        ({"hosts": ()}, ["names no host", "as a subjectAltName"]),
        ({"days": (-9, -2)}, ["expired at 20", "renew the certificate"]),
        ({"days": (2, 9)}, ["not valid before 20", "correct the clock"]),
    ],
)
@pytest.mark.long
def test_an_unsuitable_certificate_is_explained(site: Site, certificate: dict[str, Any], parts: list[str]) -> None:
    site.machine.issue("bad", **certificate)
    gateway = "s3 --service absent.sock --folder others --listen 0 --certificate bad.pem --key bad.key"
    with site.machine.serving(gateway) as port:
        site.machine.fails(f"key list --endpoint-url https://localhost:{port} --ca bad.pem", *parts)


@pytest.mark.parametrize(
    ("variable", "value", "part"),
    [
        ("AWS_ACCESS_KEY_ID", "", "admin.env"),
        ("AWS_ACCESS_KEY_ID", "test", "only a development server accepts test/test"),
        ("AWS_ACCESS_KEY_ID", "AKIAIOSFODNN7EXAMPLE", "that this server has issued"),
        ("AWS_SECRET_ACCESS_KEY", "wrong", "AWS_SECRET_ACCESS_KEY does not belong"),
        ("AWS_SESSION_TOKEN", "old", "unset AWS_SESSION_TOKEN"),
        ("AWS_REGION", "", "pass --region"),
        ("AWS_REGION", "local", "such as us-east-1"),
    ],
)
@pytest.mark.long
def test_a_wrong_variable_is_named(site: Site, variable: str, value: str, part: str) -> None:
    printed = site.machine.fails(site.list_keys(site.url("api")), part, **{variable: value})
    assert "strongroom dev" not in printed


@pytest.mark.long
def test_a_wrong_clock_is_not_blamed_on_the_credentials(site: Site, machine: Machine) -> None:
    clock = MovedClock(machine.folder)
    machine.program, machine.variables = clock.program, site.machine.variables
    shutil.copy(site.machine.folder / "server.pem", machine.folder)
    for seconds in (3600, -3600):
        clock.set_ahead(seconds)
        assert "credentials" not in machine.fails(site.list_keys(site.url("api")), "the clocks of this machine")


@pytest.mark.parametrize(
    ("data", "more", "part"),
    [
        (".", "", ".: this folder is not a data folder"),
        ("server.toml", "", "server.toml: the data folder cannot be used (Not a directory"),
        ("data", '[anchor]\nfile = "absent/anchor"\n', "absent/anchor: its folder does not exist"),
        ("data", '[anchor]\nfile = "server.toml"\n', "the anchor file server.toml: "),
    ],
)
def test_init_checks_its_paths_before_it_prompts(machine: Machine, data: str, more: str, part: str) -> None:
    machine.configure(more, data)
    machine.fails(INIT, part)
    assert os.listdir(machine.folder) == ["server.toml"]


def test_init_prompts_if_nothing_is_wrong(machine: Machine) -> None:
    machine.configure('[anchor]\nfile = "new/anchor"\n', "new/data")
    assert PROMPTED in machine.run(INIT, 1)


def test_a_running_server_checks_before_it_prompts(site: Site) -> None:
    site.machine.fails(INIT, "data is already initialized")
    add = "slot add second --passphrase --new-secret-file absent --config server.toml"
    site.machine.fails(add, "the secret file: No such file")


def test_a_missing_data_folder_is_named(machine: Machine) -> None:
    for command in ("serve", "backup file"):
        machine.fails(f"{command} --config server.toml", "data: there is no data folder here")
    for command in ("status", "unseal"):
        machine.fails(f"{command} --config server.toml", "check `data` in server.toml", f"`strongroom {INIT}`")
        machine.fails(command, "strongroom-data", "--config FILE")


@pytest.mark.long
def test_a_stopped_or_sealed_server_is_named(initialized: Machine) -> None:
    initialized.fails("status --config server.toml", "it is not running", f"`strongroom {SERVE}`")
    with initialized.serving() as port:
        assert json.loads(initialized.run("status --config server.toml --json"))["state"] == "sealed"
        initialized.fails(SERVE, "data: another strongroom process")
        command = f"key list --endpoint-url http://127.0.0.1:{port} --region us-east-1"
        initialized.fails(command, "strongroom unseal", AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test")


@pytest.mark.long
def test_wrong_files_and_addresses_of_a_server_are_named(site: Site, initialized: Machine) -> None:
    initialized.issue("first")
    initialized.issue("second")
    used = f"127.0.0.1:{site.ports['api']}"
    for more, listen, part in [
        (TLS.format("first").replace("first.key", "second.key"), "0", "second.key: the key does not match"),
        ("", used, f"{used} is in use by another program; stop it"),
        (f'[hsm]\nlisten = "{used}"', "0", f"[hsm] listen: {used} is in use"),
        (f'[console]\nlisten = "{used}"', used, "`listen` and `[console] listen` both use port"),
        ("allow_plain_http = true", "192.0.2.1:4599", "192.0.2.1:4599, which is not an address of this machine"),
    ]:
        initialized.configure(more, listen=listen)
        initialized.fails(SERVE, part)
    initialized.fails("backup absent/file --config server.toml", "the folder absent does not exist")


@pytest.mark.long
def test_mistakes_with_the_gateway_are_named(site: Site) -> None:
    machine, gateway = site.machine, "s3 --listen 0 --service {} --folder {}".format
    machine.fails(gateway("data/admin.sock", "others"), "data/admin.sock is the operators' socket")
    machine.fails(gateway("data/s3.sock", "absent/objects"), "absent/objects: the folder above")
    machine.fails(gateway("data/s3.sock", "others") + " --certificate server.pem --key absent", "named by --key")
    with machine.serving(gateway("absent.sock", "others")) as port:
        url = f"http://127.0.0.1:{port}"
        printed = aws_cli.fails("ServiceUnavailable", "s3api", "list-buckets", "--endpoint-url", url)
    assert "cannot reach the Strongroom server" in printed


@needs_root
@pytest.mark.long
def test_a_user_learns_who_owns_the_obstacle(initialized: Machine) -> None:
    initialized.issue("server")
    with initialized.as_nobody():
        for command in ("init", "serve", "status", "unseal", "backup -"):
            initialized.fails(f"{command} --config server.toml", "belongs to root", "runs as nobody; run it as root")
        initialized.fails("restore backup --data new", "backup belongs to root with mode 0600")
        initialized.fails("s3 --service s3.sock --folder objects", ". belongs to root with mode 0755")
        initialized.configure(data="new")
        initialized.fails(INIT, "new: ", ". belongs to root with mode 0755", "give nobody access")
        initialized.configure(TLS.format("server"), data="new")
        initialized.fails(SERVE, "[tls] key: Permission denied", "server.key belongs to root with mode 0600")


@needs_root
@pytest.mark.parametrize("owned_by_root", [".", "lock", "store.db", "hsm.seal"])
@pytest.mark.long
def test_the_printed_chown_repairs_what_root_has_left(initialized: Machine, owned_by_root: str) -> None:
    subprocess.run(["chown", "-R", "nobody", initialized.folder / "data"], check=True)
    os.chown(initialized.folder / "data" / owned_by_root, 0, 0)
    with initialized.as_nobody():
        initialized.follow_chown(initialized.fails(SERVE, "belongs to root"))
        with initialized.serving():
            initialized.run("status --config server.toml")


@needs_root
@pytest.mark.parametrize("command", [f"init {SHARES}", "restore backup"])
@pytest.mark.long
def test_root_is_warned_in_the_folder_of_another_user(site: Site, machine: Machine, command: str) -> None:
    shutil.copy(site.machine.folder / "backup", machine.folder)
    os.chown(machine.folder, NOBODY, NOBODY)
    machine.follow_chown(machine.run(f"{command} --config server.toml"))
    with machine.as_nobody(), machine.serving():
        machine.run("status --config server.toml")


@needs_root
def test_a_privileged_port_is_named(initialized: Machine) -> None:
    if int(pathlib.Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text()) <= 443:
        pytest.skip("this system lets all users listen on port 443")
    subprocess.run(["chown", "-R", "nobody", initialized.folder / "data"], check=True)
    initialized.configure(listen="127.0.0.1:443")
    with initialized.as_nobody():
        initialized.fails(SERVE, "may not listen on 127.0.0.1:443; choose a port above 1023")
