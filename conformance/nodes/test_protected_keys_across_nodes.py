"""A protection and its approvals hold on every node, and outlast the leader."""

import pathlib
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import nodes
from approvers import Approvers, awaited
from deployment import eventually
from second_site import error_of


def test_all_nodes_demand_one_approval_and_use_it_once(folder: pathlib.Path) -> None:
    with nodes.running(folder) as cluster:
        approvers, leader, followers = Approvers(folder, cluster.root), cluster.leader(), cluster.followers()
        approvers.enrol(followers[0])
        key = leader.connect("kms").create_key()["KeyMetadata"]["Arn"]
        approvers.run(followers[1].endpoint, "key", "protect", key)

        grant = {"KeyId": key, "GranteePrincipal": f"arn:aws:iam::{nodes.ACCOUNT}:root", "Operations": ["Decrypt"]}
        [request] = {awaited(partial(node.connect("kms").create_grant, **grant)) for node in cluster}
        approvers.sign(followers[0].endpoint, request, "alice")
        leader.stop()
        clients = [node.connect("kms") for node in followers]
        eventually(lambda: all(request in error_of(partial(kms.create_grant, **grant)) for kms in clients))
        approvers.sign(followers[1].endpoint, request, "carol")

        with ThreadPoolExecutor() as pool:
            errors = list(pool.map(error_of, [partial(kms.create_grant, **grant) for kms in clients * 2]))
        assert sorted("needs approval" in error for error in errors) == [False, True, True, True], errors
        assert len(clients[0].list_grants(KeyId=key)["Grants"]) == 1
