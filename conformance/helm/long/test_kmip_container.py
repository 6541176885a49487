"""The chart's KMIP gateway, in a running pod."""

import pytest
from deployment import eventually
from helm_site import Site
from kmip.core import enums
from kmip.pie.client import ProxyKmipClient
from kube_namespace import Forward


@pytest.mark.timeout(900)
def test_a_key_outlives_its_pod(site: Site) -> None:
    site.run("configure --wait")
    site.create_administrator()
    site.configure({"kmip": {"enabled": True, "account": site.client("sts").get_caller_identity()["Account"]}})
    eventually(site.services[4599].connects)
    api = "--endpoint-url https://localhost:4599 --ca ca.crt"
    site.run(". ./admin.env", f"strongroom kmip enroll orders --server-ca ca.crt --output . {api}")
    files = [str(site.folder / name) for name in ("client.pem", "client.key", "ca.pem")]
    with Forward(site.workloads, "strongroom", 5696) as service:
        eventually(service.connects)
        with ProxyKmipClient("localhost", 5696, *files) as client:
            key = client.create(enums.CryptographicAlgorithm.AES, 256)
            created = client.get(key)
        site.configure({"podAnnotations": {"restart": "1"}})
        eventually(service.connects)
        with ProxyKmipClient("localhost", 5696, *files) as client:
            assert client.get(key) == created
    site.check_clean()
