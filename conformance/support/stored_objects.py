"""A development folder with S3 objects and unfinished uploads under each kind of encryption.

STRONGROOM=BINARY python stored_objects.py NAME
"""

import json
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

from deployment import Deployment, client
from stored_folder import FOLDERS

BUCKET = "stored"
CONTENT = b"kept by a released version"
CUSTOMER_KEY = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
# For each name: the options that start an object, and those that later requests repeat.
KINDS: dict[str, tuple[dict[str, Any], dict[str, str]]] = {
    "owned": ({}, {}),
    "kms": ({"ServerSideEncryption": "aws:kms", "ChecksumAlgorithm": "CRC32"}, {}),
    "customer": ({}, CUSTOMER_KEY),
    "customer-checksum": ({"ChecksumAlgorithm": "CRC32"}, CUSTOMER_KEY),
}


def write(name: str, folder: pathlib.Path) -> None:
    uploads = {}
    with Deployment(folder) as site:
        server, line = site.strongroom("dev", "--data", "data", "--listen", "127.0.0.1:0", "--json")
        s3 = client(json.loads(line)["endpoint"])
        s3.create_bucket(Bucket=BUCKET)
        for kind, (options, key) in KINDS.items():
            s3.put_object(Bucket=BUCKET, Key=f"whole/{kind}", Body=CONTENT, **options, **key)
            for state in ("completed", "unfinished"):
                upload = {"Bucket": BUCKET, "Key": f"{state}/{kind}"}
                upload["UploadId"] = s3.create_multipart_upload(**upload, **options, **key)["UploadId"]
                part = s3.upload_part(**upload, PartNumber=2, Body=CONTENT, **key)
                parts = [{"PartNumber": 2, "ETag": part["ETag"]}]
                if state == "completed":
                    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts}, **key)
                else:
                    uploads[kind] = {"upload": upload, "parts": parts}
        server.terminate()
        assert server.wait() == 0
    with (FOLDERS / f"{name}.json").open("x") as file:
        file.write(json.dumps(uploads, indent=2) + "\n")
    # Each start writes these again.
    excluded = [f"--exclude={pattern}" for pattern in ("*.sock", "*-shm", "*.env", "pkcs11.toml", "reserve")]
    options_of_tar = [*excluded, "--owner=0", "--group=0", "--numeric-owner", "--sort=name"]
    subprocess.run(["tar", "-czf", FOLDERS / f"{name}.tar.gz", *options_of_tar, "data"], cwd=folder, check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place:
        write(sys.argv[1], pathlib.Path(place))
