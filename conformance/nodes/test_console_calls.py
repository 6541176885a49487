"""Behind a load balancer, the console's calls reach any node."""

from collections.abc import Iterator

import pytest
from access_api import AccessApi
from clients import status
from cluster import until
from etcd import Etcd
from named_events import search
from nodes import REGION, Nodes


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    folder = tmp_path_factory.mktemp("n")
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd) as nodes:
        for name in "ab":
            nodes.admit(nodes.add(name))
        yield nodes


def test_a_change_that_is_resent_to_another_node_runs_once(nodes: Nodes) -> None:
    clients = [node.connect("kms") for node in nodes]
    for kms in clients:
        kms.meta.events.register(
            "before-sign", lambda request, **_: request.headers.add_header("x-strongroom-request-token", "once")
        )
    clients[-1].create_key(Description="once")
    for kms in clients:
        assert status(kms.create_key, Description="once") == (409, "DuplicateRequestException")
    keys = [clients[0].describe_key(KeyId=key["KeyId"])["KeyMetadata"] for key in clients[0].list_keys()["Keys"]]
    assert [key["Description"] for key in keys].count("once") == 1


def test_every_node_explains_a_grant_as_soon_as_it_changes(nodes: Nodes) -> None:
    kms = nodes.all[0].connect("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    user = nodes.all[0].connect("iam").create_user(UserName="dave")["User"]["Arn"]

    def grants() -> set[str | None]:
        apis = (AccessApi(node.endpoint, nodes.root, REGION) for node in nodes)
        return {api.explain(Principal=user, Action="kms:Decrypt", Resource=key).get("GrantId") for api in apis}

    grant = kms.create_grant(KeyId=key, GranteePrincipal=user, Operations=["Decrypt"])["GrantId"]
    assert grants() == {grant}
    kms.revoke_grant(KeyId=key, GrantId=grant)
    assert grants() == {None}


def test_every_node_explains_a_denial_that_another_recorded(nodes: Nodes) -> None:
    iam = nodes.all[0].connect("iam")
    iam.create_user(UserName="eve")
    eve = nodes.all[1].connect("kms", iam.create_access_key(UserName="eve")["AccessKey"])
    assert status(eve.list_keys) == (400, "AccessDeniedException")
    lookup = [{"AttributeKey": "Username", "AttributeValue": "eve"}]
    (event,) = nodes.all[0].connect("cloudtrail").lookup_events(LookupAttributes=lookup)["Events"]
    for node in nodes:
        denial = AccessApi(node.endpoint, nodes.root, REGION).explain_denial(event)["Denial"]
        assert (denial["Action"], denial["CurrentDecision"]) == ("kms:ListKeys", "implicit-deny")


def test_a_deleted_alias_finds_the_calls_of_all_nodes(nodes: Nodes) -> None:
    kms = nodes.all[0].connect("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    kms.create_alias(AliasName="alias/orders", TargetKeyId=key)
    kms.delete_alias(AliasName="alias/orders")
    for node in nodes:
        node.connect("kms").encrypt(KeyId=key, Plaintext=b"a")
    [follower] = nodes.followers()
    api = AccessApi(follower.endpoint, nodes.root, REGION)
    until(lambda: follower.command("audit", "list", "--key=orders"), lambda log: log.count(" kms:") == 5)
    assert len(search(api, Resource="orders", Limit=2)) == 5
