"""`seal --hold` waits for no call that is under way."""

import contextlib
import os
import pathlib
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from cryptoki import CryptokiError
from journal_site import Site, new_key, wait
from nodes import ACCOUNT, Node
from tokens import FaultyToken, token_store, token_table
from zones import SigningKey, Zones


def queued_calls(node: Node) -> int:
    return sum(map(int, re.findall(r"^strongroom_queue_waiting\S* (\d+)$", node.monitor("/metrics"), re.MULTILINE)))


def has_reader(pipe: pathlib.Path) -> bool:
    with contextlib.suppress(OSError):
        os.close(os.open(pipe, os.O_WRONLY | os.O_NONBLOCK))
        return True
    return False


def test_queued_calls_get_no_private_key(folder: pathlib.Path) -> None:
    callers = 32 + 2 * len(os.sched_getaffinity(0))
    with ThreadPoolExecutor(callers + 1) as pool, Site(folder) as site:
        node = site.begin(site.single("a"))
        kms, key = node.connect("kms"), new_key(node)
        calls = [pool.submit(kms.generate_data_key_pair, KeyId=key, KeyPairSpec="RSA_4096") for _ in range(callers)]
        wait(node, lambda: queued_calls(node) >= 24)
        sealing = pool.submit(node.command, "seal", "--hold")
        wait(node, (node.data / "seal.hold").exists)
        waiting = queued_calls(node)
        sealing.result()
        errors = [error for call in calls if (error := call.exception())]
        assert len(errors) >= max(waiting, 1)
        assert all(isinstance(error, ClientError) for error in errors), errors


def test_no_hsm_signs_afterwards_although_a_token_call_hangs(folder: pathlib.Path, faulty: FaultyToken) -> None:
    with ThreadPoolExecutor() as pool, Site(folder) as site:
        site.more_configuration = token_table(ACCOUNT, faulty.socket)
        site.admit(node := site.single("a", journal="off"))
        store = token_store(node.connect("kms"))
        zones = Zones(site)
        zones.begin_everywhere()
        with zones.local(node).session("alice") as session:
            key = SigningKey(session)
            key.sign(session)
            # The module opens this file before it hangs, so a pipe shows that the call has arrived.
            os.mkfifo(faulty.folder / "hang")
            call = pool.submit(store.create_key)
            wait(node, lambda: has_reader(faulty.folder / "hang"))
            node.command("seal", "--hold")
            with pytest.raises(CryptokiError):
                key.sign(session)
        faulty.kill()
        with pytest.raises(ClientError):
            call.result()
