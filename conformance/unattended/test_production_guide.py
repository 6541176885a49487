"""Runs docs/operations/production.md as printed, on a machine that has the Debian package."""

import re
import shutil
from collections.abc import Iterator

import pytest
from deployment import eventually
from machines import ENVIRONMENT, Machine, Network
from new_server import PASSPHRASE, converse
from pages import block, blocks

PAGE = "docs/operations/production.md"
CONFIG = "/etc/strongroom/strongroom.toml"
IN_FOLDER = "cd /etc/strongroom\n"
AT_HOME = "HOME=$PWD\n"
AS_ADMINISTRATOR = ". /etc/strongroom/admin.env\n"
READ_BACK = f"{AS_ADMINISTRATOR}strongroom decrypt note.encrypted --output - | cmp - note"


@pytest.fixture(scope="module")
def network(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Network]:
    folder = tmp_path_factory.mktemp("p")
    with Network(folder) as network:
        yield network
    shutil.rmtree(folder)


def set_up(machine: Machine, commands: str, answers: dict[str, list[str]]) -> str:
    """Runs a block from its `setup` on, which gets a terminal. The machine has the package already."""
    setup, rest = commands[commands.index("strongroom setup") :].split("\n", 1)
    answers |= {"will unseal the server": [PASSPHRASE], "Again": [PASSPHRASE]}
    # The server must be able to read its files even if root's umask is strict.
    printed = converse(
        [*machine.enter, "env", f"PATH={ENVIRONMENT['PATH']}", "sh", "-c", f"umask 077; {setup}"], answers
    )
    machine.run(rest, typed=f"{PASSPHRASE}\n")
    return printed


def wait(machine: Machine, commands: str) -> None:
    eventually(lambda: machine.attempt(commands).returncode == 0)


def test_the_guide(network: Network) -> None:
    machine, followed = network.add("guide", 1), set()

    def step(text: str) -> str:
        followed.add(block(PAGE, text))
        return block(PAGE, text)

    def restart_with(table: str) -> None:
        machine.path(CONFIG).write_text(configuration + table)
        machine.run("systemctl restart strongroom")
        wait(machine, READ_BACK)

    packaged = machine.path(CONFIG).read_text()
    refused = machine.attempt("runuser -u strongroom -- strongroom setup --name kms.example.com")
    assert "run this command as root" in refused.stderr
    printed = set_up(machine, step("apt install"), {})
    assert len(step("apt install").splitlines()) == 3
    assert "Next, run:\nsystemctl enable --now strongroom\n" in printed
    assert machine.path(f"{CONFIG}.orig").read_text() == packaged
    assert not machine.run("find /var/lib/strongroom ! -user strongroom")
    readable = machine.run("cd /etc/strongroom; runuser -u strongroom -- find -type f -readable -printf '%f '").split()
    assert "server.key" in readable and not {"admin.env", "ca.key"} & set(readable)
    configuration = machine.path(CONFIG).read_text()

    machine.run(step("key create"), typed=f"{PASSPHRASE}\n")
    machine.run(f"{AS_ADMINISTRATOR}echo text > note; strongroom encrypt note --key alias/first")
    curl = "curl --silent --fail --cacert /etc/strongroom/ca.pem"
    assert "<html" in machine.run(f"{curl} https://kms.example.com:4598")
    wait(machine, "ls /var/lib/strongroom/backups/*")

    before = machine.path("/etc/strongroom/server.pem").read_text()
    machine.run(f"umask 077\n{IN_FOLDER}{step('renewed.pem')}")
    assert machine.path("/etc/strongroom/server.pem").read_text() != before
    machine.run(f"{IN_FOLDER}openssl verify -x509_strict -purpose sslserver -CAfile ca.pem server.pem")
    machine.run(IN_FOLDER + step("domain rotate"))

    machine.run(f"echo {PASSPHRASE} | install -o strongroom -m 400 /dev/stdin /etc/strongroom/unseal")
    restart_with(block(PAGE, "[seal]\nfile", "toml"))

    # The other KMS is a development server.
    machine.spawn("other", ["strongroom", "dev", "--listen", "127.0.0.1:5000", "--data", "/run/other"], {})
    wait(machine, ". /run/other/aws.env; AWS_REGION=eu-central-1 strongroom key create --alias strongroom")
    machine.run(
        "grep _KEY /run/other/aws.env | install -o strongroom -m 400 /dev/stdin /etc/strongroom/kms-credentials"
    )
    table = block(PAGE, "[seal.kms]", "toml").replace("https://kms.eu-central-1.amazonaws.com", "http://127.0.0.1:5000")
    machine.path(CONFIG).write_text(configuration + table)
    machine.run(IN_FOLDER + step("encrypt-secret"), typed=f"{PASSPHRASE}\n")
    restart_with(table)

    machine.run(f"echo {PASSPHRASE} > passphrase\n{step('--folder kms')}")
    # Encrypted credentials need a running systemd. The next test keeps the settings.
    assert set(blocks(PAGE)) - followed == {block(PAGE, "systemd-creds"), block(PAGE, "settings.tar")}


def test_the_installation_page_with_auto_unseal_and_a_restore_on_another_machine(network: Network) -> None:
    machine, page = network.add("installing", 2), "docs/operations/installing.md"
    answers = {"Host name": ["kms.example.com"], "copy of the passphrase": ["yes"]}
    assert "strongroom unseal" not in set_up(machine, block(page, "apt install"), answers)
    machine.run("systemctl restart strongroom")
    wait(machine, f"{AS_ADMINISTRATOR}strongroom key list")
    wait(machine, "curl --silent --output /dev/null --write-out '%{http_code}' 127.0.0.1:9000 | grep 403")

    machine.run(f"{AS_ADMINISTRATOR}echo text > note; strongroom key create --alias first")
    machine.run(f"{AS_ADMINISTRATOR}strongroom encrypt note --key alias/first")
    machine.run(f"strongroom backup - --config {CONFIG} > strongroom.backup")
    machine.run(AT_HOME + block(PAGE, "settings.tar"))
    new = network.add("new", 3)
    shutil.copytree(machine.folder / "home", new.folder / "home", dirs_exist_ok=True)
    restore, unseal = block("docs/operations/recovery.md", "settings.tar").rstrip().rsplit("\n", 1)
    [accept] = re.findall(r"strongroom anchor accept .*", new.run(f"{AT_HOME}{restore}\n"))
    assert not new.path("/etc/strongroom/unseal").exists()
    assert "anchor" in new.attempt(IN_FOLDER + unseal, typed=f"{PASSPHRASE}\n").stderr
    new.run(IN_FOLDER + accept)
    wait(new, READ_BACK)
