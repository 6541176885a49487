"""One account's certificates and ACME orders cannot fill the store."""

import base64
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from authorities import Authority, Endpoint, refused
from botocore.exceptions import ClientError
from cluster import until
from cryptography import x509
from dev_server import client, running

FILLER = base64.b64encode(bytes.fromhex("04820bb8") + bytes(3000)).decode()
EXTENSIONS = [{"ObjectIdentifier": f"1.2.3.{number}", "Value": FILLER} for number in range(10)]


def issue_30_kb(authority: Authority) -> x509.Certificate:
    passed = {"Extensions": {"CustomExtensions": EXTENSIONS}}
    return authority.issue(kind="EndEntityCertificate_APIPassthrough", ApiPassthrough=passed)


def exceeds_quota(issue: Callable[[], object]) -> bool:
    try:
        issue()
    except ClientError as error:
        assert "LimitExceededException" in str(error) and "certificate_mib" in str(error)
        return True
    return False


def fill(authority: Authority) -> int:
    """Returns how many certificates of 30 kB fit."""
    for count in range(40):
        if exceeds_quota(lambda: issue_30_kb(authority)):
            return count
    raise AssertionError("the quota was not reached")


def wait_for_recount(full: Authority) -> None:
    """Waits until a restarted server, which counts in the background, finds that this CA's account is full.

    The certificates that it issues meanwhile are too small to fill the quota by themselves.
    """
    until(lambda: exceeds_quota(full.issue), bool)


@contextmanager
def with_one_mib(folder: Path) -> Iterator[str]:
    quotas = folder / "quotas.toml"
    quotas.write_text("[quotas]\nresources = { certificate_mib = 1 }\n")
    with running(folder, "--faults", quotas, "--acme", "127.0.0.1:0") as endpoint:
        yield endpoint


@pytest.mark.long
def test_orders_count_towards_the_quota(tmp_path: Path) -> None:
    with with_one_mib(tmp_path) as api:
        acm, iam, pca = (client(api, it, "111111111111") for it in ("acm", "iam", "acm-pca"))
        root = Authority.root(pca)
        endpoint = Endpoint(acm, iam, root)
        account, names = endpoint.account(), [f"{'a' * 60}.{'b' * 60}.{'c' * 60}.{it}.example.com" for it in range(100)]
        first, *_, last = (account.order(*names) for _ in range(60))
        assert (first.status, last.problem) == (201, "rateLimited") and "certificate_mib" in last.json["detail"]
        assert fill(root) == 0
        with refused("ServiceQuotaExceeded", "certificate_mib"):
            for number in range(200):
                endpoint.approve(f"{number}.example.org", {"ExactDomain": "ENABLED"})
        acm.delete_acme_endpoint(AcmeEndpointArn=endpoint.arn)
        still_full = Authority.root(client(api, "acm-pca", "222222222222"))
        fill(still_full)
    with with_one_mib(tmp_path) as api:
        wait_for_recount(Authority(client(api, "acm-pca", "222222222222"), still_full.arn))
        assert fill(Authority(client(api, "acm-pca", "111111111111"), root.arn)) > 30


def test_the_quota_stops_issuing_but_not_revoking(tmp_path: Path) -> None:
    with with_one_mib(tmp_path) as endpoint:
        root, sibling = (Authority.root(client(endpoint, "acm-pca", "111111111111")) for _ in range(2))
        leaf = root.issue()
        assert (fill(root), fill(sibling)) == (33, 0)
        root.revoke(leaf)
        issue_30_kb(Authority.root(client(endpoint, "acm-pca", "222222222222")))
    with with_one_mib(tmp_path) as endpoint:
        wait_for_recount(Authority(client(endpoint, "acm-pca", "111111111111"), root.arn))
