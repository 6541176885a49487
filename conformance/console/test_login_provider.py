"""`strongroom login` with an imitated provider: a private CA, Google's short issuer, and flattened tags."""

import contextlib
import http.client
import json
import ssl
import subprocess
import threading
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

import console_server
import pytest
from console_server import DEVELOPMENT_ACCOUNT, Account, ConsoleServer, allow, policy
from mock_issuer import METADATA, Issuer

HOST = "accounts.google.com"
TAG = "https://aws.amazon.com/tags/principal_tags/type"


class Site:
    def __init__(self, folder: Path, issuer: Issuer, server: ConsoleServer) -> None:
        self.folder, self.issuer, self.server = folder, issuer, server

    def run(self, command: str, claims: dict[str, object] | None = None, **variables: str) -> tuple[int, str]:
        """Runs a command, and plays the browser if it asks for one."""
        with subprocess.Popen(
            [self.server.program, *command.split(), "--endpoint-url", self.server.endpoint],
            cwd=self.folder,
            env={"HOME": str(self.folder)} | variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as process:
            try:
                assert process.stdout
                output = ""
                for line in process.stdout:
                    output += line
                    if line.startswith("https://"):
                        self._redirect(dict(urllib.parse.parse_qsl(line.strip())), claims or {})
                return process.wait(), output
            finally:
                process.kill()

    def _redirect(self, query: dict[str, str], claims: dict[str, object]) -> None:
        token = self.issuer.token("first", {"iss": HOST, "nonce": query["nonce"], **claims})
        self.issuer.faults["/token"] = (200, {"id_token": token})
        callback = urllib.parse.urlsplit(query["redirect_uri"])
        with contextlib.closing(http.client.HTTPConnection(callback.netloc)) as connection:
            connection.request("GET", f"{callback.path}?code=1&state={query['state']}")
            connection.getresponse().read()


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder = tmp_path_factory.mktemp("login")
    for name in ("provider", "other"):
        command = f"""openssl req -x509 -newkey ed25519 -nodes -subj /CN={name}
            -addext subjectAltName=IP:127.0.0.1 -keyout {name}.key -out {name}.pem"""
        subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "provider.pem", folder / "provider.key")
    with Issuer() as issuer, contextlib.ExitStack() as stack:
        issuer.socket = context.wrap_socket(issuer.socket, server_side=True)
        threading.Thread(target=issuer.serve_forever, args=[0.05], daemon=True).start()
        stack.callback(issuer.shutdown)
        url = f"https://{issuer.host}"
        issuer.metadata = {
            "issuer": f"https://{HOST}",
            "authorization_endpoint": f"{url}/authorize",
            "token_endpoint": f"{url}/token",
        }
        # With a key file, the server calls no provider: `login` does.
        (folder / "keys.json").write_text(json.dumps(issuer.document("/keys")))
        (folder / "oidc.toml").write_text(f"""
            [[oidc]]
            issuer = "https://{HOST}"
            audiences = ["app"]
            keys = "keys.json"
            [oidc.sign_in]
            client_id = "app"
            discovery_url = "{url}{METADATA}"
            roles = [{{ arn = "arn:aws:iam::{DEVELOPMENT_ACCOUNT}:role/staff" }}]
        """)
        server = stack.enter_context(console_server.running(folder, "--oidc", str(folder / "oidc.toml")))
        trust = {
            "Effect": "Allow",
            "Principal": {"Federated": HOST},
            "Action": ["sts:AssumeRoleWithWebIdentity", "sts:TagSession"],
            "Condition": {"StringEquals": {f"{HOST}:sub": "job", f"{HOST}:aud": "app"}},
        }
        deny = allow("*") | {"Effect": "Deny", "Condition": {"StringEquals": {"aws:PrincipalTag/type": "contractor"}}}
        account = Account(server, DEVELOPMENT_ACCOUNT)
        account.iam.create_role(RoleName="staff", AssumeRolePolicyDocument=policy(trust))
        account.iam.put_role_policy(RoleName="staff", PolicyName="inline", PolicyDocument=policy(allow("kms:*"), deny))
        account.key("orders")
        yield Site(folder, issuer, server)


@pytest.mark.parametrize(
    ("ca", "variables", "expected"),
    [
        ("provider.pem", {}, "Signed in as"),
        ("other.pem", {"SSL_CERT_FILE": "provider.pem"}, "Signed in as"),
        ("other.pem", {}, "not issued by a trusted CA"),
    ],
)
def test_ca_adds_to_the_certificates_for_the_provider(
    site: Site, ca: str, variables: dict[str, str], expected: str
) -> None:
    _, output = site.run(f"login --no-browser --ca {ca}", {"iss": f"https://{HOST}"}, **variables)
    assert expected in output


@pytest.mark.parametrize(("kind", "is_denied"), [("employee", False), ("contractor", True)])
def test_a_flattened_tag_decides_who_may_encrypt(site: Site, kind: str, is_denied: bool) -> None:
    status, output = site.run("login --no-browser --ca provider.pem", {TAG: kind})
    assert status == 0, output
    status, output = site.run(f"encrypt --key alias/orders keys.json --output {kind}")
    assert (status != 0, "explicit deny" in output) == (is_denied, is_denied), output


def test_a_tag_that_is_not_understood_ends_the_login(site: Site) -> None:
    status, output = site.run("login --no-browser --ca provider.pem", {TAG: ["employee", "contractor"]})
    assert status != 0
    assert f"{TAG} of the ID Token cannot be used" in output
