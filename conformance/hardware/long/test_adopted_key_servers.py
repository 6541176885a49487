"""Adopted keys in an upgrade and in a backup."""

import pathlib

from clients import refused
from journal_site import Site
from key_stores import kms_reads
from nodes import ACCOUNT
from previous_release import PREVIOUS_FORMAT
from recovering import lost, recover
from slot_tokens import PIN
from slots import blank_server
from tokens import CLUSTER, FaultyToken, offers, saying, token_store, token_table


def test_adoption_waits_for_the_upgrade_to_be_finalized(folder: pathlib.Path, faulty: FaultyToken) -> None:
    faulty.start(PIN, *offers("known"))
    with blank_server(folder) as server:
        node = server.node
        new, node.program = node.program, PREVIOUS_FORMAT.program()
        node.settings["[token]"] = {"cluster_id": CLUSTER, "account": ACCOUNT, "socket": str(faulty.socket)}
        node.configure()
        node.nodes.admit(node)
        store = token_store(node.connect("kms"))
        decrypt, _ = kms_reads(store.kms, store.create_key())
        node.program = new
        server.restart()
        decrypt()
        refused(store.create_key, "UnsupportedOperationException", saying("upgrade finalize"), XksKeyId="known")
        node.command("upgrade", "finalize", "--yes")
        store.create_key(XksKeyId="known")


def test_a_backup_brings_an_adopted_key_back(folder: pathlib.Path, faulty: FaultyToken) -> None:
    faulty.start(PIN, *offers("known"))
    with Site(folder) as site:
        site.more_configuration = token_table(ACCOUNT, faulty.socket)
        node = site.begin(site.single("a", journal="off"))
        store = token_store(node.connect("kms"))
        with lost(node):
            key = store.create_key(XksKeyId="known")
            decrypt, _ = kms_reads(store.kms, key)
        store.connect()
        recover(node, key)
        store.kms.enable_key(KeyId=key)
        decrypt()
        refused(store.create_key, "XksKeyAlreadyInUseException", XksKeyId="known")
