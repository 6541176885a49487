"""A server serves without the disk of its backups and trails, and leaves the mount point empty."""

from collections.abc import Iterator

import pytest
from deployment import eventually
from supervised import Supervised, needs_root, stop

CONDITIONS = ("backup_failed", "journal_failing", "trail_delivery_failing")


@pytest.fixture
def server() -> Iterator[Supervised]:
    with Supervised() as server:
        yield server


@needs_root
@pytest.mark.parametrize(
    "evidence",
    [
        pytest.param("no mount point", marks=pytest.mark.long),
        "fstab",
        "earlier use",
    ],
)
def test_backups_and_trails_wait_for_their_disk(server: Supervised, evidence: str) -> None:
    def mount() -> None:
        server.run("sh", "-c", "mkdir -p disk && mount -t tmpfs none disk")

    def wait_for_files() -> None:
        eventually(lambda: server.attempt("find", "disk/backups", "-name", "*.backup").stdout)
        eventually(lambda: server.attempt("find", "disk/backups", "-name", "*.journal").stdout)
        eventually(lambda: server.attempt("find", "disk/trails", "-name", "*.gz").stdout)

    disk = server.home / "disk"
    server.isolate_mounts()
    server.set_up_with_auto_unseal()
    server.config.write_text(
        server.config.read_text().replace('"backups"', f'"{disk}/backups"').replace('"1d"', '"2s"')
    )
    server.configure(f'[delivery]\nfolder = "{disk}/trails"\ninterval_seconds = 1')
    if evidence == "fstab":
        disk.mkdir()
        (server.home / "etc/fstab").write_text(f"# {disk}/backups\nnone {disk} tmpfs nofail 0 0\n")
    if evidence == "earlier use":
        mount()
    process = server.serve()
    trails = server.client("cloudtrail")
    trails.create_trail(Name="all", S3BucketName="logs")
    trails.start_logging(Name="all")
    server.client("kms").list_keys()
    if evidence == "earlier use":
        wait_for_files()
        stop(process)
        server.run("umount", "disk")
        server.serve()
        server.client("kms").list_keys()

    server.watch.wait_for("backup_failed", "no disk is mounted" if disk.exists() else "", "mount its disk")
    server.watch.wait_for("trail_delivery_failing")
    server.operate("config", "check")
    assert list(disk.glob("*")) == []
    if disk.exists():
        mount()
    else:
        disk.mkdir()
    wait_for_files()
    for name in CONDITIONS:
        server.watch.wait_for_absence(name)
