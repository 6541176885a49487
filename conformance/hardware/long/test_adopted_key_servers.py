"""Adopted keys in a backup."""

import pathlib

from clients import refused
from journal_site import Site
from key_stores import kms_reads
from nodes import ACCOUNT
from recovering import lost, recover
from slot_tokens import PIN
from tokens import FaultyToken, offers, token_store, token_table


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
