"""Keys, S3 objects, HSM clusters and their backups that earlier versions stored are still readable."""

import json
import subprocess
from typing import Any

import boto3
import pytest
from cluster import ZONES, Cluster, Owner
from stored_folder import BUCKET, FOLDERS, MESSAGE, check_cluster, content


@pytest.mark.parametrize("name", ["4bfd892c"])
def test_objects_and_clusters_of_earlier_versions_are_readable(
    name: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    owner = Owner(tmp_path_factory.mktemp("stored"))
    subprocess.run(["tar", "-xzf", FOLDERS / f"{name}.tar.gz"], cwd=owner.folder, check=True)
    known = json.loads((FOLDERS / f"{name}.json").read_text())
    # The second start reads what the first one left.
    for _ in range(2):
        owner.start()
        kms = boto3.client("kms", endpoint_url=owner.endpoint)
        assert kms.decrypt(CiphertextBlob=(owner.folder / "kms.cipher").read_bytes())["Plaintext"] == MESSAGE
        check_objects(owner, known["objects"])
        check_cluster(Cluster(owner, known["cluster"]), 2, {"aes", "rsa", "after-backup"})
        restored = Cluster(owner, SourceBackupId=known["backup"])
        restored.add_hsm(ZONES[0])
        check_cluster(restored, 1, {"aes", "rsa"})
        owner.stop()
    owner.start()
    check_unfinished_upload(owner)
    owner.stop()


def check_objects(owner: Owner, objects: list[dict[str, Any]]) -> None:
    s3 = boto3.client("s3", endpoint_url=owner.endpoint)
    listed = s3.list_object_versions(Bucket=BUCKET)
    assert {version["VersionId"] for version in listed["Versions"]} == {known["VersionId"] for known in objects}
    assert [marker["Key"] for marker in listed["DeleteMarkers"]] == ["deleted"]
    for known in objects:
        found = s3.get_object(Bucket=BUCKET, Key=known["Key"], VersionId=known["VersionId"])
        assert found["Body"].read() == content(known["Size"])
        assert (found["ETag"], found["Metadata"]) == (known["ETag"], {"name": known["Key"]})
    newest = {known["Key"]: known["Size"] for known in objects if known["Key"] != "deleted"}
    assert {found["Key"]: found["Size"] for found in s3.list_objects_v2(Bucket=BUCKET)["Contents"]} == newest


def check_unfinished_upload(owner: Owner) -> None:
    s3 = boto3.client("s3", endpoint_url=owner.endpoint)
    [found] = s3.list_multipart_uploads(Bucket=BUCKET)["Uploads"]
    upload, first = {"Bucket": BUCKET, "Key": found["Key"], "UploadId": found["UploadId"]}, content(5 << 20)
    s3.upload_part(**upload, PartNumber=1, Body=first)
    parts = [{"PartNumber": part["PartNumber"], "ETag": part["ETag"]} for part in s3.list_parts(**upload)["Parts"]]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert s3.get_object(Bucket=BUCKET, Key=found["Key"])["Body"].read() == first + MESSAGE
