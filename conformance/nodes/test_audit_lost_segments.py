"""A node that loses files of its audit log begins a new one, and the other nodes keep its earlier calls."""

import os
import pathlib
import shutil
from collections.abc import Callable

import pytest
from audit_history import History, accept_gap, cluster, wait_for_copy


def remove_folder(log: pathlib.Path) -> None:
    shutil.rmtree(log)


def shorten_segment(log: pathlib.Path) -> None:
    segment = max(log.glob("*.log"))
    os.truncate(segment, segment.stat().st_size // 2)


@pytest.mark.long
@pytest.mark.parametrize("harm", [remove_folder, pytest.param(shorten_segment, marks=pytest.mark.long)])
def test_the_copies_fill_the_log_of_a_running_node(folder: pathlib.Path, harm: Callable[[pathlib.Path], None]) -> None:
    with cluster(folder, "ab") as nodes:
        holder, node = nodes
        history = History(holder)
        history.encrypt(node, 20)
        history.check_trail(holder)
        # A file that is not yet noted as delivered is sent again after the loss. The next file shows that it is.
        history.encrypt(node, 1)
        history.check_trail(holder)
        history.requests.pop()
        old = wait_for_copy(node, holder)
        harm(node.data / "audit")
        accept_gap(holder)
        history.encrypt(node)
        assert wait_for_copy(node, holder) != old
        node.ends("audit_gap")
        history.check(node)
