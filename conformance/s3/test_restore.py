"""Objects in a folder survive backups, restores, another server and a damaged index."""

import contextlib
import fcntl
import os
import pathlib
import re
import sqlite3
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from buckets import Client, read, refused
from deployment import Deployment, client, eventually, slow_put

ACCOUNT = "111122223333"
CONFIG = ("--config", "strongroom.toml")
LONG = b"long" * 50_000
ENABLED = {"Status": "Enabled"}


@pytest.fixture
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with Deployment(tmp_path_factory.mktemp("s3")) as deployment:
        yield deployment


class Production:
    """A server with a passphrase, and its gateway."""

    def __init__(self, site: Deployment) -> None:
        self.site = site
        service = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n'
        site.secret("strongroom.toml", f'data = "data"\nlisten = "127.0.0.1:0"\n{service}')
        site.secret("passphrase", "correct horse battery staple\n")
        printed = site.run("init", *CONFIG, "--passphrase-file", "passphrase", "--account", ACCOUNT)
        self.keys = tuple(re.findall(r"ACCESS_KEY(?:_ID)?=(\S+)", printed))
        self.start("objects", unseal_status=0)

    def start(self, objects: str, unseal_status: int) -> None:
        server, _ = self.site.strongroom("serve", *CONFIG)
        self.site.run("unseal", *CONFIG, "--secret-file", "passphrase", status=unseal_status)
        gateway, endpoint = self.site.gateway("--folder", objects, *self.site.tls_options())
        self.processes = [gateway, server]
        self.s3: Client = client(endpoint, self.keys, self.site.folder / "s3.pem")

    def stop(self) -> None:
        for process in self.processes:
            process.terminate()
            process.wait()
        (self.site.folder / "data").rename(self.site.folder / "data.old")

    def restore(self, objects: str, *arguments: str) -> Client:
        accept = self.site.run("restore", *arguments, *CONFIG).splitlines()[-1]
        self.start(objects, unseal_status=1)
        self.site.run(*accept.split()[1:])
        return self.s3


def test_server_and_objects_are_backed_up_and_restored_together(site: Deployment) -> None:
    production = Production(site)
    s3, done = production.s3, threading.Event()
    s3.create_bucket(Bucket="orders")
    s3.put_object(Bucket="orders", Key="kms", Body=b"short", ServerSideEncryption="aws:kms")
    s3.put_object(Bucket="orders", Key="busy", Body=LONG)
    upload = {"Bucket": "orders", "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=LONG)["ETag"]}

    def overwrite() -> None:
        while not done.is_set():
            s3.put_object(Bucket="orders", Key="busy", Body=LONG)

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(overwrite)
        try:
            site.run("backup", "nightly", "--objects", "objects", *CONFIG)
        finally:
            done.set()
        writer.result()
    assert "already exists" in site.run("backup", "nightly", "--objects", "objects", *CONFIG, status=1)
    assert site.run("backup", "verify", "nightly").endswith("intact\n")
    subprocess.run(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=site.folder / "nightly", check=True)
    production.stop()

    for path in files(site.folder / "nightly"):
        intact = path.read_bytes()
        path.write_bytes(intact[:-1])
        assert "damaged" in site.run("restore", "nightly", "--objects", "new", *CONFIG, status=1)
        path.write_bytes(intact)
    assert "--objects" in site.run("restore", "nightly", *CONFIG, status=1)
    assert "not empty" in site.run("restore", "nightly", "--objects", "objects", *CONFIG, status=1)
    s3 = production.restore("new", "nightly", "--objects", "new")
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert [read(s3, "orders", key) for key in ("kms", "busy", "parts")] == [b"short", LONG, LONG]


def test_a_backups_index_removes_no_newer_file(site: Deployment) -> None:
    production, folder = Production(site), site.folder / "objects"
    production.s3.create_bucket(Bucket="orders")
    site.run("backup", "early", "--objects", "objects", *CONFIG)
    production.s3.put_object(Bucket="orders", Key="k", Body=LONG)
    [file] = files(folder / "objects")
    file.write_bytes(b"cut")
    assert '"orders/k"' in site.run("backup", "late", "--objects", "objects", *CONFIG, status=1)
    production.stop()
    for path in folder.glob("index.db*"):
        path.unlink()
    (site.folder / "early/objects/index.db").rename(folder / "index.db")
    site.gateway("--folder", "objects")
    assert file.exists()


def files(folder: pathlib.Path) -> list[pathlib.Path]:
    return [path for path in folder.rglob("*") if path.is_file()]


def test_objects_newer_than_the_backup_are_reattached(site: Deployment) -> None:
    production = Production(site)
    s3 = production.s3
    s3.create_bucket(Bucket="older")
    assert "--objects" in site.run("backup", "early", *CONFIG)
    s3.put_bucket_versioning(Bucket="older", VersioningConfiguration=ENABLED)
    version = s3.put_object(Bucket="older", Key="k", Body=b"first")["VersionId"]
    s3.create_bucket(Bucket="newer")
    s3.put_object(Bucket="newer", Key="k", Body=LONG)
    production.stop()

    s3 = production.restore("objects", "early")
    s3.put_object(Bucket="older", Key="k", Body=b"second")
    s3.delete_object(Bucket="older", Key="k")
    assert read(s3, "older", "k", VersionId=version) == b"first"
    refused(s3.create_bucket, 409, "BucketAlreadyExists", ".*strongroom s3 adopt.*", Bucket="newer")
    listed = site.run("s3", "buckets", "--folder", "objects", *CONFIG).splitlines()[1:]
    assert [it.split()[:3] for it in listed] == [["newer", "detached", ACCOUNT], ["older", "attached", ACCOUNT]]
    site.run("s3", "adopt", "newer", "--account", ACCOUNT, "--folder", "objects", *CONFIG)
    assert read(s3, "newer", "k") == LONG


def test_another_server_cannot_touch_a_folders_buckets(site: Deployment) -> None:
    site.dev()
    gateway, endpoint = site.gateway("--folder", "objects")
    s3 = client(endpoint)
    s3.create_bucket(Bucket="orders")
    s3.put_object(Bucket="orders", Key="k", Body=LONG)
    gateway.terminate()

    client(site.dev("other")).create_bucket(Bucket="orders")
    gateway, endpoint = site.gateway("--folder", "objects", data="other")
    s3 = client(endpoint)
    for call in (s3.put_object, s3.delete_object, s3.get_object_tagging):
        refused(call, 403, "AccessDenied", Bucket="orders", Key="k")
    refused(s3.list_objects_v2, 403, "AccessDenied", Bucket="orders")
    s3.delete_bucket(Bucket="orders")
    refused(s3.create_bucket, 409, "BucketAlreadyExists", Bucket="orders")
    assert s3.list_buckets()["Buckets"] == []
    gateway.terminate()

    assert read(client(site.gateway("--folder", "objects")[1]), "orders", "k") == LONG


@pytest.fixture
def own(site: Deployment) -> Client:
    """A client of a separate gateway with the bucket `orders`."""
    site.dev()
    s3 = client(site.gateway("--folder", "objects")[1])
    s3.create_bucket(Bucket="orders")
    return s3


def test_a_slow_put_overwrites_no_version(own: Client) -> None:
    name = {"Bucket": "orders", "Key": "k"}
    own.put_object(**name, Body=b"null")
    with slow_put(own.generate_presigned_url("put_object", name), 4) as connection:
        own.put_bucket_versioning(Bucket="orders", VersioningConfiguration=ENABLED)
        own.put_object(**name, Body=b"fast")
        connection.send(b"slow")
        assert connection.getresponse().status == 200
    versions = own.list_object_versions(Bucket="orders")["Versions"]
    assert [read(own, "orders", "k", VersionId=it["VersionId"]) for it in versions] == [b"slow", b"fast", b"null"]


def test_a_changed_size_is_an_error(site: Deployment, own: Client) -> None:
    own.put_object(Bucket="orders", Key="short", Body=b"short")
    own.put_object(Bucket="orders", Key="long", Body=LONG)
    upload = {"Bucket": "orders", "Key": "parts"}
    upload["UploadId"] = own.create_multipart_upload(**upload)["UploadId"]
    part = {"PartNumber": 1, "ETag": own.upload_part(**upload, PartNumber=1, Body=LONG)["ETag"]}
    own.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    with contextlib.closing(sqlite3.connect(site.folder / "objects/index.db")) as index, index:
        index.execute("UPDATE objects SET size=3")
    for key in ("short", "long", "parts"):
        refused(own.get_object, 500, "InternalError", Bucket="orders", Key=key)
        refused(own.head_object, 500, "500", Bucket="orders", Key=key)
        own.delete_object(Bucket="orders", Key=key)


def test_files_stay_during_a_backup_and_abandoned_ones_go(site: Deployment, own: Client) -> None:
    folder = site.folder / "objects/objects"
    own.put_object(Bucket="orders", Key="k", Body=LONG)
    retained = files(folder)
    backup_lock = os.open(folder, os.O_RDONLY)
    fcntl.flock(backup_lock, fcntl.LOCK_SH)
    own.delete_object(Bucket="orders", Key="k")
    with slow_put(own.generate_presigned_url("put_object", {"Bucket": "orders", "Key": "k"}), 1 << 22) as connection:
        connection.send(LONG * 5)
        eventually(lambda: len(files(folder)) == 2)
    eventually(lambda: files(folder) == retained)
    os.close(backup_lock)
    own.delete_bucket(Bucket="orders")
    eventually(lambda: not files(folder))
