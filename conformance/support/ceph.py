"""Ceph's S3 gateway on one monitor and one OSD in memory, without authentication between them."""

import contextlib
import socket
import subprocess
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path

import boto3
from botocore.config import Config
from deployment import eventually
from dev_server import Client
from pages import free_ports

SETTINGS = """[global]
fsid = {fsid}
mon host = v2:127.0.0.1:{monitor}
public addr = 127.0.0.1
cluster addr = 127.0.0.1
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
run dir = {folder}
crash dir = {folder}
admin socket =
log file = {folder}/$name.log
mon cluster log file = {folder}/cluster.log
mon data = {folder}/mon
mon data avail crit = 0
osd data = {folder}/osd
osd objectstore = memstore
osd crush chooseleaf type = 0
osd pool default size = 1
osd pool default pg num = 1
rgw data = {folder}
rgw frontends = beast endpoint=127.0.0.1:{port}
rgw thread pool size = 16
rgw crypt require ssl = false
"""


@contextlib.contextmanager
def radosgw(folder: Path, settings: str, launcher: Sequence[str] = ()) -> Iterator[Client]:
    """Yields an S3 client that never retries. `launcher` precedes each command."""
    (monitor, port), fsid, osd = free_ports(2), uuid.uuid4(), uuid.uuid4()
    (folder / "osd").mkdir()
    (folder / "ceph.conf").write_text(SETTINGS.format(fsid=fsid, monitor=monitor, port=port, folder=folder) + settings)
    configuration = ["--conf", str(folder / "ceph.conf")]

    def run(line: str) -> None:
        subprocess.run([*launcher, *line.split(), *configuration], cwd=folder, check=True, timeout=200)

    def start(line: str) -> None:
        command = [*launcher, *line.split(), "-f", *configuration]
        stack.callback(stack.enter_context(subprocess.Popen(command)).kill)

    def is_listening() -> bool:
        with socket.create_connection(("127.0.0.1", port)):
            return True

    with contextlib.ExitStack() as stack:
        run(f"monmaptool --create --fsid {fsid} --addv a [v2:127.0.0.1:{monitor}] monmap")
        run("ceph-mon --id a --mkfs --monmap monmap")
        start("ceph-mon --id a")
        run(f"ceph osd new {osd}")
        run(f"ceph-osd --id 0 --mkfs --osd-uuid {osd}")
        start("ceph-osd --id 0")
        run("radosgw-admin user create --uid test --display-name test --access-key test --secret test")
        start("radosgw")
        eventually(is_listening)
        config = Config(retries={"total_max_attempts": 1}, request_checksum_calculation="when_required")
        keys = {"aws_access_key_id": "test", "aws_secret_access_key": "test"}
        yield boto3.client("s3", endpoint_url=f"http://127.0.0.1:{port}", config=config, **keys)
