"""Protections, approvers and signatures survive a restore and a promotion, and an undone protection is listed."""

from functools import partial

from approvers import Approvers, awaited
from journal_site import Site, destroy, journal, new_key, recovery, wait_for_copy
from nodes import Node
from recovering import lost, recover
from second_site import error_of, serving
from standbys import promote


def request_deletion(node: Node, key: str) -> str:
    return awaited(partial(node.connect("kms").schedule_key_deletion, KeyId=key))


def test_a_restore_keeps_earlier_protections_and_lists_those_that_it_undoes(site: Site) -> None:
    main = site.begin(site.single("a"))
    approvers, early, late = Approvers(site.folder, site.root), new_key(main), new_key(main)
    approvers.enrol(main)
    approvers.run(main.endpoint, "key", "protect", early)
    wait_for_copy(main)
    until = str(journal(main)["file"])
    approvers.run(main.endpoint, "key", "protect", late)
    destroy(main)

    restored = site.single("b")
    listed = str(recovery(restored, "--until", until))
    assert f"{late}: is no longer protected" in listed and f"{early}: is no longer" not in listed
    restored.start()
    assert late not in approvers.run(restored.endpoint, "key", "list-protected")
    approvers.sign(restored.endpoint, request_deletion(restored, early))
    restored.connect("kms").schedule_key_deletion(KeyId=early)


def test_a_standby_changes_no_protected_key_and_continues_a_request_once_it_is_promoted(site: Site) -> None:
    main = site.begin(site.single("a"))
    approvers, key = Approvers(site.folder, site.root), new_key(main)
    approvers.enrol(main)
    approvers.run(main.endpoint, "key", "protect", key)
    request = request_deletion(main, key)
    approvers.sign(main.endpoint, request, "alice")

    standby = serving(site)
    delete = partial(standby.connect("kms").schedule_key_deletion, KeyId=key)
    assert error_of(delete).startswith("UnsupportedOperationException")
    destroy(main)
    promote(standby)
    assert request_deletion(standby, key) == request
    approvers.sign(standby.endpoint, request, "bob")
    assert delete()["KeyState"] == "PendingDeletion"


def test_a_recovered_key_is_protected_again_unless_its_account_has_no_approvers(site: Site) -> None:
    main = site.begin(site.single("a", journal="off"))
    approvers = Approvers(site.folder, site.root)
    run = partial(approvers.run, main.endpoint)
    with lost(main):
        approvers.enrol(main)
        early, late, plain = (new_key(main) for _ in range(3))
        for key in (early, late):
            run("key", "protect", key)

    assert "no longer protected" in recover(main, early)
    approvers.enrol(main)
    assert "protected again" in recover(main, late)
    assert "protected" not in recover(main, plain)
    for key, shown in ((early, "no"), (late, "yes"), (plain, "no")):
        assert f"protected     {shown}\n" in run("key", "describe", key)
    request_deletion(main, late)
