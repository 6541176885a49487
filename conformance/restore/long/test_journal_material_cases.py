"""Key material of timers and of other nodes also waits for the journal."""

import pytest
from journal_outage import begin, check_hsms_refuse_only_new_token_objects, outage
from journal_site import Site, keys, new_key, wait
from moved_clock import MovedClock

DAY = 86400


def test_rotations_and_deletions_wait_for_the_target_and_then_run(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    clock, node = MovedClock(site.folder), site.single("a")
    node.program = clock.program
    clock.sign_requests(monkeypatch)
    kms = begin(site, node).connect("kms")
    rotating, doomed = new_key(node), new_key(node)
    kms.enable_key_rotation(KeyId=rotating, RotationPeriodInDays=90)

    def go_to(day: int) -> None:
        clock.set_ahead(day * DAY)
        node.command("domain", "confirm-clock")

    with outage(site):
        go_to(91)
        kms.schedule_key_deletion(KeyId=doomed, PendingWindowInDays=7)
        go_to(100)
        node.reports("journal_failing")
        assert node.status()["restrictions"]["destroy"] == "uncompared"
        assert doomed in keys(node)
        assert kms.list_key_rotations(KeyId=rotating)["Rotations"] == []
    wait(node, lambda: doomed not in keys(node))
    wait(node, lambda: kms.list_key_rotations(KeyId=rotating)["Rotations"])


def test_hsms_of_a_follower_refuse_only_new_token_objects(site: Site) -> None:
    check_hsms_refuse_only_new_token_objects(site, is_clustered=True)
