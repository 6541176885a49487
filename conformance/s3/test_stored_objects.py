"""Objects that a released version stored still open, and its uploads still complete."""

import json
import subprocess
from collections.abc import Iterator

import pytest
from buckets import Client, read, refused
from deployment import Deployment, client
from stored_folder import FOLDERS
from stored_objects import BUCKET, CONTENT, KINDS

RELEASE = "15d55315-objects"
FIRST_PART = bytes(5 << 20)


@pytest.fixture(scope="module")
def upgraded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Client]:
    folder = tmp_path_factory.mktemp("stored")
    subprocess.run(["tar", "-xzf", FOLDERS / f"{RELEASE}.tar.gz"], cwd=folder, check=True)
    with Deployment(folder) as site:
        _, line = site.strongroom("dev", "--data", "data", "--listen", "127.0.0.1:0", "--json")
        yield client(json.loads(line)["endpoint"])


@pytest.mark.parametrize("kind", KINDS)
def test_objects_open_and_can_be_copied(upgraded: Client, kind: str) -> None:
    _, key = KINDS[kind]
    source_key = {f"CopySource{name}": value for name, value in key.items()}
    for name in (f"whole/{kind}", f"completed/{kind}"):
        assert read(upgraded, BUCKET, name, **key) == CONTENT
        upgraded.copy_object(Bucket=BUCKET, Key=f"copy/{name}", CopySource=f"{BUCKET}/{name}", **source_key)
        assert read(upgraded, BUCKET, f"copy/{name}") == CONTENT


@pytest.mark.parametrize("kind", KINDS)
def test_uploads_take_more_parts_and_complete(upgraded: Client, kind: str) -> None:
    _, key = KINDS[kind]
    stored = json.loads((FOLDERS / f"{RELEASE}.json").read_text())[kind]
    upload = stored["upload"]
    first = {"PartNumber": 1, "ETag": upgraded.upload_part(**upload, PartNumber=1, Body=FIRST_PART, **key)["ETag"]}
    arguments = upload | {"MultipartUpload": {"Parts": [first, *stored["parts"]]}}
    if key:
        # That version kept no key for the index.
        refused(upgraded.complete_multipart_upload, 400, "InvalidRequest", ".* encryption parameters.", **arguments)
    upgraded.complete_multipart_upload(**arguments, **key)
    assert read(upgraded, BUCKET, upload["Key"], **key) == FIRST_PART + CONTENT
