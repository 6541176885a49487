"""`strongroom dev` with TLS, and its errors for the credentials that other emulators accept."""

import contextlib
import http.client
import json
import os
import ssl
import subprocess
from pathlib import Path

import clients
import pytest
from botocore.exceptions import ClientError
from deployment import Deployment
from dev_server import client


def test_the_ca_lasts_across_restarts_and_each_url_has_its_scheme(tmp_path: Path) -> None:
    folder, authorities = tmp_path / "Ann's project", []
    folder.mkdir()
    listeners = [f"--{name}=127.0.0.1:0" for name in ("listen", "vault", "acme", "crl")]
    for name in ("localhost", "localhost", "strongroom"):
        with Deployment(folder) as site:
            server, line = site.strongroom("dev", "--json", "--tls", "--tls-name", name, *listeners)
            ready = json.loads(line)
            authorities.append(Path(ready["ca"]).read_text())
            context = ssl.create_default_context(cafile=ready["ca"])
            context.verify_flags |= ssl.VERIFY_X509_STRICT
            # The oldest clients that the server accepts.
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            context.set_ecdh_curve("prime256v1")
            assert ready["crl"].startswith("http://")
            for listener in ("endpoint", "console", "vault", "acme"):
                scheme, address = ready[listener].split("://")
                assert scheme == "https"
                with contextlib.closing(http.client.HTTPConnection(address)) as connection:
                    connection.connect()
                    context.wrap_socket(connection.sock, server_hostname=name).close()
            # Without credentials, the command takes the endpoint and the CA from aws.env.
            variables = {"AWS_CA_BUNDLE": "company.pem"}
            subprocess.run([os.environ["STRONGROOM"], "key", "list"], cwd=folder, env=variables, check=True)
            server.terminate()
            server.wait()
    assert authorities[0] == authorities[1] != authorities[2]
    assert Path(ready["ca"]).stat().st_mode & 0o777 == 0o644
    with Deployment(folder) as site:
        site.strongroom("dev", "--json", listeners[0])
        shell = ["/bin/sh", "-ec", '. strongroom-data/aws.env; printf %s "$AWS_CA_BUNDLE"']
        for before, after in (ready["ca"], ""), ("company.pem", "company.pem"):
            assert subprocess.check_output(shell, cwd=folder, env={"AWS_CA_BUNDLE": before}, text=True) == after


def test_another_secret_for_the_test_key_is_told_what_works() -> None:
    credentials = {"AccessKeyId": "test", "SecretAccessKey": "secret"}
    for service, operation in ("kms", "list_keys"), ("s3", "list_buckets"):
        with pytest.raises(ClientError, match=r"Signature.* with the secret key test"):
            getattr(client(clients.ENDPOINT, service, credentials), operation)()


@pytest.mark.parametrize(("key", "token"), [("mock_access_key", ""), ("AKIAIOSFODNN7EXAMPLE", ""), ("test", "stale")])
def test_made_up_credentials_are_told_what_works(key: str, token: str) -> None:
    credentials = {"AccessKeyId": key, "SecretAccessKey": "mock_secret_key", "SessionToken": token}
    for service, operation, code in [
        ("kms", "list_keys", "UnrecognizedClientException"),
        ("sts", "get_caller_identity", "InvalidClientTokenId"),
        ("s3", "list_buckets", "InvalidToken" if token else "InvalidAccessKeyId"),
    ]:
        with pytest.raises(ClientError, match=f"{code}.* access key ID test with the secret key test"):
            getattr(client(clients.ENDPOINT, service, credentials), operation)()


def test_the_test_key_is_told_how_to_assume_a_role() -> None:
    sts = client(clients.ENDPOINT, "sts", {"AccessKeyId": "test", "SecretAccessKey": "test"})
    with pytest.raises(ClientError, match=r"by root accounts\. Development credentials .* create-access-key\)\."):
        sts.assume_role(RoleArn="arn:aws:iam::111122223333:role/Reader", RoleSessionName="reader")
