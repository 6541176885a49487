"""Addresses and disks that arrive after the services have started."""

import re

import pytest
from deployment import eventually
from installed import AS_ADMINISTRATOR, CONFIG, DATA, ENCRYPT, READ_BACK, SETUP, TYPED, add_disk, reports, set_up
from machines import Machine

# systemd's default gives up after five starts.
ATTEMPTS = 7


def test_services_keep_trying_until_their_address_arrives(machine: Machine) -> None:
    set_up(machine, "--auto-unseal")
    gateway = f"strongroom s3 --service {DATA}/s3.sock --folder /var/lib/strongroom-s3/objects --listen 10.0.0.9:9000"
    machine.edit("strongroom-s3", f"[Service]\nExecStart=\nExecStart={gateway} --allow-plain-http\n")
    machine.run(f"sed -i s/0.0.0.0:4598/10.0.0.9:4598/ {CONFIG}\nsystemctl enable strongroom-s3")
    machine.reboot()
    eventually(
        lambda: all(machine.log(it).count("Failed to start") >= ATTEMPTS for it in ("strongroom", "strongroom-s3"))
    )
    machine.run("ip address add 10.0.0.9/24 dev eth0")
    machine.wait(f"{READ_BACK}\naws s3 ls --endpoint-url http://10.0.0.9:9000")


@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("disk", "folder"),
    [("/mnt/backup", "/mnt/backup/strongroom"), ("/var/backups/strongroom", "/var/backups/strongroom")],
)
def test_the_server_serves_without_its_backup_disk_and_uses_it_later(machine: Machine, disk: str, folder: str) -> None:
    add_disk(machine, disk)
    machine.run(f"install -d -o strongroom -m 700 {folder}")
    printed = machine.run(f"{SETUP} --secret-file - --auto-unseal --backup-folder {folder}", TYPED)
    for settings in re.findall(r"\[Service\]\n(?:.+\n)+", printed):
        machine.edit("strongroom", settings)
    machine.run(f"umount {disk}\nsystemctl enable --now strongroom\nsystemctl reload strongroom")
    machine.run(f"{AS_ADMINISTRATOR}strongroom key list")
    assert "backup" in machine.attempt(f"{AS_ADMINISTRATOR}strongroom key create").stderr
    machine.wait(reports("backup_failed"))
    assert not machine.run(f"ls -A {disk}")
    process = machine.show("strongroom", "MainPID")
    machine.run(f"mount {disk}")
    machine.wait(f"strongroom backup verify {folder}/*.backup\n! {reports('backup_failed')}")
    machine.wait(f"ls {folder}/journal-*/*.journal\n! {reports('journal_failing')}")
    machine.run(ENCRYPT)
    assert machine.show("strongroom", "MainPID") == process
