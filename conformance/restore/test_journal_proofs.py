"""A journal file that was altered, with matching digests, is never served."""

import hashlib
import pathlib

from journal_site import Site, destroy, keys, new_key, open_restored
from standbys import create_standby, promote, start_standby

TITLE_BYTES, FRAME_HEAD_BYTES, CHECK_BYTES = 10, 5, 16


def alter_time(file: pathlib.Path) -> None:
    content = bytearray(file.read_bytes())
    content[TITLE_BYTES + FRAME_HEAD_BYTES + 7] ^= 1
    # Since format 3, the chain begins with the format's number.
    start, digest = TITLE_BYTES, bytes([content[TITLE_BYTES - 1]]) * 32
    while start < len(content):
        end = start + FRAME_HEAD_BYTES + int.from_bytes(content[start + 1 : start + FRAME_HEAD_BYTES], "big")
        digest = hashlib.sha256(digest + content[start:end]).digest()
        start = end + CHECK_BYTES
        content[end:start] = digest[:CHECK_BYTES]
    file.write_bytes(content)


def test_an_altered_file_is_neither_accepted_nor_promoted(site: Site) -> None:
    main, early = site.begin(site.single("a")), site.single("early")
    early.command("restore", "--standby")
    key = new_key(main)
    destroy(main)
    file = site.files()[-1]
    genuine = file.read_bytes()
    alter_time(file)

    time = main.command("restore", "--until", "end").split()[-1]
    open_restored(main)
    assert "were changed" in main.command("anchor", "accept", "--backup", time, status=1)
    sequence = str(main.status()["anchor"]["store"]["sequence"])
    assert "does not vouch" in main.command("anchor", "accept", "--store", sequence, "--reason", "test", status=1)
    assert "does not match" in create_standby(site.single("late")).command("promote", "--dry-run", status=1)

    start_standby(early)
    early.reports("standby_behind", "not authentic")
    file.write_bytes(genuine)
    promote(early)
    assert keys(early) == {key}
