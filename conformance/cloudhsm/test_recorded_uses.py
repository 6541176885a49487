"""The audit log has the uses of HSM keys on a production server, with their sources."""

import re
import shutil
from collections.abc import Iterator

import pytest
from cluster import until
from hsm_uses import LABEL, create_key, gaps, sign, signatures, totals
from production import Production, open_server


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Production]:
    yield from open_server(tmp_path_factory.mktemp("u"))


def test_sealing_and_zeroizing_log_the_uses_of_a_remote_client(server: Production) -> None:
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
