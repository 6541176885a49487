"""Development servers that share a backup folder, and copies that are restored from it."""

import json
import pathlib
import shutil
from typing import Any

import dev_server
from audited_server import AuditedServer
from watched import MACHINE_CONDITIONS


class CopiedServer(AuditedServer):
    """A server in `folder`, which backs up to the sibling folder `backups`."""

    def __init__(self, folder: pathlib.Path, *options: str | pathlib.Path) -> None:
        folder.mkdir()
        super().__init__(folder)
        self.backups = folder.parent / "backups"
        self.options = [*options, "--backup-folder", self.backups, "--backup-interval", "1d", "--backup-keep", "2"]

    def open(self) -> None:
        self.start(*self.options)

    def advance(self, days: int) -> None:
        """Returns after the backup, the pruning and the timers of keys and secrets that became due."""
        dev_server.advance(self.endpoint, days)

    def back_up(self) -> bytes:
        """Lets a day pass, and returns its backup."""
        self.advance(1)
        name: str = self.status()["backup"]["last"]["name"]
        return (self.backups / name).read_bytes()

    def restore(self, backup: bytes) -> None:
        (self.folder / "backup").write_bytes(backup)
        made = self.command("restore", self.folder / "backup").split()[-1]
        self.open()
        assert "strongroom resume" in self.command("anchor", "accept", "--backup", made)

    def conditions(self) -> set[str]:
        return {finding["name"] for finding in self.status()["conditions"]} - MACHINE_CONDITIONS

    def held_work(self, option: str = "--dry-run") -> dict[str, set[str]]:
        groups = json.loads(self.command("resume", option, "--json"))["work"]
        return {group["kind"]: {item["resource"] for item in group["items"]} for group in groups}

    def key(self, arn: str) -> dict[str, Any]:
        return dict(self.kms.describe_key(KeyId=arn)["KeyMetadata"])


def remove_audit_archive(target: pathlib.Path) -> None:
    for folder in target.glob("audit-*"):
        shutil.rmtree(folder)


def contents(folder: pathlib.Path) -> dict[pathlib.Path, bytes]:
    """Returns all files but those of the audit archive, which a running server keeps replacing."""
    kept = [path for path in folder.iterdir() if not path.name.startswith("audit-")]
    return {path: path.read_bytes() for top in kept for path in [top, *top.rglob("*")] if path.is_file()}
