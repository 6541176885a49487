"""One control plane for all tests, in a network of its own."""

from collections.abc import Iterator

import pytest
from deployment import eventually
from etcd import Etcd
from helm_site import create_authority
from image import Image
from kube_apiserver import ApiServer
from kubelet import pod_network

ISSUER = "https://kubernetes.default.svc.cluster.local"
CONTROLLERS = ["statefulset", "serviceaccount", "pvc-protection", "disruption", "garbagecollector"]


@pytest.fixture(scope="session")
def network() -> Iterator[None]:
    with pod_network():
        yield


@pytest.fixture(scope="session")
def api(tmp_path_factory: pytest.TempPathFactory, network: None) -> Iterator[ApiServer]:
    folder = tmp_path_factory.mktemp("kube")
    with Etcd(folder / "etcd") as etcd:
        api = ApiServer(folder, etcd, {"service-account-issuer": ISSUER})
        with api.running():
            eventually(api.is_ready)
            with api.controllers(*CONTROLLERS):
                yield api


@pytest.fixture(scope="session")
def image(tmp_path_factory: pytest.TempPathFactory, network: None) -> Image:
    folder = tmp_path_factory.mktemp("image")
    create_authority(folder)
    return Image(folder, folder / "ca.crt")
