"""`strongroom key replace` moves the objects of a folder and of a remote store to the new key."""

import base64
import contextlib
import itertools
import json
import os
import sqlite3
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import buckets
import dev_server
import pytest
from access_api import AccessApi
from buckets import Client, encrypted_by, policy, read
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.kbkdf import KBKDFHMAC, CounterLocation, Mode
from deployment import Deployment, client, slow_put
from test_remote_store import Proxy, Relay

ACCOUNT = "000000000000"
KEY_CONDITION = "s3:x-amz-server-side-encryption-aws-kms-key-id"
CONTEXT = base64.b64encode(b'{"team": "shop"}').decode()
ENABLED = {"Status": "Enabled"}
_numbers = itertools.count()


class Site:
    """A server, and the gateways that a test starts for it."""

    def __init__(self, deployment: Deployment) -> None:
        self.deployment, self.endpoint = deployment, deployment.dev()
        self.kms = dev_server.client(self.endpoint, "kms", ACCOUNT)

    def start_gateway(self, *options: str) -> None:
        self.s3 = client(self.deployment.gateway("--allow-loopback-sse", *options)[1])

    def new_bucket(self) -> tuple[str, str]:
        """Returns the name of a bucket, and the ARN of its default key."""
        name, key = f"{buckets.RUN}-moved-{next(_numbers)}", self.kms.create_key()["KeyMetadata"]["Arn"]
        self.s3.create_bucket(Bucket=name)
        encrypted_by(self.s3, name, key, with_bucket_key=True)
        return name, key

    def replace(self, key: str, *options: str, succeeds: bool = True) -> str:
        command = [os.environ["STRONGROOM"], "key", "replace", key, "--yes", *options]
        environment = os.environ | {"AWS_ENDPOINT_URL": self.endpoint}
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        output = " ".join((done.stdout + done.stderr).split())
        assert (done.returncode == 0) == succeeds, output
        return output

    def default_key(self, name: str) -> str:
        [rule] = self.s3.get_bucket_encryption(Bucket=name)["ServerSideEncryptionConfiguration"]["Rules"]
        assert rule["BucketKeyEnabled"]
        return str(rule["ApplyServerSideEncryptionByDefault"]["KMSMasterKeyID"])

    def key_of(self, name: str, key: str, **arguments: str) -> str:
        return str(self.s3.head_object(Bucket=name, Key=key, **arguments)["SSEKMSKeyId"])

    def notes(self, key: str) -> list[str]:
        groups = AccessApi(self.endpoint, ACCOUNT).list_key_dependents(key)["Dependents"]
        return [bucket["Note"] for group in groups if group["Type"] == "bucket" for bucket in group["Resources"]]


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with Deployment(tmp_path_factory.mktemp("folder")) as deployment:
        site = Site(deployment)
        site.start_gateway("--folder", "objects")
        yield site


@pytest.fixture(scope="module")
def remote(tmp_path_factory: pytest.TempPathFactory, account: str) -> Iterator[Site]:
    """Its store is the suite's own S3."""
    with Deployment(tmp_path_factory.mktemp("remote")) as deployment:
        site = Site(deployment)
        site.start_gateway(*deployment.store_options(buckets.ENDPOINT, (account, "test")))
        yield site


def fill(s3: Client, name: str) -> None:
    """Writes objects of each layout and encryption."""
    extras = {"Tagging": "a=b", "Metadata": {"c": "d"}, "ContentType": "text/plain", "ChecksumAlgorithm": "SHA256"}
    for key, size in [("empty", 0), ("dir/a b%+ü", 100), ("frames", 2 << 16)]:
        s3.put_object(Bucket=name, Key=key, Body=os.urandom(size), **extras)
    for is_bucket_key in (True, False):
        key = f"context-{is_bucket_key}"
        s3.put_object(Bucket=name, Key=key, Body=b"a", SSEKMSEncryptionContext=CONTEXT, BucketKeyEnabled=is_bucket_key)
    s3.copy_object(Bucket=name, Key="copy", CopySource=f"{name}/frames")
    s3.put_object(Bucket=name, Key="owned", Body=b"b", ServerSideEncryption="AES256")
    created = s3.create_multipart_upload(Bucket=name, Key="parts", **extras)
    upload, parts = {"Bucket": name, "Key": "parts", "UploadId": created["UploadId"]}, []
    for number, size in [(1, (5 << 20) + 1), (2, 7)]:
        part = s3.upload_part(**upload, PartNumber=number, Body=os.urandom(size), ChecksumAlgorithm="SHA256")
        parts.append({"PartNumber": number, "ETag": part["ETag"], "ChecksumSHA256": part["ChecksumSHA256"]})
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


def describe(s3: Client, name: str, *omitted: str) -> list[dict[str, Any]]:
    """Returns all that a client sees of each version, except its KMS key and the `omitted` members."""
    described = []
    for version in s3.list_object_versions(Bucket=name)["Versions"]:
        target = {"Bucket": name, "Key": version["Key"], "VersionId": version["VersionId"]}
        found = s3.get_object(**target, ChecksumMode="ENABLED")
        found |= {"Body": found["Body"].read()} | version | s3.get_object_tagging(**target)
        found |= s3.get_object_attributes(**target, ObjectAttributes=["Checksum", "ObjectParts"])
        hidden = {"ResponseMetadata", "SSEKMSKeyId", *omitted}
        described.append({member: value for member, value in found.items() if member not in hidden})
    return described


def cipher(key: bytes, label: bytes, context: bytes) -> AESGCM:
    kdf = KBKDFHMAC(SHA256(), Mode.CounterMode, 32, 4, 4, CounterLocation.BeforeFixed, label, context, None)
    return AESGCM(kdf.derive(key))


def prefixed(text: str) -> bytes:
    return len(text).to_bytes(2) + text.encode()


def content_key(site: Site, name: str, key: str, kms_key: str, envelope: bytes) -> bytes:
    """Opens an envelope with a bucket key and without a context, as the reference of the formats describes it."""
    start = 18 + len(prefixed(kms_key)) + 2
    blob = envelope[start : start + int.from_bytes(envelope[start - 2 : start])]
    data_key = site.kms.decrypt(CiphertextBlob=blob, EncryptionContext={"aws:s3:arn": f"arn:aws:s3:::{name}"})
    header = envelope[: start + len(blob) + 2]
    wrapping = cipher(data_key["Plaintext"], b"strongroom s3 envelope v1", envelope[2:18])
    return wrapping.decrypt(bytes(12), envelope[len(header) :][:48], header + prefixed(name) + prefixed(key))


def open_frame(key: bytes, piece: bytes) -> bytes:
    return cipher(key, b"strongroom s3 piece v1", bytes(2) + piece[:32]).decrypt(bytes(11) + b"\1", piece[32:], None)


def test_a_folder_moves_every_version_in_place(folder: Site) -> None:
    s3, (name, old) = folder.s3, folder.new_bucket()
    s3.put_object(Bucket=name, Key="card", Body=b"4111")
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration=ENABLED)
    fill(s3, name)
    s3.put_object(Bucket=name, Key="frames", Body=b"later")
    s3.delete_object(Bucket=name, Key="card")
    only_old = {"StringNotEquals": {KEY_CONDITION: old}}
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{name}/*"}
    s3.put_bucket_policy(Bucket=name, Policy=policy(deny | {"Condition": only_old}))

    def stored() -> tuple[bytes, bytes]:
        with contextlib.closing(sqlite3.connect(folder.deployment.folder / "objects/index.db")) as index:
            [(attributes, piece)] = index.execute(
                "SELECT attributes, here FROM objects WHERE key=? AND size", [b"card"]
            )
        return attributes[attributes.index(b"arn:") - 20 :], piece

    before, (envelope, piece) = describe(s3, name), stored()
    leaked = content_key(folder, name, "card", old, envelope)
    assert open_frame(leaked, piece) == b"4111"

    folder.replace(old, "--compromised")
    new = folder.default_key(name)
    assert new != old and folder.notes(old) == []
    folder.kms.disable_key(KeyId=old)
    assert describe(s3, name) == before
    with pytest.raises(InvalidTag):
        open_frame(leaked, stored()[1])
    [statement] = json.loads(s3.get_bucket_policy(Bucket=name)["Policy"])["Statement"]
    assert statement["Condition"]["StringNotEquals"][KEY_CONDITION] == [old, new]
    assert s3.put_object(Bucket=name, Key="next")["SSEKMSKeyId"] == new


def test_a_remote_store_moves_the_current_objects(remote: Site, s3: Client) -> None:
    name, old = remote.new_bucket()
    fill(remote.s3, name)
    remote.s3.put_object(Bucket=name, Key="card", Body=b"4111")
    before = describe(remote.s3, name, "ETag", "LastModified")
    envelope = s3.head_object(Bucket=name, Key="card")["Metadata"]["strongroom"].split(".")[0]
    leaked = content_key(remote, name, "card", old, base64.b64decode(envelope))
    assert open_frame(leaked, read(s3, name, "card")) == b"4111"

    remote.replace(old)
    assert remote.notes(old) == []
    remote.kms.disable_key(KeyId=old)
    assert describe(remote.s3, name, "ETag", "LastModified") == before
    with pytest.raises(InvalidTag):
        open_frame(leaked, read(s3, name, "card"))
    assert not s3.list_objects_v2(Bucket=name, Prefix=".strongroom/staged/")["KeyCount"]
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=name)


def test_earlier_remote_versions_and_unfinished_uploads_stay_counted(remote: Site) -> None:
    s3, (name, old) = remote.s3, remote.new_bucket()
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration=ENABLED)
    version = s3.put_object(Bucket=name, Key="a", Body=b"a")["VersionId"]
    s3.create_multipart_upload(Bucket=name, Key="b")
    assert "unfinished uploads" in remote.replace(old, succeeds=False)
    assert (remote.key_of(name, "a"), remote.key_of(name, "a", VersionId=version)) == (remote.default_key(name), old)
    [note] = remote.notes(old)
    assert note.startswith("1 object version, 1 unfinished upload at ")


@pytest.mark.long
@pytest.mark.parametrize("store", ["folder", pytest.param("remote", marks=pytest.mark.long)])
def test_a_move_undoes_no_write_and_fails_no_read(request: pytest.FixtureRequest, store: str) -> None:
    site: Site = request.getfixturevalue(store)
    s3, (name, old), done = site.s3, site.new_bucket(), threading.Event()
    site.kms.create_alias(AliasName=f"alias/{name}", TargetKeyId=old)
    encrypted_by(s3, name, f"alias/{name}", with_bucket_key=True)
    groups = [[f"{writer}/{number}" for number in range(10)] for writer in range(3)]
    expected = {key: (os.urandom(20_000), "0") for keys in groups for key in keys}
    for key, (body, tag) in expected.items():
        s3.put_object(Bucket=name, Key=key, Body=body, Tagging=f"round={tag}")

    def check(key: str) -> None:
        [tag] = s3.get_object_tagging(Bucket=name, Key=key)["TagSet"]
        assert (read(s3, name, key), tag["Value"]) == expected[key]

    def write(keys: list[str]) -> None:
        for number, key in enumerate(itertools.takewhile(lambda _: not done.is_set(), itertools.cycle(keys))):
            check(key)
            tag = str(number)
            if number % 2:
                # These keep the former key for the whole move.
                s3.put_object_tagging(Bucket=name, Key=key, Tagging={"TagSet": [{"Key": "round", "Value": tag}]})
                expected[key] = (expected[key][0], tag)
                continue
            expected[key] = (os.urandom(20_000), tag)
            s3.put_object(Bucket=name, Key=key, Body=expected[key][0], Tagging=f"round={tag}")

    with ThreadPoolExecutor() as pool:
        writers = pool.map(write, groups)
        try:
            site.replace(old)
        finally:
            done.set()
        list(writers)
    site.kms.disable_key(KeyId=old)
    for key in expected:
        check(key)


@pytest.mark.long
def test_a_denied_prefix_keeps_its_key_until_the_command_is_repeated(folder: Site) -> None:
    s3, (name, old) = folder.s3, folder.new_bucket()
    for key in ("closed/a", "closed/b", "open"):
        s3.put_object(Bucket=name, Key=key, Body=b"a")
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:UpdateObjectEncryption"}

    s3.put_bucket_policy(Bucket=name, Policy=policy(deny | {"Resource": f"arn:aws:s3:::{name}/*"}))
    assert "s3:UpdateObjectEncryption" in folder.replace(old, succeeds=False)
    assert folder.default_key(name) == old

    s3.put_bucket_policy(Bucket=name, Policy=policy(deny | {"Resource": f"arn:aws:s3:::{name}/closed/*"}))
    output = folder.replace(old, succeeds=False)
    assert '2 object versions could not be moved, first "closed/' in output and "explicit deny" in output
    new = folder.default_key(name)
    assert [folder.key_of(name, key) for key in ("closed/a", "closed/b", "open")] == [old, old, new]

    s3.delete_bucket_policy(Bucket=name)
    folder.replace(old)
    assert folder.key_of(name, "closed/a") == new


def test_a_running_put_stays_counted_and_the_policy_of_an_unused_bucket_is_extended(folder: Site) -> None:
    s3, (name, old) = folder.s3, folder.new_bucket()
    unused, alias = f"{name}-unused", f"alias/{name}"
    folder.kms.create_alias(AliasName=alias, TargetKeyId=old)
    s3.create_bucket(Bucket=unused)
    deny = {"Effect": "Deny", "Principal": "*", "Resource": f"arn:aws:s3:::{unused}/*"}
    only_old = deny | {"Action": "s3:PutObject", "Condition": {"StringNotEquals": {KEY_CONDITION: old}}}
    # The move does not touch the objects of this bucket, and so needs no permission for them.
    s3.put_bucket_policy(Bucket=unused, Policy=policy(only_old, deny | {"Action": "s3:UpdateObjectEncryption"}))

    with slow_put(s3.generate_presigned_url("put_object", {"Bucket": name, "Key": "slow"}), 4) as connection:
        assert "(1 unfinished upload at " in folder.replace(old, succeeds=False)
        connection.send(b"4111")
        assert connection.getresponse().status == 200
    folder.replace(old)
    written = s3.put_object(Bucket=unused, Key="a", ServerSideEncryption="aws:kms", SSEKMSKeyId=alias)
    assert written["SSEKMSKeyId"] == folder.key_of(name, "slow") != old


@pytest.mark.long
def test_a_policy_for_a_deleted_user_is_no_obstacle(folder: Site) -> None:
    iam, (name, old) = dev_server.client(folder.endpoint, "iam", ACCOUNT), folder.new_bucket()
    user = {"AWS": iam.create_user(UserName=name)["User"]["Arn"]}
    allow = {"Effect": "Allow", "Principal": user, "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{name}/*"}
    only_old = {"StringEquals": {KEY_CONDITION: old}}
    folder.s3.put_bucket_policy(Bucket=name, Policy=policy(allow | {"Condition": only_old}))
    iam.delete_user(UserName=name)
    folder.replace(old)


class UnconditionalRelay(Relay):
    def parse_request(self) -> bool:
        is_parsed: bool = super().parse_request()
        if is_parsed:
            del self.headers["if-match"]
        return is_parsed


def test_a_store_that_ignores_conditions_keeps_its_objects(
    tmp_path_factory: pytest.TempPathFactory, account: str
) -> None:
    with Proxy(account) as proxy, Deployment(tmp_path_factory.mktemp("unconditional")) as deployment:
        proxy.RequestHandlerClass = UnconditionalRelay
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        deployment.callback(proxy.shutdown)
        site = Site(deployment)
        site.start_gateway(*deployment.store_options(f"http://127.0.0.1:{proxy.server_port}"))
        name, old = site.new_bucket()
        site.s3.put_object(Bucket=name, Key="a", Body=b"a")
        assert "ignores the conditions of writes" in site.replace(old, succeeds=False)
        assert site.key_of(name, "a") == old
