"""Parameters return from the journal after a disk is lost, and from a backup after their deletion."""

import pytest
from journal_site import Site, accept, destroy, new_key, wait_for_copy
from parameter_clients import below, described, history, put, tag_list, tags_of, value
from recovering import back_up, recover


@pytest.mark.parametrize("last", ["/a/long", "/a/reused"])
def test_a_deleted_disk_loses_no_confirmed_parameter(site: Site, last: str) -> None:
    node = site.begin(site.single("a"))
    ssm, key = node.connect("ssm"), new_key(node)
    for number in range(11):
        put(ssm, "/a/long", str(number), KeyId=key, Tier="Advanced")
    put(ssm, "/a/plain", Type="String", Tags=tag_list(team="shop"))
    put(ssm, "/a/reused", "deleted", Type="String")
    ssm.delete_parameter(Name="/a/reused")
    before = {name: [each["Value"] for each in history(ssm, name)] for name in described(ssm)}
    # This also creates the default key.
    put(ssm, last, "last", KeyId="alias/aws/ssm")
    destroy(node)

    accept(node, node.command("restore", "--until", "end"))
    after = {name: [each["Value"] for each in history(ssm, name)] for name in described(ssm)}
    assert after == before | {last: [*before.get(last, []), "last"]}
    assert tags_of(ssm, "/a/plain") == {"team": "shop"}
    node.command("resume", "--yes")
    assert put(ssm, last) == len(after[last]) + 1


def test_a_deleted_parameter_returns_once_its_name_is_free(site: Site) -> None:
    node = site.begin(site.single("a"))
    ssm, key = node.connect("ssm"), new_key(node)
    put(ssm, "/a/b", Tags=tag_list(team="shop"))
    ssm.label_parameter_version(Name="/a/b", Labels=["live"])
    for number in range(12):
        put(ssm, "/a/b", str(number), KeyId=key, Tier="Advanced")
    point = ("--until", str(int(site.files()[-1].stem)))
    versions, arn = history(ssm, "/a/b"), described(ssm)["/a/b"]["ARN"]
    back_up(node)
    ssm.delete_parameter(Name="/a/b")
    assert "/a/b" in node.command("backup", "recover", "--list", "--from", "saved", "--secret-file", "../secret")
    put(ssm, "/a/b", "successor")
    assert "exists" in recover(node, arn, status=1)
    assert value(ssm, "/a/b") == "successor"

    for arguments in [("/a/b",), (arn, *point)]:
        ssm.delete_parameter(Name="/a/b")
        assert arn in recover(node, *arguments)
        assert (history(ssm, "/a/b"), tags_of(ssm, "/a/b")) == (versions, {"team": "shop"})
        assert (below(ssm, "/a"), put(ssm, "/a/b")) == ({"/a/b": "11"}, 14)


def test_resuming_an_earlier_state_names_the_parameter_that_loses_a_value(site: Site) -> None:
    node = site.begin(site.single("a"))
    ssm = node.connect("ssm")
    for name in ["/kept", "/changed"]:
        put(ssm, name)
    point = site.files()[-1].stem
    put(ssm, "/changed", "second")
    wait_for_copy(node)
    destroy(node)
    printed = site.restored("b", point).command("resume", "--dry-run")
    assert "parameter/changed: a value" in printed and "parameter/kept" not in printed, printed
