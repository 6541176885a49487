"""`strongroom kmip enroll` and `renew`."""

import os
import re
import ssl
import subprocess
from pathlib import Path

import pytest
from kmip.core import enums
from kmip_gateway import NEW_KEY, Dev, Identity, command, pykmip
from kmip_wire import connect


def files(dev: Dev, folder: Path) -> list[str]:
    return [f"--server-ca={dev.gateway.ca}", f"--output={folder}"]


def test_a_renewal_keeps_the_objects_and_both_certificates_work_until_one_is_deleted(dev: Dev, tmp_path: Path) -> None:
    first = dev.enroll("renewed")
    assert first.key.stat().st_mode & 0o777 == 0o600
    assert (first.folder / "ca.pem").read_text() == dev.gateway.ca.read_text()
    with pykmip(dev.gateway, first) as client:
        key = client.create(enums.CryptographicAlgorithm.AES, 256)
    [previous] = re.findall(r"--certificate-id (\w+)", command(dev.env, "renew", "renewed", *files(dev, tmp_path)))
    assert previous in command(dev.env, "renew", "renewed", *files(dev, tmp_path / "third"), status=1)
    with connect(dev.gateway, first) as old, connect(dev.gateway, Identity(tmp_path)) as new:
        assert old.call("get", unique_identifier=key) == new.call("get", unique_identifier=key)
        dev.client("iam").delete_signing_certificate(UserName="renewed", CertificateId=previous)
        assert [one.reason("get", unique_identifier=key) for one in (old, new)] == [3, 0]


@pytest.mark.long
def test_a_version_1_certificate_joins_a_space(dev: Dev, identity: Identity, tmp_path: Path) -> None:
    script = f"{NEW_KEY} -subj /CN=old -keyout client.key -out csr"
    script += " && openssl x509 -req -in csr -key client.key -days 365 -out client.pem"
    subprocess.run(["sh", "-c", script], cwd=tmp_path, check=True, capture_output=True)
    assert not dev.enroll("appliance", "--space=common", "--certificate", tmp_path / "client.pem").key.exists()
    with pykmip(dev.gateway, identity) as owner:
        key = owner.create(enums.CryptographicAlgorithm.AES, 256)
    for tls in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        with connect(dev.gateway, Identity(tmp_path), tls=tls) as client:
            assert client.reason("get", unique_identifier=key) == 0


def test_a_namesake_gets_a_former_client_s_objects_only_if_it_names_the_space(dev: Dev, tmp_path: Path) -> None:
    with pykmip(dev.gateway, dev.enroll("former")) as client:
        key = client.create(enums.CryptographicAlgorithm.AES, 256)
    subprocess.run([os.environ["STRONGROOM"], "user", "remove", "former", "--yes"], env=dev.env, check=True)
    assert "pass --space former" in command(dev.env, "enroll", "former", *files(dev, tmp_path), status=1)
    command(dev.env, "enroll", "former", "--space=former", *files(dev, tmp_path))
    with connect(dev.gateway, Identity(tmp_path)) as heir:
        assert heir.reason("get", unique_identifier=key) == 0


def test_a_failed_enrollment_leaves_no_user_or_file(dev: Dev, identity: Identity, tmp_path: Path) -> None:
    iam, taken = dev.client("iam"), f"--certificate={identity.certificate}"
    users, certificate = iam.list_users()["Users"], identity.certificate.read_text()
    for arguments, folder, status, cause in [
        (["common", taken], tmp_path, 1, "strongroom kmip renew common"),
        (["other", taken], tmp_path, 1, "DuplicateCertificate"),
        (["other"], identity.folder, 1, "pass a new folder"),
        (["other", "--key=alias/missing"], tmp_path, 1, "NotFoundException"),
        (["other", "--space=*"], tmp_path, 2, "letters, digits"),
    ]:
        assert cause in command(dev.env, "enroll", *arguments, *files(dev, folder), status=status)
        assert (iam.list_users()["Users"], list(tmp_path.iterdir())) == (users, [])
    assert identity.certificate.read_text() == certificate
