"""The container recipe's "Trust the cluster" as printed, with the real API servers of two clusters."""

import contextlib
import json
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Self

import pytest
import yaml
from botocore.exceptions import ClientError
from deployment import eventually
from etcd import Authority, Etcd
from kube_apiserver import ApiServer
from new_server import SHARES, NewServer, shares_in
from pages import ROOT, Shell, block

pytestmark = pytest.mark.long

RECIPE = "recipes/containers.md"
DEFAULT_ISSUER = "https://kubernetes.default.svc.cluster.local"


class Server:
    """A running server from `setup`."""

    def __init__(self, new: NewServer) -> None:
        self.new, self.shares = new, shares_in(new.setup(*SHARES))
        self.process = new.start()
        new.unseal(self.shares)

    def restart(self) -> None:
        self.process.terminate()
        assert self.process.wait() == 0
        self.process = self.new.start()
        self.new.unseal(self.shares)

    def providers(self) -> dict[str, int]:
        """Returns the number of keys of each issuer."""
        return {one["issuer"]: one["keys"] for one in json.loads(self.new.operate("provider", "list", "--json"))}

    def assumable(self, token: str, *roles: str) -> list[str]:
        """Returns those of the `roles` that the token can assume."""
        sts, found = self.new.client("sts"), []
        for role in roles:
            try:
                sts.assume_role_with_web_identity(RoleArn=role, RoleSessionName="pod", WebIdentityToken=token)
                found.append(role)
            except ClientError as error:
                assert error.response["Error"]["Code"] in {"AccessDenied", "InvalidIdentityToken"}
        return found


class Cluster(contextlib.ExitStack):
    """An API server with its own signing key, and a shell in the server's folder whose kubectl uses it."""

    def __init__(self, folder: Path, etcd: Etcd, server: Server) -> None:
        super().__init__()
        folder.mkdir()
        self.server, self.shell = server, Shell(folder)
        flags = {"etcd-prefix": folder.name, "service-account-issuer": DEFAULT_ISSUER, "authorization-mode": "RBAC"}
        self.api = ApiServer(folder, etcd, flags)
        (folder / "programs/kubectl").symlink_to(os.environ["KUBECTL"])
        self.shell.environment |= {
            "KUBECONFIG": str(self.api.kubeconfig()),
            **dict.fromkeys(["NO_PROXY", "no_proxy"], "127.0.0.1,localhost"),
        }

    def __enter__(self) -> Self:
        self.enter_context(self.api.running())
        return self

    def restart(self, flags: dict[str, str | list[str]]) -> None:
        """Restarts the API server with these changes to its flags."""
        self.close()
        self.api.flags = {**self.api.flags, **flags}
        self.enter_context(self.api.running())
        eventually(self.api.is_ready)

    def run(self, *commands: str) -> str:
        return self.shell.run(f"cd {self.server.new.folder}", ". ./admin.env", *commands)

    def trust(self, *commands: str) -> str:
        return self.run(block(RECIPE, "provider add"), *commands)

    def trust_and_add_role(self, name: str) -> str:
        """Returns the ARN of a role for shop/orders."""
        [add] = re.findall(r"^ROLE=.*", block(RECIPE, "role add"), re.MULTILINE)
        self.shell.environment["ISSUER"] = self.trust('echo "$ISSUER"').splitlines()[-1]
        return self.run(add.replace("add orders", f"add {name}"), 'echo "$ROLE"').splitlines()[-1]

    def token(self) -> str:
        return self.run("kubectl create token orders --namespace shop --audience sts.amazonaws.com").strip()


@pytest.fixture
def server() -> Iterator[Server]:
    with NewServer() as new:
        yield Server(new)


@pytest.fixture
def clusters(tmp_path: Path, server: Server) -> Iterator[tuple[Cluster, Cluster]]:
    with (
        Etcd(tmp_path / "etcd") as etcd,
        Cluster(tmp_path / "production", etcd, server) as production,
        Cluster(tmp_path / "staging", etcd, server) as staging,
    ):
        for cluster in production, staging:
            eventually(cluster.api.is_ready)
            cluster.run("kubectl create namespace shop", "kubectl create serviceaccount orders --namespace shop")
        yield production, staging


def test_trusting_one_cluster_never_changes_the_trust_in_another(
    tmp_path: Path, server: Server, clusters: tuple[Cluster, Cluster]
) -> None:
    production, staging = clusters
    production_role = production.trust_and_add_role("production")

    with pytest.raises(AssertionError, match=r"(?s)nothing was changed.*--service-account-issuer"):
        staging.trust()
    assert server.providers() == {DEFAULT_ISSUER: 1}
    with_default_issuer = staging.token()
    assert server.assumable(with_default_issuer, production_role) == []
    assert server.assumable(production.token(), production_role) == [production_role]

    [issuer] = re.findall(r"`--service-account-issuer=(\S+)`", (ROOT / RECIPE).read_text())
    staging.restart({"service-account-issuer": [issuer, DEFAULT_ISSUER]})
    staging_role = staging.trust_and_add_role("staging")
    roles = production_role, staging_role
    expected = {production.token(): [production_role], staging.token(): [staging_role], with_default_issuer: []}
    assert {token: server.assumable(token, *roles) for token in expected} == expected

    Authority(tmp_path).issue("next")
    keys = ["api.pem", f"{tmp_path}/next.pem"]
    staging.restart({"service-account-key-file": keys, "service-account-signing-key-file": f"{tmp_path}/next.key"})
    with_next_key = staging.token()
    assert server.assumable(with_next_key, *roles) == []
    assert "Renewed the" in staging.trust()
    assert server.providers() == {DEFAULT_ISSUER: 1, issuer: 2}
    expected[with_next_key] = [staging_role]
    assert {token: server.assumable(token, *roles) for token in expected} == expected

    server.restart()
    assert {token: server.assumable(token, *roles) for token in expected} == expected

    [label] = re.findall(r"^kubectl label .*", block(RECIPE, "role add"), re.MULTILINE)
    production.run(label)
    pod, path = yaml.safe_load(block(RECIPE, "kind: Pod", "yaml")), "/api/v1/namespaces/shop/pods?dryRun=All"
    production.api.call("POST", path, pod)
    del pod["spec"]["securityContext"]
    assert "violates PodSecurity" in production.api.request("POST", path, pod)[1]
