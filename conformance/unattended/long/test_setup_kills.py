"""Kills `strongroom setup` before every change that it makes to the disk."""

import pytest
from new_server import check_repetition, interrupted_setups

pytestmark = pytest.mark.timeout(1800)

# strace counts each call separately. Those with a question mark do not exist on every processor.
CALLS = [
    "?mkdir",
    "mkdirat",
    "?rename",
    "?renameat",
    "renameat2",
    "?unlink",
    "unlinkat",
    "?rmdir",
    "fchown",
    "fchmod",
    "fsync",
    "fdatasync",
    "write",
]


# strace also counts for each thread, and kills at the first that gets there. So the first thread is traced alone too.
@pytest.mark.parametrize("tracing", [(), ("-f", "--detach-on=execve")], ids=["files", "store"])
def test_a_setup_that_is_killed_at_any_step_can_be_repeated(tracing: tuple[str, ...]) -> None:
    kills = 0
    for server, printed in interrupted_setups(CALLS, *tracing):
        check_repetition(server, printed)
        kills += 1
    assert kills >= 30
