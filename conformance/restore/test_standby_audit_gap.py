"""A standby cannot replace its audit log, so it reports a lost segment by itself."""

import pytest
from journal_site import Site, encrypt, new_key
from second_site import serving


@pytest.mark.long
def test_a_serving_standby_reports_a_lost_segment_until_it_is_accepted(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, standby = new_key(main), serving(site)
    max(standby.data.glob("audit/*.log")).unlink()
    standby.reports("audit_gap", "does not end where", "accept-gaps")
    encrypt(standby, key)
    listed = standby.command("audit", "list")
    assert "kms:Encrypt" in listed and "events may be missing" in listed
    assert "GAP" in standby.command("audit", "verify", status=1)
    assert "Accepted the gap" in standby.command("audit", "accept-gaps")
    standby.ends("audit_gap")
    assert "no gap" in standby.command("audit", "accept-gaps")
