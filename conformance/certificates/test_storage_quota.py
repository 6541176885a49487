"""One account's certificates cannot fill the store."""

import base64
import time
from pathlib import Path

from authorities import Authority
from botocore.exceptions import ClientError
from cryptography import x509
from dev_server import client, running

FILLER = base64.b64encode(bytes.fromhex("04820bb8") + bytes(3000)).decode()
EXTENSIONS = [{"ObjectIdentifier": f"1.2.3.{number}", "Value": FILLER} for number in range(10)]


def issue_30_kb(authority: Authority) -> x509.Certificate:
    passed = {"Extensions": {"CustomExtensions": EXTENSIONS}}
    return authority.issue(kind="EndEntityCertificate_APIPassthrough", ApiPassthrough=passed)


def fill(authority: Authority) -> int:
    """Returns how many certificates fit. It pauses, because a new server counts in the background."""
    for count in range(40):
        try:
            issue_30_kb(authority)
        except ClientError as error:
            assert "LimitExceededException" in str(error) and "certificate_mib" in str(error)
            return count
        time.sleep(0.2)
    raise AssertionError("the quota was not reached")


def test_the_quota_stops_issuing_but_not_revoking(tmp_path: Path) -> None:
    quotas = tmp_path / "quotas.toml"
    quotas.write_text("[quotas]\nresources = { certificate_mib = 1 }\n")
    with running(tmp_path, "--faults", quotas) as endpoint:
        root, sibling = (Authority.root(client(endpoint, "acm-pca", "111111111111")) for _ in range(2))
        leaf = root.issue()
        assert (fill(root), fill(sibling)) == (33, 0)
        root.revoke(leaf)
        issue_30_kb(Authority.root(client(endpoint, "acm-pca", "222222222222")))
    with running(tmp_path, "--faults", quotas) as endpoint:
        assert fill(Authority(client(endpoint, "acm-pca", "111111111111"), root.arn)) < 30
