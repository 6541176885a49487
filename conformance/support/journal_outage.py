"""Takes the target of a required journal away, and checks what is refused meanwhile."""

import contextlib
import os
import re
from collections.abc import Callable, Iterator

import pytest
from botocore.exceptions import ClientError
from cluster import PASSWORD, ZONES, Cluster
from cryptoki import CryptokiError, Session, Template, hkdf, mechanism, secret
from journal_site import Site, assert_decrypts, encrypt
from key_stores import Store, add_kmsuser, cluster_settings
from nodes import Node
from pkcs11 import Attribute, KeyType, Mechanism, ObjectClass
from zones import SigningKey, Zones

Calls = list[Callable[[], object]]
TOKEN: Template = {Attribute.TOKEN: True}


@contextlib.contextmanager
def outage(site: Site) -> Iterator[None]:
    """Replaces the target with a file. Refusals must not be logged one by one."""
    link = site.folder / "link"
    link.touch()
    link.replace(site.target)
    logged = {node: len(node.log()) for node in site}
    yield
    writer = site.leader() if len(site.all) > 1 else site.all[0]
    writer.reports("journal_failing")
    link.symlink_to("disk")
    link.replace(site.target)
    writer.ends("journal_failing")
    for node, start in logged.items():
        assert not re.findall(r"(?:request failed|cannot store|an HSM stopped).*", node.log()[start:])


def begin(site: Site, node: Node) -> Node:
    """Starts the first server. The target is a link, so that `outage` can replace it atomically."""
    site.target.with_name("disk").mkdir(mode=0o700)
    site.target.symlink_to("disk")
    return site.begin(node)


def assert_refused(calls: Calls) -> None:
    for call in calls:
        with pytest.raises(ClientError, match="backup journal"):
            call()


def token_calls(session: Session) -> Calls:
    """Returns each way to create a token object."""
    wrapping = session.import_key(os.urandom(32), {Attribute.WRAP: True, Attribute.UNWRAP: True})
    base = session.import_key(os.urandom(32), {**secret(KeyType.GENERIC_SECRET), Attribute.DERIVE: True})
    loose, how = session.import_key(os.urandom(32), {Attribute.EXTRACTABLE: True}), mechanism(Mechanism.AES_KEY_WRAP)
    wrapped = session.output("WrapKey", how, wrapping, loose)
    sized = {**secret(), **TOKEN, Attribute.VALUE_LEN: 32}
    return [
        lambda: session.new("GenerateKey", mechanism(Mechanism.AES_KEY_GEN), sized),
        lambda: SigningKey(session),
        lambda: session.new("UnwrapKey", how, wrapping, wrapped, secret() | TOKEN),
        lambda: session.new("DeriveKey", hkdf(), base, sized),
        lambda: session.new("CopyObject", loose, TOKEN),
        lambda: session.import_key(os.urandom(32), TOKEN),
        lambda: session.new("CreateObject", {**TOKEN, Attribute.CLASS: ObjectClass.DATA, Attribute.VALUE: b"data"}),
    ]


def check_hsms_refuse_only_new_token_objects(site: Site, *, is_clustered: bool) -> None:
    if is_clustered:
        site.etcd.start()
        begin(site, site.node("a"))
        site.admit(site.node("b"))
        [node] = site.followers()
    else:
        node = begin(site, site.single("a"))
    cluster, kms = Zones(site), node.connect("kms")
    cluster.begin(ZONES)
    cluster.keep_authority()
    add_kmsuser(cluster)
    store = Store(kms, **cluster_settings(cluster))
    store.connect()
    stored_key, machine, later = store.create_key(), cluster.local(node), Cluster(node)
    with machine.session("alice") as session:
        signing, doomed = SigningKey(session), session.import_key(os.urandom(32), TOKEN)
        before = machine.answer("key list")
        kms_calls: Calls = [store.create_key, lambda: kms.describe_key(KeyId="alias/aws/ebs")]
        with outage(site):
            assert_refused(kms_calls)
            later.add_hsm(f"us-east-1{node.name}")
            calls = token_calls(session)
            for call in calls:
                with pytest.raises(CryptokiError, match=r"returned 0x30$"):
                    call()
            assert machine.answer("key list") == before
            signing.sign(session)
            assert_decrypts(node, encrypt(node, stored_key))
            session.call("SetAttributeValue", doomed, {Attribute.DECRYPT: False})
            session.call("DestroyObject", doomed)
            # Both take effect, and then fail because the journal lacks them.
            admin = ["env", "CLOUDHSM_ROLE=admin", f"CLOUDHSM_PIN=admin:{PASSWORD}", str(machine.cli), "user"]
            for command in (["create", "--password", PASSWORD], ["delete"]):
                printed = machine.run(*admin, *command, "--username", "bob", "--role", "crypto-user", status=1)
                assert '"error_code": 0' in printed and "could not copy" in printed
            assert "ClusterCsr" not in later.shown()["Certificates"]
        for call in [*calls, *kms_calls]:
            call()
    assert "ClusterCsr" in later.wait("UNINITIALIZED", 1)["Certificates"]
