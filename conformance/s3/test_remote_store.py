"""The gateway in front of a store that uses the freedoms of S3's API reference.

The store is the suite's own S3 behind a proxy. The proxy omits `x-amz-tagging-count`, ignores
conditions on copies and deletes, and lets a test replace responses.
"""

import contextlib
import http.client
import http.server
import itertools
import json
import re
import signal
import ssl
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import boto3
import buckets
import dev_server
import histories
import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from buckets import Client, read, refused
from deployment import Deployment, client, eventually, slow_put

STAGED = b"s" * (2 << 20)
BINDING = ".strongroom/bucket"
ENABLED = {"Status": "Enabled"}
_numbers = itertools.count()


class Proxy(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, account: str) -> None:
        super().__init__(("127.0.0.1", 0), Relay)
        self.signer = S3SigV4Auth(Credentials(account, "test"), "s3", "us-east-1")
        # Responses by a pattern for "METHOD PATH".
        self.responses: dict[str, tuple[int, bytes]] = {}
        # Responses for the next reads, each used once.
        self.read_faults: list[tuple[int, bytes]] = []
        self.access_keys: set[str] = set()
        self.backdates = False


class Relay(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def relay(self) -> None:
        # Like some real stores, this one keeps a body that breaks off.
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        self.server.access_keys.update(re.findall(r"Credential=(\w+)", self.headers["authorization"]))
        for pattern, (status, content) in list(self.server.responses.items()):
            if re.search(pattern, f"{self.command} {self.path}"):
                return self.respond(status, {"content-length": str(len(content))}, content)
        if self.command == "GET" and self.server.read_faults:
            status, content = self.server.read_faults.pop()
            return self.respond(status, {"content-length": str(len(content))}, content)
        dropped = {"host", "authorization", "content-length"}
        if self.command == "DELETE" or "x-amz-copy-source" in self.headers:
            dropped |= {"if-match", "if-none-match"}
        headers = {name: value for name, value in self.headers.items() if name not in dropped}
        request = AWSRequest(self.command, buckets.ENDPOINT + self.path, headers, body)
        self.server.signer.add_auth(request)
        with contextlib.closing(http.client.HTTPConnection(buckets.ENDPOINT.removeprefix("http://"))) as store:
            store.request(self.command, self.path, body, dict(request.headers))
            response = store.getresponse()
            content = response.read()
        if self.server.backdates:
            content = re.sub(rb"<LastModified>\d{4}", b"<LastModified>2020", content)
        return self.respond(response.status, dict(response.getheaders()), content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay

    def respond(self, status: int, headers: dict[str, str], content: bytes) -> None:
        headers.pop("x-amz-tagging-count", None)
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        with contextlib.suppress(ConnectionError):
            self.end_headers()
            self.wfile.write(content)


class Site:
    """A server and a gateway in front of the proxy."""

    def __init__(self, deployment: Deployment, proxy: Proxy) -> None:
        self.deployment, self.proxy = deployment, proxy
        self.endpoint = deployment.dev()
        self.options = deployment.store_options(f"http://127.0.0.1:{proxy.server_port}")
        self.s3 = self.new_gateway()

    def new_gateway(self) -> Client:
        return client(self.deployment.gateway(*self.options)[1])


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, account: str) -> Iterator[Site]:
    with Proxy(account) as proxy, Deployment(tmp_path_factory.mktemp("remote")) as deployment:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        yield Site(deployment, proxy)
        proxy.shutdown()


@pytest.fixture
def name(site: Site) -> Iterator[str]:
    """A bucket that was created through the gateway. The fixture `s3` sees it as the store does."""
    name = f"{buckets.RUN}-remote-{next(_numbers)}"
    site.s3.create_bucket(Bucket=name)
    yield name
    site.proxy.responses.clear()
    site.proxy.backdates = False


def error(status: int, code: str) -> tuple[int, bytes]:
    return status, f"<Error><Code>{code}</Code><Message>{code}</Message></Error>".encode()


def stored_keys(s3: Client, bucket: str) -> set[str]:
    listed = s3.list_object_versions(Bucket=bucket)
    return {it["Key"] for it in listed.get("Versions", []) + listed.get("DeleteMarkers", [])} - {BINDING}


def test_only_an_operator_adopts_a_bucket(site: Site, s3: Client, bucket: str) -> None:
    refused(site.s3.create_bucket, 409, "BucketAlreadyExists", Bucket=bucket)
    refused(site.s3.head_bucket, 404, "404", Bucket=bucket)
    sides = [*site.options, "--data", "data"]
    assert re.search(f"{bucket} +detached", site.deployment.run("s3", "buckets", *sides))
    site.deployment.run("s3", "adopt", bucket, "--account", "0" * 12, "--region", "us-east-1", *sides)
    site.s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    binding = json.loads(read(s3, bucket, BINDING))
    expected = {"format": "1", "id": "0" * 32, "account": "0" * 12, "region": "us-east-1", "versioning": "Never"}
    assert binding | {"id": "0" * 32} == expected
    s3.put_object(Bucket=bucket, Key=BINDING, Body=json.dumps(expected))
    refused(site.new_gateway().delete_object, 403, "AccessDenied", Bucket=bucket, Key="k")
    site.s3.delete_bucket(Bucket=bucket)
    assert stored_keys(s3, bucket) == {"k", ".strongroom/partial"}


def test_a_server_record_does_not_claim_a_bucket_of_the_store(site: Site, s3: Client, bucket: str) -> None:
    def create_through_another_gateway() -> None:
        client(site.endpoint).create_bucket(Bucket=bucket)

    create_through_another_gateway()
    site.s3.delete_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="foreign", Body=b"x")
    create_through_another_gateway()
    refused(site.s3.list_objects_v2, 403, "AccessDenied", Bucket=bucket)
    refused(site.s3.delete_object, 403, "AccessDenied", Bucket=bucket, Key="foreign")
    refused(site.s3.create_bucket, 409, "BucketAlreadyExists", Bucket=bucket)
    assert [it["Key"] for it in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["foreign"]


def test_an_operator_restores_a_lost_binding(site: Site, s3: Client, name: str) -> None:
    site.s3.put_object(Bucket=name, Key="k", Body=b"x")
    s3.delete_object(Bucket=name, Key=BINDING)
    gateway, sides = site.new_gateway(), [*site.options, "--data", "data"]
    refused(gateway.get_object, 403, "AccessDenied", Bucket=name, Key="k")
    refused(gateway.delete_bucket, 409, "BucketNotEmpty", Bucket=name)
    assert re.search(f"{name} +unbound", site.deployment.run("s3", "buckets", *sides))
    site.deployment.run("s3", "adopt", name, "--account", "0" * 12, *sides)
    assert read(gateway, name, "k") == b"x"


@pytest.mark.long
def test_bucket_changes_reach_both_sides_or_neither(site: Site, s3: Client, name: str) -> None:
    site.proxy.responses = {"versioning": error(501, "NotImplemented"), "PUT .*-eu$": error(400, "TooManyBuckets")}
    refused(site.s3.put_bucket_versioning, 501, "NotImplemented", Bucket=name, VersioningConfiguration=ENABLED)
    assert "Status" not in site.s3.get_bucket_versioning(Bucket=name)
    refused(site.s3.create_bucket, 400, "TooManyBuckets", Bucket=f"{name}-eu")
    site.proxy.responses.clear()
    stranger = client(site.s3.meta.endpoint_url, ("999999999999", "test"))
    refused(stranger.put_bucket_versioning, 403, "AccessDenied", Bucket=name, VersioningConfiguration=ENABLED)
    assert "Status" not in s3.get_bucket_versioning(Bucket=name)
    site.s3.create_bucket(Bucket=f"{name}-eu", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})
    assert s3.get_bucket_location(Bucket=f"{name}-eu")["LocationConstraint"] is None
    site.s3.put_bucket_versioning(Bucket=name, VersioningConfiguration=ENABLED)
    assert s3.get_bucket_versioning(Bucket=name)["Status"] == "Enabled"
    site.s3.create_multipart_upload(Bucket=name, Key="k")
    site.s3.delete_bucket(Bucket=name)
    refused(s3.head_bucket, 404, "404", Bucket=name)


def test_one_conditional_write_wins_across_gateways(site: Site, s3: Client, name: str) -> None:
    def create(gateway: Client) -> str:
        try:
            gateway.put_object(Bucket=name, Key="k", Body=STAGED, IfNoneMatch="*")
        except ClientError as caught:
            return str(caught.response["Error"]["Code"])
        return "OK"

    # Neither gateway sees the other's object in time.
    site.proxy.responses["HEAD .*/k$"] = (404, b"")
    with ThreadPoolExecutor() as pool:
        assert sorted(pool.map(create, [site.s3, site.new_gateway()])) == ["OK", "PreconditionFailed"]
    eventually(lambda: "Uploads" not in s3.list_multipart_uploads(Bucket=name))


def test_a_read_is_repeated_after_a_transient_error(site: Site, name: str) -> None:
    site.s3.put_object(Bucket=name, Key="k", Body=b"x")
    site.proxy.read_faults += [error(503, "SlowDown"), error(500, "InternalError")]
    found = site.s3.get_object(Bucket=name, Key="k")
    assert (found["Body"].read(), found["ResponseMetadata"]["RetryAttempts"]) == (b"x", 0)
    assert not site.proxy.read_faults


def test_a_deny_by_tag_needs_no_optional_header(site: Site, name: str) -> None:
    site.s3.put_object(Bucket=name, Key="k", Body=b"x", Tagging="class=secret")
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{name}/*"}
    condition = {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}
    site.s3.put_bucket_policy(Bucket=name, Policy=buckets.policy({**deny, "Condition": condition}))
    refused(site.s3.get_object, 403, "AccessDenied", Bucket=name, Key="k")
    site.proxy.responses["tagging"] = error(403, "AccessDenied")
    refused(site.s3.get_object, 403, "AccessDenied", Bucket=name, Key="k")
    refused(site.s3.get_object_tagging, 503, "ServiceUnavailable", Bucket=name, Key="k")
    site.proxy.responses["tagging"] = (200, b"")
    refused(site.s3.get_object, 503, "ServiceUnavailable", Bucket=name, Key="k")
    site.proxy.responses["tagging"] = error(501, "NotImplemented")
    refused(site.s3.put_object, 501, "NotImplemented", Bucket=name, Key="new", Tagging="class=secret")


@pytest.mark.long
@pytest.mark.parametrize(("status", "code"), [(403, "AccessDenied"), (501, "NotImplemented")])
@pytest.mark.parametrize("is_versioned", [False, True])
def test_plain_calls_need_neither_tags_nor_versions(
    site: Site, name: str, status: int, code: str, is_versioned: bool
) -> None:
    if is_versioned:
        # Through the server's own gateway this store is not involved, as with earlier releases.
        client(site.endpoint).put_bucket_versioning(Bucket=name, VersioningConfiguration=ENABLED)
    site.proxy.responses["[?&](tagging|versioning|versions|uploads)="] = error(status, code)
    site.s3.put_object(Bucket=name, Key="k", Body=STAGED)
    site.s3.copy_object(Bucket=name, Key="copy", CopySource=f"{name}/k")
    assert site.s3.list_objects_v2(Bucket=name)["KeyCount"] == 2
    for key in ("k", "copy"):
        assert read(site.s3, name, key) == STAGED
        site.s3.delete_object(Bucket=name, Key=key)
        refused(site.s3.get_object, 404, "NoSuchKey", Bucket=name, Key=key)
    if not is_versioned:
        site.s3.delete_bucket(Bucket=name)
        site.s3.create_bucket(Bucket=name)


def test_a_restored_server_does_not_write_to_a_suspended_store(site: Site, name: str) -> None:
    site.s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Suspended"})
    # Changes only the server's record, as a restore does.
    client(site.endpoint).put_bucket_versioning(Bucket=name, VersioningConfiguration=ENABLED)
    refused(site.s3.put_object, 503, "ServiceUnavailable", ".*PutBucketVersioning.*", Bucket=name, Key="k")
    site.s3.put_bucket_versioning(Bucket=name, VersioningConfiguration=ENABLED)
    assert site.s3.put_object(Bucket=name, Key="k")["VersionId"] != "null"


def test_an_old_version_does_not_become_current(site: Site, name: str) -> None:
    keys = {"aws_access_key_id": "test", "aws_secret_access_key": "test"}
    key = boto3.client("kms", endpoint_url=site.endpoint, **keys).create_key()["KeyMetadata"]["Arn"]
    site.s3.put_bucket_versioning(Bucket=name, VersioningConfiguration=ENABLED)
    old, _ = (site.s3.put_object(Bucket=name, Key="k", Body=body)["VersionId"] for body in (b"old", b"new"))
    _, endpoint = site.deployment.gateway(*site.options, *site.deployment.tls_options())
    update = client(endpoint, ca=site.deployment.folder / "s3.pem").update_object_encryption
    encryption = {"SSEKMS": {"KMSKeyArn": key}}
    refused(update, 400, "InvalidRequest", Bucket=name, Key="k", VersionId=old, ObjectEncryption=encryption)
    assert read(site.s3, name, "k") == b"new"


def test_a_200_without_a_result_is_a_failure(site: Site, name: str) -> None:
    upload = {"Bucket": name, "Key": "k"}
    upload["UploadId"] = site.s3.create_multipart_upload(**upload)["UploadId"]
    bodies = [b"a" * (5 << 20), b"b" * (5 << 20)]
    etags = [site.s3.upload_part(**upload, PartNumber=n, Body=body)["ETag"] for n, body in enumerate(bodies, 1)]
    parts = [{"PartNumber": n, "ETag": etag} for n, etag in enumerate(etags, 1)]
    complete = site.s3.complete_multipart_upload
    for body in (b"", b"  \n", b"<Other/>", b" \n" + error(200, "InternalError")[1]):
        site.proxy.responses["POST|PUT .*/k$"] = (200, body)
        refused(site.s3.put_object, 503, "ServiceUnavailable", Bucket=name, Key="k", Body=STAGED)
        refused(complete, 503, "ServiceUnavailable", **upload, MultipartUpload={"Parts": parts[:1]})
    site.proxy.responses.clear()
    assert [it["ETag"] for it in site.s3.list_parts(**upload)["Parts"]] == etags
    complete(**upload, MultipartUpload={"Parts": parts})
    assert read(site.s3, name, "k") == b"".join(bodies)


def test_limits_of_the_store_are_final_errors(site: Site, name: str) -> None:
    refused(site.s3.put_object, 400, "MetadataTooLarge", Bucket=name, Key="k", Metadata={"a": "x" * 2000})
    refused(site.s3.put_object, 400, "InvalidArgument", Bucket=name, Key="k", Metadata={"strongroom": "x"})
    refused(site.s3.put_object, 400, "EntityTooLarge", Bucket=name, Key="k", Body=b"x", ContentLength=5 << 30)


def test_the_gateways_own_objects_are_invisible(site: Site, name: str) -> None:
    site.s3.create_multipart_upload(Bucket=name, Key="k")
    site.s3.put_object(Bucket=name, Key="k", Body=b"x")
    for delimiter in ("", "/", "."):
        page = site.s3.list_objects_v2(Bucket=name, MaxKeys=1, Delimiter=delimiter)
        assert ([it["Key"] for it in page["Contents"]], page["IsTruncated"]) == (["k"], False)
    refused(site.s3.copy_object, 403, "AccessDenied", Bucket=name, Key="copy", CopySource=f"{name}/{BINDING}")


@pytest.mark.long
def test_abandoned_uploads_leave_nothing(site: Site, s3: Client, name: str) -> None:
    site.s3.put_bucket_versioning(Bucket=name, VersioningConfiguration=ENABLED)
    target = {"Bucket": name, "Key": "k"}
    aborted, expired, active = (
        target | {"UploadId": site.s3.create_multipart_upload(**target)["UploadId"]} for _ in range(3)
    )
    for upload in (aborted, aborted, expired, active):
        site.s3.upload_part(**upload, PartNumber=1, Body=b"x")
    with slow_put(site.s3.generate_presigned_url("upload_part", {**aborted, "PartNumber": 2}), 1) as late:
        site.s3.abort_multipart_upload(**aborted)
        late.send(b"x")
        assert late.getresponse().status == 404
    # Each remaining upload has its record, a part and a receipt.
    assert len(stored_keys(s3, name)) == 6
    s3.abort_multipart_upload(**expired)
    s3.put_object(Bucket=name, Key=".strongroom/staged/of-a-killed-gateway", Body=b"x")
    site.proxy.backdates = True
    site.new_gateway().list_objects_v2(Bucket=name)
    eventually(lambda: len(stored_keys(s3, name)) == 3)
    site.s3.abort_multipart_upload(**active)
    assert not stored_keys(s3, name)


@pytest.mark.long
def test_a_random_history_matches_the_model(site: Site, s3: Client, name: str) -> None:
    histories.run([site.s3] * 4, name, seed=2, phases=["", "Enabled", "Suspended"], rounds=4)
    assert stored_keys(s3, name) <= set(histories.KEYS)


def test_sighup_reloads_certificate_and_credentials(site: Site, name: str) -> None:
    deployment, certificate = site.deployment, site.deployment.folder / "s3.pem"
    gateway, endpoint = deployment.gateway(*site.options, *deployment.tls_options())
    deployment.tls_options()
    deployment.store_options(site.options[1], ("rotated", "secret"))
    gateway.send_signal(signal.SIGHUP)
    address = ("127.0.0.1", int(endpoint.rpartition(":")[2]))
    eventually(lambda: ssl.get_server_certificate(address) == certificate.read_text())
    s3 = client(endpoint, ca=certificate)
    eventually(lambda: s3.list_objects_v2(Bucket=name) and "rotated" in site.proxy.access_keys)
    deployment.secret("s3.key", "not a key")
    gateway.send_signal(signal.SIGHUP)
    assert client(endpoint, ca=certificate).list_objects_v2(Bucket=name)["KeyCount"] == 0


def test_an_unreadable_object_is_revealed_only_after_admission(site: Site, s3: Client, name: str, bucket: str) -> None:
    stranger = client(site.s3.meta.endpoint_url, ("999999999999", "test"))
    for target, status, code in [(name, 403, "AccessDenied"), (bucket, 404, "NoSuchBucket")]:
        s3.put_object(Bucket=target, Key="foreign", Body=b"x")
        refused(stranger.get_object, status, code, Bucket=target, Key="foreign")
        refused(stranger.copy_object, status, code, Bucket=target, Key="k", CopySource=f"{target}/foreign")
    refused(site.s3.get_object, 500, "InternalError", Bucket=name, Key="foreign")


def test_an_object_under_a_key_that_the_store_normalizes_stays_readable(site: Site, s3: Client, name: str) -> None:
    site.s3.put_object(Bucket=name, Key="a//b", Body=b"mine")
    site.proxy.responses["HEAD .*strongroom//bucket"] = (200, b"")
    assert read(site.s3, name, "a//b") == b"mine"
    s3.copy_object(Bucket=name, Key="a//c", CopySource=f"{name}/a//b")
    refused(site.s3.head_object, 404, "404", Bucket=name, Key="a//c")


def test_an_unusual_prefix_is_not_listed_without_a_binding(site: Site, name: str) -> None:
    site.s3.put_object(Bucket=name, Key="/secret/k", Body=b"x")
    assert site.s3.list_objects_v2(Bucket=name, Prefix="/secret/")["KeyCount"] == 1
    site.proxy.responses[f"HEAD /{name}/{BINDING}"] = (404, b"")
    for call in (site.s3.list_objects_v2, site.s3.list_object_versions, site.s3.list_multipart_uploads):
        refused(call, 503, "ServiceUnavailable", Bucket=name, Prefix="/secret/", Delimiter="/")
    assert site.s3.list_objects_v2(Bucket=name)["KeyCount"] == 1


@pytest.mark.parametrize("status", [403, 429])
def test_a_refused_probe_does_not_classify_the_store(site: Site, name: str, status: int) -> None:
    gateway, probe = site.new_gateway(), "HEAD .*strongroom//bucket"
    site.proxy.responses[probe] = (status, b"")
    gateway.put_object(Bucket=name, Key="a/b")
    site.proxy.responses[probe] = (200, b"")
    refused(gateway.put_object, 400, "InvalidRequest", Bucket=name, Key=".uploads/k")


@pytest.mark.parametrize(
    "content", [pytest.param(b"s" * 1000, marks=pytest.mark.long), STAGED], ids=["small", "staged"]
)
def test_a_copy_to_another_key_or_onto_itself_has_new_ciphertext(
    site: Site, s3: Client, name: str, content: bytes
) -> None:
    kms = dev_server.client(site.endpoint, "kms", "test")
    gateway = client(site.deployment.gateway(*site.options, "--allow-loopback-sse")[1])
    old, new = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    gateway.put_object(Bucket=name, Key="k", Body=content, ServerSideEncryption="aws:kms", SSEKMSKeyId=old)
    for target, key, is_shared in [("same", old, True), ("other", new, False), ("k", old, False), ("k", new, False)]:
        before = read(s3, name, "k")
        gateway.copy_object(
            Bucket=name, Key=target, CopySource=f"{name}/k", ServerSideEncryption="aws:kms", SSEKMSKeyId=key
        )
        assert (read(s3, name, target) == before) == is_shared, (target, key)
        assert read(gateway, name, target) == content


def test_a_copy_onto_itself_drops_no_tags_that_the_store_hides(site: Site, name: str) -> None:
    etag = site.s3.put_object(Bucket=name, Key="k", Body=b"x", Tagging="class=secret")["ETag"]
    site.proxy.responses["[?&]tagging="] = error(403, "AccessDenied")
    copy = {"Bucket": name, "Key": "k", "CopySource": f"{name}/k", "MetadataDirective": "REPLACE", "IfMatch": etag}
    refused(site.s3.copy_object, 503, "ServiceUnavailable", **copy)
    site.s3.copy_object(**copy, TaggingDirective="REPLACE")
    refused(site.s3.copy_object, 412, "PreconditionFailed", **copy, TaggingDirective="REPLACE")
    assert read(site.s3, name, "k") == b"x"
