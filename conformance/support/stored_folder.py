"""A data folder with a KMS key, S3 objects and an HSM cluster, which later versions must read.

To add one, with the variables of a development server in the environment:
STRONGROOM=BINARY python stored_folder.py NAME

A name that ends in `-server` selects a production server, which has no S3 objects.
"""

import hashlib
import json
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

import boto3
from cluster import PASSWORD, ZONES, Cluster, Owner, until
from nodes import client, credentials_in
from pages import ROOT
from production import Production

FOLDERS = ROOT / "crates/cli/tests/data-folders/services"
BUCKET = "stored"
MESSAGE = b"written by an earlier version..."
AES = ("--id", "01", "--mechanism", "AES-CBC", "--iv", "00" * 16)


def content(size: int) -> bytes:
    """The content of the object that has this size."""
    return hashlib.shake_128(str(size).encode()).digest(size)


def write_objects(owner: Owner, key: str) -> list[dict[str, Any]]:
    s3 = boto3.client("s3", endpoint_url=owner.endpoint)
    s3.create_bucket(Bucket=BUCKET)
    s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    with_kms = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key}
    cases: list[tuple[str, int, dict[str, Any]]] = [
        ("empty", 0, {}),
        ("small", 100, {}),
        ("versioned", 101, with_kms),
        ("versioned", 102, {**with_kms, "BucketKeyEnabled": True}),
        ("deleted", 103, {}),
        ("large", 140_000, with_kms),
    ]
    written = [
        (name, size, s3.put_object(Bucket=BUCKET, Key=name, Body=content(size), Metadata={"name": name}, **options))
        for name, size, options in cases
    ]
    s3.delete_object(Bucket=BUCKET, Key="deleted")

    # One part only: a second one would require 5 MiB of incompressible data in the first.
    name, size = "multipart", 70_000
    upload = {"Bucket": BUCKET, "Key": name}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **with_kms, Metadata={"name": name})["UploadId"]
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=content(size))["ETag"]}]
    written.append((name, size, s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})))
    # The test adds the first part of this upload and completes it.
    unfinished = s3.create_multipart_upload(Bucket=BUCKET, Key="unfinished", **with_kms)["UploadId"]
    s3.upload_part(Bucket=BUCKET, Key="unfinished", UploadId=unfinished, PartNumber=2, Body=MESSAGE)
    return [
        {"Key": name, "Size": size, "VersionId": reply["VersionId"], "ETag": reply["ETag"]}
        for name, size, reply in written
    ]


def write_cluster(owner: Owner, cluster: Cluster) -> dict[str, str]:
    cluster.command("user", "create", "--username", "bob", "--role", "admin", "--password", PASSWORD, **cluster.admin)
    cluster.tool("--keygen", "--key-type", "AES:32", "--id", "01", "--label", "aes")
    cluster.tool("--keypairgen", "--key-type", "rsa:2048", "--id", "02", "--label", "rsa")
    cluster.tool("--encrypt", *AES, "-i", "message", "-o", "hsm.cipher")
    cluster.tool("--sign", "--id", "02", "--mechanism", "SHA256-RSA-PKCS", "-i", "message", "-o", "hsm.signature")
    backup = cluster.command("backup", "--data", str(owner.data))["data"]["backup_id"]
    owner.client.modify_backup_attributes(BackupId=backup, NeverExpires=True)
    cluster.tool("--keygen", "--key-type", "AES:32", "--id", "03", "--label", "after-backup")
    return {"cluster": cluster.id, "backup": backup}


def check_cluster(cluster: Cluster, hsms: int, labels: set[str]) -> None:
    folder = cluster.owner.folder
    cluster.wait("ACTIVE", hsms)
    for admin in ("admin", "bob"):
        cluster.command("key", "list", CLOUDHSM_ROLE="admin", CLOUDHSM_PIN=f"{admin}:{PASSWORD}")
    keys = cluster.command("key", "list", CLOUDHSM_ROLE="crypto-user", CLOUDHSM_PIN=f"alice:{PASSWORD}")
    assert {key["attributes"]["label"] for key in keys["data"]["matched_keys"]} == labels
    cluster.tool("--decrypt", *AES, "-i", "hsm.cipher", "-o", "output")
    assert (folder / "output").read_bytes() == MESSAGE
    # PKCS #1 v1.5 signatures are deterministic.
    cluster.tool("--sign", "--id", "02", "--mechanism", "SHA256-RSA-PKCS", "-i", "message", "-o", "output")
    assert (folder / "output").read_bytes() == (folder / "hsm.signature").read_bytes()


def write(name: str, folder: pathlib.Path) -> None:
    (folder / "message").write_bytes(MESSAGE)
    owner = Owner(folder)
    owner.start()
    try:
        kms = boto3.client("kms", endpoint_url=owner.endpoint)
        key = kms.create_key()["KeyMetadata"]["Arn"]
        (folder / "kms.cipher").write_bytes(kms.encrypt(KeyId=key, Plaintext=MESSAGE)["CiphertextBlob"])
        cluster = Cluster(owner)
        cluster.begin(ZONES)
        known = {"objects": write_objects(owner, key), **write_cluster(owner, cluster)}
    finally:
        owner.stop()
    pack(name, folder, known)


def write_production(name: str, folder: pathlib.Path) -> None:
    (folder / "message").write_bytes(MESSAGE)
    server = Production(folder)
    server.start()
    try:
        server.unseal()
        kms = client(server.endpoint, "kms", credentials_in(server.credentials))
        key = kms.create_key()["KeyMetadata"]["Arn"]
        (folder / "kms.cipher").write_bytes(kms.encrypt(KeyId=key, Plaintext=MESSAGE)["CiphertextBlob"])
        cluster = Cluster(server)
        cluster.add_hsm(ZONES[0])
        # A new HSM is sealed, and can be unsealed only once it runs.
        until(cluster.shown, lambda shown: "unseal" in shown["Hsms"][0].get("StateMessage", ""))
        server.give(*server.shares[:3])
        cluster.initialize()
        cluster.activate()
        known = write_cluster(server, cluster)
    finally:
        server.stop()
    pack(name, folder, {"root": credentials_in(server.credentials), "shares": server.shares, **known})


def pack(name: str, folder: pathlib.Path, known: dict[str, Any]) -> None:
    (FOLDERS / f"{name}.json").write_text(json.dumps(known, indent=2) + "\n")
    # Each start writes these again.
    excluded = [f"--exclude={pattern}" for pattern in ("*.sock", "*-shm", "*.env", "data/pkcs11.toml", "*reserve")]
    files = ["data", "message", "kms.cipher", "hsm.cipher", "hsm.signature"]
    options = [*excluded, "--owner=0", "--group=0", "--sort=name"]
    subprocess.run(["tar", "-czf", FOLDERS / f"{name}.tar.gz", *options, *files], cwd=folder, check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place:
        (write_production if sys.argv[1].endswith("-server") else write)(sys.argv[1], pathlib.Path(place))
