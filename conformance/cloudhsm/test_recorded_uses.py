"""The audit log has the uses of HSM keys on a production server, with their sources."""

import re
import shutil
import sys
from collections.abc import Iterator

import pytest
from cluster import PASSWORD, ZONES, Cluster, until
from hsm_uses import LABEL, create_key, events, gaps, sign, signatures, totals
from production import Production, open_server

# Wraps a session key and a token key. The client asks for the length of each result first.
WRAP = """
import sys
import pkcs11
from pkcs11 import Attribute, KeyType, Mechanism

token = next(pkcs11.lib(sys.argv[1]).get_tokens())
with token.open(rw=True, user_pin=sys.argv[2]) as session:
    wrapping = session.generate_key(KeyType.AES, 256, label="kek", store=True, template={Attribute.WRAP: True})
    for store in (False, True):
        key = session.generate_key(KeyType.AES, 256, label="dek", store=store, template={Attribute.EXTRACTABLE: True})
        assert len(wrapping.wrap_key(key, mechanism=Mechanism.AES_KEY_WRAP)) == 40
"""


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Production]:
    yield from open_server(tmp_path_factory.mktemp("u"))


@pytest.mark.long
def test_sealing_and_zeroizing_log_the_uses_of_a_remote_client(server: Production) -> None:
    # A cluster that was never initialized has had no keys, so its deletion leaves no gap.
    unused = Cluster(server)
    hsm = unused.add_hsm(ZONES[0])
    server.unseal()
    unused.wait("UNINITIALIZED", 1)
    server.client.delete_hsm(ClusterId=unused.id, HsmId=hsm)
    until(unused.shown, lambda shown: not shown["Hsms"])
    unused.delete()

    cluster = server.active_cluster()
    create_key(cluster)
    cluster.tool("--keypairgen", "--key-type", "EC:edwards25519", "--usage-sign", "--label", "notes", "--id", "02")
    remote = server.folder / "remote.toml"
    remote.write_text(f'[[cluster]]\nname = "{cluster.id}"\naddress = "{server.address()}"\nca = "customerCA.crt"\n')
    cluster.configuration = str(remote)
    for _ in range(3):
        sign(cluster)
    # The library refuses this itself, because the mechanism does not fit the key.
    cluster.tool("--sign", "--mechanism", "ECDSA", "--id", "02", "--input-file", "digest", status=1)
    server.operate("seal")
    assert {(total["label"], total["errorCode"], total["source"]) for total in totals(server)} == {
        (LABEL, None, "127.0.0.1"),
        ("notes", "AccessDenied", "127.0.0.1"),
    }
    assert signatures(server) == 3

    server.unseal()
    cluster.wait("ACTIVE", 1)
    for _ in range(3):
        sign(cluster)
    cluster.command("cluster", "lockout-policy", "--set", "zeroize", **cluster.admin)
    for attempt in range(5):
        cluster.refusal(
            "quorum", "token-sign", "list", **cluster.admin | {"CLOUDHSM_PIN": f"admin:wrong password {attempt}"}
        )
    assert [hsm["state"] for hsm in until(server.hsms, lambda hsms: hsms[0]["state"] != "serving")] == ["zeroized"]
    assert signatures(server) == 6
    assert gaps(server) == []


@pytest.mark.long
def test_a_restore_leaves_a_gap_even_after_an_orderly_stop(server: Production) -> None:
    cluster = server.active_cluster()
    server.stop()
    server.operate("backup", "stopped.backup")
    shutil.rmtree(server.data)
    printed = server.operate("restore", "stopped.backup")
    server.start()
    server.give(*server.shares, status=1)
    [time] = re.findall(r"--backup (\S+Z)", printed)
    server.run(server.program, "anchor", "accept", "--config", "server.toml", "--backup", time)
    [gap] = until(lambda: gaps(server), bool)
    assert (gap["clusterId"], gap["cause"]) == (cluster.id, "restore")


@pytest.mark.long
def test_a_wrap_counts_once_and_a_search_after_a_kill_is_incomplete(server: Production) -> None:
    cluster = server.active_cluster()
    server.run(sys.executable, "-c", WRAP, server.module, f"alice:{PASSWORD}", STRONGROOM_PKCS11=cluster.configuration)
    search = [server.program, "audit", "list", f"--data={server.data}", "--key=kek", "--format=csv"]
    assert "not-logged" not in server.run(*search)
    server.operate("seal")
    assert sum(int(total["count"]) for total in totals(server) if total["use"] == "wrap") == 2
    assert [event["label"] for event in events(server, "CN_WRAP_KEY")] == ["dek"]
    assert "not-logged" not in server.run(*search)

    server.unseal()
    cluster.wait("ACTIVE", 1)
    server.process.kill()
    server.process.wait()
    assert "not-logged" in server.run(*search)
    server.start()
    assert "not-logged" in server.run(*search)
