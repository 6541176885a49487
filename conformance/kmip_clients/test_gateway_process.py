"""How the gateway starts, reloads and stops, with and without its server."""

import os
import signal
import subprocess
from pathlib import Path

import dev_server
import pytest
from deployment import eventually
from kmip_gateway import Gateway, Identity, development, gateway, self_signed
from kmip_wire import connect

SOCKET = "--service=000000000000.kmip.amazonaws.com=kmip.sock"


def responds(server: Gateway, identity: Identity) -> bool:
    with connect(server, identity) as client:
        return client.reason("query") == 0


def operate(folder: Path, name: str) -> str:
    line = [os.environ["STRONGROOM"], name, f"--data={folder}/data"]
    return subprocess.run(line, stdout=subprocess.PIPE, text=True, check=False).stdout


def test_the_gateway_waits_for_its_server_and_reloads_its_certificate(tmp_path: Path) -> None:
    stranger = self_signed(tmp_path / "stranger")
    with gateway(tmp_path, tmp_path / "data/kmip.sock") as server:
        with pytest.raises(OSError), connect(server, stranger):
            pass
        eventually(lambda: "cannot reach the server" in server.log.read_text())
        for thread in Path(f"/proc/{server.process.pid}/task").iterdir():
            assert "NoNewPrivs:\t1\nSeccomp:\t2" in (thread / "status").read_text()
        with dev_server.running(tmp_path, SOCKET):
            assert responds(server, stranger)
            self_signed(server.ca.parent, days=2)
            server.process.send_signal(signal.SIGHUP)
            eventually(lambda: responds(server, stranger))
            eventually(lambda: "in the KMIP gateway of account 000000000000" in operate(tmp_path, "status"))
    assert server.process.returncode == 0


@pytest.mark.long
def test_a_development_server_restarts_its_gateway_and_ends_it(tmp_path: Path) -> None:
    with development(tmp_path) as dev:
        identity = dev.enroll("client")
        os.kill(dev.gateway_pid(), signal.SIGKILL)
        eventually(lambda: "restarting it" in dev.gateway.log.read_text() and responds(dev.gateway, identity))
        with connect(dev.gateway, identity) as client:
            client.call("locate")
            dev.gateway.process.kill()
            assert client.stream.recv(1) == b""
