"""The console's listener: its files and headers, the API on it, and everything that it must not serve."""

import contextlib
import hashlib
import http.client
import json
import os
import ssl
import subprocess
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

import boto3
import dev_server
import pytest
from access_api import AccessApi
from clients import fresh_account, refused, status
from etcd import Authority
from pages import ROOT, free_ports
from production import Production
from secret_clients import create_user

STATIC = ROOT / "crates/daemon/console/static"
TYPES = {".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}
HEADERS = {
    "Cache-Control": "no-store",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
}
POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; worker-src 'self'; "
    "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types worker"
)
LIST_KEYS = {"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": "TrentService.ListKeys"}


@contextlib.contextmanager
def development(*options: str | Path, listen: str = "127.0.0.1:0") -> Iterator[dict[str, str]]:
    command = [os.environ["STRONGROOM"], "dev", "--ephemeral", "--json", "--quiet", "--listen", listen, *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
        try:
            assert server.stdout
            yield json.loads(server.stdout.readline())
        finally:
            server.terminate()


@pytest.fixture(scope="module")
def ready() -> Iterator[dict[str, str]]:
    with development() as ready:
        yield ready


@pytest.fixture
def console(ready: dict[str, str]) -> str:
    return ready["console"]


def send(
    url: str, target: str, method: str = "GET", headers: dict[str, str] | None = None, ca: Path | None = None
) -> tuple[int, http.client.HTTPMessage, bytes]:
    """Sends `target` as it is, and checks the headers that every response must have."""
    address = urllib.parse.urlsplit(url).netloc
    connection = http.client.HTTPConnection(address)
    if ca:
        connection = http.client.HTTPSConnection(address, context=ssl.create_default_context(cafile=ca))
    with contextlib.closing(connection):
        connection.request(method, target, b"{}" if method == "POST" else None, headers or {})
        response = connection.getresponse()
        assert {name: response.headers[name] for name in HEADERS} == HEADERS
        assert not [name for name in response.headers if name.lower().startswith(("access-control-", "set-cookie"))]
        policy = response.headers["Content-Security-Policy"]
        assert policy == POLICY if response.status == 200 else policy.endswith("; sandbox")
        return response.status, response.headers, response.read()


@pytest.mark.long
def test_every_file_is_served_as_written(console: str) -> None:
    files = {f"/{path.relative_to(STATIC)}": path for path in STATIC.rglob("[!.]*") if path.is_file()}
    for target, path in {**files, "/": STATIC / "index.html", "/?a=b": STATIC / "index.html"}.items():
        code, headers, body = send(console, target)
        assert (code, headers.get_content_type(), body) == (200, TYPES[path.suffix], path.read_bytes()), target
    code, headers, body = send(console, "/", "HEAD")
    assert (code, int(headers["Content-Length"]), body) == (200, (STATIC / "index.html").stat().st_size, b"")


@pytest.mark.parametrize(
    "target", ["/absent.js", "/../Cargo.toml", "/%2e%2e/build.rs", "/_strongroom/health", "/metrics"]
)
def test_other_paths_are_not_found(console: str, target: str) -> None:
    assert send(console, target)[0] == 404


def test_the_signed_api_works(console: str) -> None:
    account = fresh_account()
    kms, iam = (dev_server.client(console, service, account) for service in ("kms", "iam"))
    created = kms.create_key()
    assert created["ResponseMetadata"]["HTTPHeaders"]["content-security-policy"].endswith("; sandbox")
    assert AccessApi(console, account).list_access(Resource=created["KeyMetadata"]["Arn"], Actions=["kms:Encrypt"])
    refused(dev_server.client(console, "kms", create_user(iam)).list_keys, "AccessDeniedException")
    assert b"MissingAuthenticationToken" in send(console, "/", "POST", LIST_KEYS)[2]


def test_a_resent_change_runs_once(console: str) -> None:
    def with_token(account: str, service: str, token: str) -> dev_server.Client:
        client = dev_server.client(console, service, account)
        header = "x-strongroom-request-token"
        client.meta.events.register("before-sign", lambda request, **_: request.headers.add_header(header, token))
        return client

    account, duplicate = fresh_account(), (409, "DuplicateRequestException")
    kms = with_token(account, "kms", "first")
    kms.create_key()
    assert status(kms.create_key) == duplicate
    assert status(with_token(account, "iam", "first").create_user, UserName="a") == duplicate
    assert len(kms.list_keys()["Keys"]) == 1
    with_token(account, "kms", "second").create_key()
    assert status(with_token(account, "kms", "").create_key) == (400, "ValidationError")
    assert status(with_token(account, "iam", "").create_user, UserName="a") == (400, "ValidationError")
    with_token(fresh_account(), "kms", "first").create_key()


@pytest.mark.parametrize(("method", "target"), [("POST", "/_strongroom/reset"), ("POST", "/?Action=a"), ("PUT", "/")])
def test_only_posts_to_the_root_reach_the_api(console: str, method: str, target: str) -> None:
    assert send(console, target, method)[0] == 405


def test_a_presigned_call_gets_only_the_page(console: str) -> None:
    sts = dev_server.client(console, "sts", fresh_account())
    url = sts.generate_presigned_url("get_caller_identity", HttpMethod="GET")
    assert send(console, url.removeprefix(console))[2] == (STATIC / "index.html").read_bytes()


def test_bucket_settings_are_readable_but_objects_are_not(ready: dict[str, str], console: str) -> None:
    account = fresh_account()
    bucket, s3 = f"site-{account}", dev_server.client(ready["endpoint"], "s3", account)
    s3.create_bucket(Bucket=bucket)
    s3.delete_public_access_block(Bucket=bucket)
    public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [public]}))
    page = {"Bucket": bucket, "Key": "page.html"}
    s3.put_object(**page, Body=b"<h1>uploaded</h1>", ContentType="text/html")

    on_console = dev_server.client(console, "s3", account)
    assert on_console.list_buckets()["Buckets"] == s3.list_buckets()["Buckets"]
    for operation in ("get_bucket_encryption", "get_bucket_policy", "get_bucket_policy_status"):
        found, expected = (getattr(client, operation)(Bucket=bucket) for client in (on_console, s3))
        assert {**found, "ResponseMetadata": None} == {**expected, "ResponseMetadata": None}
    nobody = dev_server.client(console, "s3", create_user(dev_server.client(console, "iam", account)))
    refused(nobody.get_bucket_encryption, "AccessDenied", Bucket=bucket)

    for call in (on_console.get_object, on_console.head_object, on_console.put_object, on_console.delete_object):
        assert status(call, **page)[0] == 405
    for call in (on_console.list_objects_v2, on_console.delete_bucket, on_console.delete_bucket_policy):
        assert status(call, Bucket=bucket) == (405, "MethodNotAllowed")
    presigned = on_console.generate_presigned_url("get_object", page).removeprefix(console)
    assert [send(console, target)[0] for target in (f"/{bucket}/page.html", presigned)] == [404, 404]
    assert send(console, "/page.html", headers={"Host": f"{bucket}.s3.localhost"})[0] == 404
    assert s3.get_object(**page)["Body"].read() == b"<h1>uploaded</h1>"


def test_bucket_reads_work_over_http2(ready: dict[str, str], console: str) -> None:
    """Browsers use HTTP/2 with TLS, and it has no Host header."""
    account = fresh_account()
    dev_server.client(ready["endpoint"], "s3", account).create_bucket(Bucket=f"h2-{account}")
    command = ["curl", "--silent", "--noproxy", "*", "--http2-prior-knowledge", "--aws-sigv4", "aws:amz:us-east-1:s3"]
    command += ["--user", f"{account}:test", "--header", f"x-amz-content-sha256: {hashlib.sha256().hexdigest()}"]
    assert f"<Name>h2-{account}</Name>" in subprocess.check_output([*command, console], text=True)


def test_pages_of_other_origins_cannot_call(ready: dict[str, str], console: str) -> None:
    for headers, expected in [
        ({"Origin": console}, 400),
        ({"Origin": "null", "Sec-Fetch-Site": "same-origin"}, 400),
        ({"Origin": ready["endpoint"]}, 403),
        ({"Origin": "null"}, 403),
        ({"Origin": ready["endpoint"], "Sec-Fetch-Site": "same-site"}, 403),
        ({"Sec-Fetch-Site": "cross-site"}, 403),
    ]:
        assert send(console, "/", "POST", LIST_KEYS | headers)[0] == expected, headers
    preflight = {"Access-Control-Request-Method": "POST", "Access-Control-Request-Headers": "x-amz-target"}
    assert send(console, "/", "OPTIONS", {"Origin": "http://localhost:3000", **preflight})[0] == 403


def test_development_credentials_are_offered_only_under_local_names(console: str) -> None:
    offered = json.loads(send(console, "/config.json")[2])["development"]
    keys = {"AccessKeyId": offered["accessKeyId"], "SecretAccessKey": offered["secretAccessKey"]}
    assert dev_server.client(console, "sts", keys).get_caller_identity()["Arn"] == "arn:aws:iam::000000000000:root"
    for host in ("localhost:1", "LOCALHOST", "[::1]:1", "console.localhost"):
        assert send(console, "/config.json", headers={"Host": host})[0] == 200, host
    for host in ("example.test", "localhost.example.test", "127.0.0.1.example.test:1", ""):
        assert send(console, "/config.json", headers={"Host": host})[0] == 421, host
        assert send(console, "/", "POST", {**LIST_KEYS, "Host": host})[0] == 421, host


@pytest.mark.long
def test_development_servers_do_not_compete_for_a_port(console: str, tmp_path: Path) -> None:
    with development() as second:
        assert second["console"] != console
    with development("--no-console") as without:
        assert "console" not in without
    command = [os.environ["STRONGROOM"], "dev", "--listen", "127.0.0.1:0", "--console", console.removeprefix("http://")]
    taken = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (taken.returncode, "is in use" in taken.stderr) == (1, True), taken.stderr


def test_files_from_a_folder_stay_within_it(tmp_path: Path) -> None:
    (tmp_path / "static").mkdir()
    (tmp_path / "static/index.html").write_text("first")
    (tmp_path / "outside.js").touch()
    with development("--console-files", tmp_path / "static") as ready:
        (tmp_path / "static/index.html").write_text("second")
        assert send(ready["console"], "/")[2] == b"second"
        for target in ("/../outside.js", f"/{tmp_path}/outside.js"):
            assert send(ready["console"], target)[0] == 404


def test_production_uses_tls_and_offers_no_credentials(tmp_path: Path) -> None:
    server, [port] = Production(tmp_path), free_ports(1)
    Authority(tmp_path).issue("tls")
    (tmp_path / "tls.key").chmod(0o600)
    root = (tmp_path / "ca.pem").read_bytes()
    (tmp_path / "tls.pem").write_bytes((tmp_path / "tls.pem").read_bytes() + root)
    server.configure(f'[tls]\ncertificate = "tls.pem"\nkey = "tls.key"\n[console]\nlisten = "127.0.0.1:{port}"\n')
    console, ca = f"https://127.0.0.1:{port}", tmp_path / "ca.pem"
    server.start()
    try:
        config = send(console, "/config.json", headers={"Host": "kms.example.test"}, ca=ca)[2]
        assert json.loads(config)["development"] is None
        template = send(console, "/settings-template.txt", ca=ca)[2]
        assert (root in template, template.count(b"BEGIN")) == (True, 1)
        config = dev_server.client(console, "s3", "test").meta.config
        session = boto3.Session("test", "test", region_name="us-east-1")
        kms, s3 = (session.client(it, endpoint_url=console, verify=str(ca), config=config) for it in ("kms", "s3"))
        assert [status(call)[0] for call in (kms.list_keys, s3.list_buckets)] == [503, 503]
        server.unseal()
        refused(kms.list_keys, "UnrecognizedClientException")
        refused(s3.list_buckets, "InvalidAccessKeyId")
    finally:
        server.stop()
