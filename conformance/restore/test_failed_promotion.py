"""A promotion that fails leaves a serving standby as it was."""

import pytest
from journal_site import Site, assert_decrypts, encrypt, journal, new_key, unwritable, wait
from second_site import serving
from standbys import create_standby, promote


@pytest.mark.long
def test_it_keeps_its_audit_log_if_it_cannot_end_the_journal_of_a_promoted_server(site: Site) -> None:
    main = site.begin(site.single("a"))
    standby, other = serving(site), create_standby(site.single("c"))
    main.kill()
    promote(other)
    ciphertext, name = encrypt(other, new_key(other)), journal(other)["name"]
    wait(standby, lambda: journal(standby)["name"] == name and standby.is_ready())
    with unwritable(standby.data / "audit"):
        assert "was not promoted" in standby.command("promote", "--yes", status=1)
    new_key(other)
    other.stop()
    with unwritable(site.target / name):
        assert "was not promoted" in standby.command("promote", "--yes", status=1)
    standby.stop()
    standby.start()
    assert_decrypts(standby, ciphertext)
    assert "ReplaceAuditLog" not in standby.command("audit", "list")
    promote(standby)
    assert standby.command("audit", "list").count("ReplaceAuditLog") == 1
