"""`strongroom profile`, with the settings of a server that has a private CA."""

import configparser
import itertools
import json
import shutil
import subprocess
import sys
import textwrap
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from new_server import SHARES, NewServer, exports, shares_in
from workstation import Workstation

CONFIG = """# my settings
[default]
region = eu-west-1 ; and a remark
s3 =
  max_concurrent_requests = 4

; before work
[profile work]
sso_session = company
"""
CREDENTIALS = "# my keys\n[default]\naws_access_key_id = AKIAOWN\naws_secret_access_key = own"
ADD = "profile add staging dave.env"
FORMS: dict[str, Callable[[str], bytes]] = {
    "as written": str.encode,
    "indented": lambda text: textwrap.indent(text, "    ").encode(),
    "tabs and final blanks": lambda text: textwrap.indent(text.replace("\n", " \n"), "\t").encode(),
    "no-break spaces": lambda text: textwrap.indent(text, "\xa0 ").encode(),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "byte-order mark": lambda text: text.encode("utf-8-sig"),
    "UTF-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "no final line break": lambda text: text.rstrip().encode(),
    "double spacing": lambda text: text.replace("\n", "\n\n").encode(),
    "quoted in a mail": lambda text: textwrap.indent(text, "> ").encode(),
    "from a chat": lambda text: f"```sh\n{text}```\n".encode(),
}


@pytest.fixture(scope="module")
def server() -> Iterator[NewServer]:
    with NewServer() as server:
        shares = shares_in(server.setup(*SHARES))
        server.start()
        server.unseal(shares)
        for name in ["dave", "erin"]:
            server.run("sh", "-c", f'. kms/admin.env && "$0" user add {name}', server.program)
        yield server


@pytest.fixture
def me(tmp_path: Path, server: NewServer) -> Workstation:
    me = Workstation(tmp_path, server.settings()["AWS_ENDPOINT_URL"])
    me.environment = {name: value for name, value in me.environment.items() if not name.startswith("AWS_")}
    for name in ["dave.env", "erin.env"]:
        shutil.copy(server.home / name, tmp_path)
    me.write(".aws/config", CONFIG).chmod(0o644)
    me.write(".aws/credentials", CREDENTIALS).chmod(0o600)
    return me


def caller(me: Workstation, profile: str = "staging") -> str:
    return str(me.json(f"--profile {profile} whoami")["Arn"].rpartition("/")[2])


def files(me: Workstation) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in (me.folder / ".aws").iterdir() if "lock" not in path.name}


def secret_key(me: Workstation) -> str:
    return exports((me.folder / "dave.env").read_text())["AWS_SECRET_ACCESS_KEY"]


def test_every_saved_form_gives_the_same_profile_and_no_other_file_gets_the_key(me: Workstation) -> None:
    text, key = (me.folder / "dave.env").read_text(), secret_key(me)
    assert key not in me.notes(ADD)
    expected = files(me)
    assert caller(me) == "dave"
    assert [name for name, content in expected.items() if key.encode() in content] == ["credentials"]
    assert expected["config"].startswith(CONFIG.encode()) and expected["credentials"].startswith(CREDENTIALS.encode())
    modes = [(me.folder / ".aws" / name).stat().st_mode & 0o777 for name in ["config", "credentials"]]
    assert modes == [0o644, 0o600]
    for form, save in FORMS.items():
        shutil.rmtree(me.folder / ".aws")
        me.write(".aws/config", CONFIG)
        me.write(".aws/credentials", CREDENTIALS)
        me.run("profile add staging -", save(text))
        assert files(me) == expected, form
        assert (me.folder / ".aws/credentials").stat().st_mode & 0o777 == 0o600


def test_a_damaged_file_changes_nothing_and_is_not_shown(me: Workstation) -> None:
    text, key, before = (me.folder / "dave.env").read_text(), secret_key(me), files(me)
    lines = text.splitlines(keepends=True)
    start = lines.index("-----BEGIN CERTIFICATE-----\n")
    for damaged in [
        "".join(lines[: start + 2]),
        "".join(lines[: start + 1] + lines[start + 2 :]),
        "".join(line for line in lines if "ENDPOINT_URL=" not in line),
        text.replace("\n", " "),
        text.replace(key, f"{key[:9]}\n{key[9:]}"),
        f"{text}touch ran\n",
    ]:
        assert key[9:] not in me.refused("profile add staging -", damaged.encode())
        assert files(me) == before


def test_the_sdk_uses_the_profile_only_if_it_is_named(me: Workstation) -> None:
    me.run(ADD)
    program = """import boto3
print(boto3.Session(profile_name="staging").client("sts").get_caller_identity()["Arn"])
print(boto3.client("kms", "eu-west-1").meta.endpoint_url, boto3.Session().get_credentials().access_key)"""
    printed = subprocess.check_output([sys.executable, "-c", program], env=me.environment, text=True).split()
    assert printed[0].endswith(":user/dave") and printed[1:] == ["https://kms.eu-west-1.amazonaws.com", "AKIAOWN"]


def test_a_profile_is_replaced_only_on_request_and_can_be_removed(me: Workstation, server: NewServer) -> None:
    (me.folder / ".aws/config").rename(me.folder / "dotfile")
    (me.folder / ".aws/config").symlink_to(me.folder / "dotfile")
    me.run(ADD)
    before = files(me)
    me.run(ADD)
    assert me.endpoint in me.refused("profile add staging erin.env")
    assert "not for a server" in me.refused("profile add work dave.env --force")
    assert "other AWS calls" in me.refused("profile add default dave.env --force")
    assert "names no server" in me.refused("profile remove work --yes")
    assert me.endpoint in me.refused("profile remove staging")
    assert "not a regular file" in me.refused(ADD, AWS_SHARED_CREDENTIALS_FILE="/dev/null")
    assert files(me) == before
    me.run("profile add staging erin.env --force")
    me.run(f"profile create production {server.folder}/admin.env")
    assert (caller(me), caller(me, "production")) == ("erin", "admin")
    assert [one["Name"] for one in me.json("profile list")] == ["production", "staging"]
    for name in ["staging", "production"]:
        me.run(f"profile delete {name} -y")
    assert (me.folder / "dotfile").read_text().strip() == CONFIG.strip() and (me.folder / ".aws/config").is_symlink()
    assert files(me)["credentials"].decode().strip() == CREDENTIALS


def test_concurrent_commands_lose_no_profile(me: Workstation) -> None:
    shutil.rmtree(me.folder / ".aws")
    names = [f"p{number}" for number in range(6)]
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(lambda name: me.run(f"profile add {name} dave.env"), names))
    assert [caller(me, name) for name in names] == ["dave"] * len(names)


@pytest.mark.parametrize("call", ["write", pytest.param("fsync", marks=pytest.mark.long), "rename"])
def test_a_kill_at_any_step_keeps_the_other_profiles_and_leaves_no_key_without_its_server(
    me: Workstation, call: str
) -> None:
    if not shutil.which("strace"):
        pytest.skip("strace is not installed")
    for count in itertools.count(1):
        me.write(".aws/config", CONFIG)
        me.write(".aws/credentials", CREDENTIALS)
        kill = ["strace", "-o", "/dev/null", "-e", f"inject=/^{call}:signal=KILL:when={count}"]
        done = subprocess.run([*kill, me.program, *ADD.split()], cwd=me.folder, env=me.environment, check=False)
        found = files(me)
        assert found["config"].startswith(CONFIG.encode()) and found["credentials"].startswith(CREDENTIALS.encode())
        config = configparser.RawConfigParser()
        config.read_string(found["config"].decode())
        assert b"[staging]" not in found["credentials"] or config["profile staging"]["endpoint_url"] == me.endpoint
        me.run(ADD)
        assert caller(me) == "dave"
        assert [name for name, content in files(me).items() if secret_key(me).encode() in content] == ["credentials"]
        if done.returncode == 0:
            break
        assert done.returncode == -9
    assert count > 2


def test_a_profile_without_credentials_uses_only_the_login_to_its_server(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    credentials = me.client("sts").get_session_token()["Credentials"] | {"Expiration": "2999-01-01T00:00:00Z"}
    login = {"Version": 1, "Endpoint": me.endpoint, "Region": "us-east-1", "Arn": "alice", "Credentials": credentials}
    me.write(".cache/strongroom/login.json", json.dumps(login)).chmod(0o600)
    me.write(".aws/config", f"[profile own]\nendpoint_url = {me.endpoint}\n[profile other]\nendpoint_url = http://a\n")
    assert me.json("--profile own whoami")["CredentialSource"] == "login"
    assert "no credentials found in the profile other" in me.refused("--profile other whoami")
