"""Requests to the S3 gateway count as uses of their access key or role."""

import pathlib
import urllib.request

import botocore.session
import console_server
import pytest
from botocore.config import Config
from console_server import Account, allow


@pytest.mark.long
def test_presigned_urls_of_both_versions_are_uses_that_outlast_a_restart(tmp_path: pathlib.Path) -> None:
    with console_server.running(tmp_path) as server:
        account, keys, sdk = Account(server), {}, botocore.session.get_session()
        account.client("s3").create_bucket(Bucket="files")
        account.client("s3").put_object(Bucket="files", Key="a", Body=b"text")
        sts = account.client("sts", account.user("admin", allow("sts:*")), "eu-west-1")
        for version in ("s3", "s3v4"):
            keys[version] = account.user(version, allow("s3:*"))
            session = sts.assume_role(RoleArn=account.role(version, allow("s3:*")), RoleSessionName="job")
            for caller in (keys[version], session["Credentials"]):
                sdk.set_credentials(caller["AccessKeyId"], caller["SecretAccessKey"], caller.get("SessionToken"))
                config = Config(signature_version=version)
                s3 = sdk.create_client("s3", "us-east-1", endpoint_url=server.endpoint, config=config)
                url = s3.generate_presigned_url("get_object", {"Bucket": "files", "Key": "a"})
                with urllib.request.urlopen(url) as response:
                    assert response.read() == b"text"
        server.stop()
        server.start()
        iam = account.client("iam")
        for name, key in keys.items():
            used = iam.get_access_key_last_used(AccessKeyId=key["AccessKeyId"])["AccessKeyLastUsed"]
            assert (used["ServiceName"], used["Region"]) == ("s3", "us-east-1")
            assert iam.get_role(RoleName=name)["Role"]["RoleLastUsed"]["Region"] == "us-east-1"
