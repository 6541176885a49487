"""Paths, filters and pages."""

import clients
import pytest
from clients import refused
from dev_server import Client
from parameter_clients import Json, below, client, described, listed, put, tag_list, where


@pytest.fixture(scope="module")
def tree() -> Client:
    ssm = client(clients.fresh_account())
    for name in ["top", "/a", "/a-b/x", "/ab/x", "/a/b/c"]:
        put(ssm, name, Type="String")
    put(ssm, "/a/b", Tags=tag_list(team="shop"))
    put(ssm, "/a/list", Type="StringList", Tier="Advanced", Tags=tag_list(team="shipping"))
    ssm.label_parameter_version(Name="/a/b", Labels=["live"])
    put(ssm, "/a/b", "second")
    return ssm


@pytest.mark.parametrize(
    ("path", "children", "deeper"),
    [
        ("/a", "/a/b /a/list", "/a/b/c"),
        ("/a/", "/a/b /a/list", "/a/b/c"),
        ("/", "top /a", "/a-b/x /ab/x /a/b /a/b/c /a/list"),
        ("/a/b/c", "", ""),
        ("/a/li", "", ""),
        ("/A", "", ""),
    ],
)
def test_a_path_has_whole_levels_and_not_its_own_parameter(tree: Client, path: str, children: str, deeper: str) -> None:
    assert below(tree, path).keys() == described(tree, where("Path", "OneLevel", path)).keys() == set(children.split())
    descendants = {*children.split(), *deeper.split()}
    assert below(tree, path, Recursive=True).keys() == descendants
    assert described(tree, where("Path", "Recursive", path)).keys() == descendants


@pytest.mark.parametrize(
    ("condition", "values"),
    [
        (where("Type", "", "StringList"), {"/a/list": "first"}),
        (where("KeyId", "Equals", "alias/aws/ssm"), {"/a/b": "second"}),
        (where("Label", "Equals", "live"), {"/a/b": "first"}),
        (where("Label", "Equals", "absent"), {}),
    ],
)
def test_filters_of_a_path(tree: Client, condition: Json, values: Json) -> None:
    assert below(tree, "/a", ParameterFilters=[condition]) == values


@pytest.mark.parametrize(
    ("filters", "names"),
    [
        ([where("Name", "", "/a/b")], "/a/b"),
        ([where("Name", "Equals", "top", "/ab/x")], "top /ab/x"),
        ([where("Name", "BeginsWith", "/a/b", "/ab")], "/a/b /a/b/c /ab/x"),
        ([where("Name", "Contains", "b/")], "/a-b/x /ab/x /a/b/c"),
        ([where("Type", "Equals", "SecureString", "StringList")], "/a/b /a/list"),
        ([where("KeyId", "BeginsWith", "alias/aws")], "/a/b"),
        ([where("Tier", "Equals", "Advanced")], "/a/list"),
        ([where("DataType", "Equals", "aws:ec2:image")], ""),
        ([where("DataType", "Equals", "text"), where("Path", "", "/a")], "/a/b /a/list"),
        ([where("tag:team")], "/a/b /a/list"),
        ([where("tag:team", "Equals", "shop", "ship")], "/a/b"),
        ([where("tag:team", "BeginsWith", "sh"), where("Tier", "Equals", "Standard")], "/a/b"),
    ],
)
def test_a_description_matches_every_filter_and_any_of_its_values(
    tree: Client, filters: list[Json], names: str
) -> None:
    assert described(tree, *filters).keys() == set(names.split())


def test_the_older_filters(tree: Client) -> None:
    for key, text in [("Name", "/a/li"), ("Type", "StringList")]:
        [found] = listed(tree, "describe_parameters", Filters=[{"Key": key, "Values": [text]}])
        assert found["Name"] == "/a/list"


@pytest.mark.parametrize(
    ("operation", "selection", "size"),
    [("get_parameters_by_path", {"Path": "/a"}, 10), ("describe_parameters", {}, 50)],
)
def test_pages_skip_nothing_while_their_parameters_are_deleted(
    ssm: Client, operation: str, selection: Json, size: int
) -> None:
    names = [f"/a/{number}" for number in range(size + 3)]
    for name in names:
        put(ssm, name, Type="String")
    pages = []
    for page in ssm.get_paginator(operation).paginate(**selection, PaginationConfig={"PageSize": size}):
        pages.append([found["Name"] for found in page["Parameters"]])
        ssm.delete_parameters(Names=pages[-1][-2:])
    assert [len(page) for page in pages] == [size, 3]
    assert {*pages[0], *pages[1]} == set(names)


def test_a_token_continues_only_its_own_list(ssm: Client, account: str, tree: Client) -> None:
    for name in ["/a/b", "/a/b", "/a/c", "/a/c", "/b/a", "/b/b"]:
        put(ssm, name, Type="String")
    lists: list[tuple[Client, Json]] = [
        (ssm.get_parameters_by_path, {"Path": "/a"}),
        (ssm.get_parameters_by_path, {"Path": "/b"}),
        (tree.get_parameters_by_path, {"Path": "/a"}),
        (ssm.get_parameter_history, {"Name": "/a/b"}),
        (ssm.get_parameter_history, {"Name": "/a/c"}),
        (ssm.describe_parameters, {}),
    ]
    tokens = [operation(**request, MaxResults=1)["NextToken"] for operation, request in lists]
    for index, (operation, request) in enumerate(lists):
        assert operation(**request, NextToken=tokens[index])["Parameters"]
        for foreign in [*tokens[:index], *tokens[index + 1 :], "é", "A" * 10_000]:
            refused(operation, "InvalidNextToken", **request, NextToken=foreign)
    refused(client(account, "eu-west-1").describe_parameters, "InvalidNextToken", NextToken=tokens[-1])
