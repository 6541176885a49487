"""Every node serves current parameters, and honours a disabled key at once."""

import concurrent.futures
from collections.abc import Iterator

import pytest
from clients import refused
from nodes import Nodes, running
from parameter_clients import below, described, history, put, resource, tag_list, value, where


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    with running(tmp_path_factory.mktemp("n")) as started:
        yield started


def test_a_changed_parameter_is_current_at_every_node_when_the_call_returns(nodes: Nodes) -> None:
    everywhere = [node.connect("ssm") for node in nodes]
    for number, writer in enumerate(everywhere):
        for text in [f"first {number}", f"second {number}"]:
            put(writer, "/a/b", text)
            assert [value(reader, "/a/b") for reader in everywhere] == [text] * 3
            writer.label_parameter_version(Name="/a/b", Labels=["live"])
            writer.add_tags_to_resource(**resource("/a/b"), Tags=tag_list(text=text))
            for reader in everywhere:
                assert (value(reader, "/a/b:live"), below(reader, "/a")) == (text, {"/a/b": text})
                assert list(described(reader, where("tag:text", "Equals", text))) == ["/a/b"]
        writer.delete_parameter(Name="/a/b")
        for reader in everywhere:
            refused(reader.get_parameter, "ParameterNotFound", Name="/a/b:1")
            assert below(reader, "/a") == {}


@pytest.mark.parametrize("tier", ["Standard", "Advanced"])
def test_a_disabled_key_stops_the_next_read_of_a_parameter_at_every_node(nodes: Nodes, tier: str) -> None:
    everywhere, kms = [node.connect("ssm") for node in nodes], nodes.followers()[0].connect("kms")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    put(everywhere[0], tier, KeyId=key, Tier=tier)
    for reader in everywhere:
        assert value(reader, tier) == "first"
        kms.disable_key(KeyId=key)
        refused(value, "InvalidKeyId", ssm=reader, name=tier)
        kms.enable_key(KeyId=key)


@pytest.mark.long
def test_writes_through_all_nodes_outlive_the_leader(nodes: Nodes) -> None:
    everywhere = [node.connect("ssm") for node in nodes]
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        written = dict(
            pool.map(lambda number: (put(everywhere[number % 3], "raced", str(number)), str(number)), range(12))
        )
    first, second = (node.connect("ssm") for node in nodes.followers())
    token = first.get_parameter_history(Name="raced", MaxResults=11)["NextToken"]
    nodes.leader().kill()
    assert put(nodes.leader().connect("ssm"), "raced", "last") == 13
    assert {each["Version"]: each["Value"] for each in history(first, "raced")} == written | {13: "last"}
    rest = second.get_parameter_history(Name="raced", NextToken=token)["Parameters"]
    assert [version["Version"] for version in rest] == [12, 13]
