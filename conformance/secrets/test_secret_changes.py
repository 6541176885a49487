"""The commands that change part of a secret, or undo a change."""

import json
import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from deployment import eventually
from workstation import Workstation

FIELDS = b'{"user": "shop", "password": "hunter2", "rate": 1.10}'


@pytest.fixture
def me(tmp_path: Path) -> Workstation:
    me = Workstation(tmp_path)
    (tmp_path / "runtime").mkdir()
    me.environment["XDG_RUNTIME_DIR"] = str(tmp_path / "runtime")
    me.run("secret put db", FIELDS)
    return me


def editor(script: str) -> str:
    """Returns an editor that leaves a backup file, and then runs `script` on the file `$0`."""
    return shlex.join(["sh", "-c", f'test "$(stat -c %a "${{0%/*}}")" = 700 && cp "$0" "$0~" && {script}'])


@pytest.mark.parametrize("name", ["db", "new"])
def test_concurrent_writers_lose_no_field(me: Workstation, name: str) -> None:
    added = {f"field{number}": f"value {number}" for number in range(8)}
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda field: me.run(f"secret put {name} --field {field}", added[field].encode()), added))
    assert me.json(f"secret export {name}") == added | (json.loads(FIELDS) if name == "db" else {})
    labels = [label for version in me.json(f"secret versions {name}") for label in version.get("VersionStages", [])]
    assert sorted(labels) == ["AWSCURRENT", "AWSPREVIOUS"]


@pytest.mark.long
def test_put_warns_before_it_drops_fields(me: Workstation) -> None:
    assert me.converse("secret put db", ("Value: ", "typed\n"), ("[y/N] ", "n\n"))[0] == 1
    assert "hunter2" not in me.refused("secret put db --field password=hunter2", b"x")
    assert me.run("secret get db") == FIELDS
    status, _, notes = me.attempt("secret put db", b'{"user": "other"}')
    assert status == 0 and "password, rate" in notes and "hunter2" not in notes
    me.run("secret put db", b"plain", **me.user("secretsmanager:PutSecretValue"))
    assert "not a JSON object" in me.refused("secret put db --field a", b"x")
    assert me.run("secret get db") == b"plain"


def test_put_warns_of_json_that_will_have_no_fields(me: Workstation) -> None:
    for value, cause in [(b"\xef\xbb\xbf" + FIELDS, "byte-order mark"), (FIELDS + b"\n,", "line 2")]:
        status, _, notes = me.attempt("secret put new", value)
        assert status == 0 and cause in notes and "hunter2" not in notes


def test_rollback_returns_only_to_a_readable_version(me: Workstation) -> None:
    assert "no such earlier version" in me.refused("secret rollback db")
    for value in [b"second", b"third"]:
        me.run("secret put db", value)
    first = me.json("secret versions db")[-1]["VersionId"]
    for options, expected in [("", b"second"), ("", b"third"), (f"--version-id {first}", FIELDS)]:
        me.run(f"secret rollback db {options}")
        assert me.run("secret get db") == expected
    me.run("key create --alias old")
    me.run("secret put moved --key old", b"first")
    me.run("key disable old")
    me.client("secretsmanager").update_secret(SecretId="moved", KmsKeyId="", SecretString="second")
    me.refused("secret rollback moved")
    assert me.run("secret get moved") == b"second"


def test_edit_stores_only_a_finished_change_and_leaves_no_plaintext(me: Workstation) -> None:
    for script, expected in [
        ('echo >> "$0"', 0),
        (r'sed -i "1s/^/\xef\xbb\xbf/" "$0"', 0),
        ('echo {} > "$0"; exit 1', 1),
        ('echo > "$0"', 1),
        ('echo hunter2 >> "$0"', 1),
        ("kill $PPID; while grep -qs '^State:.[^Z]' /proc/$PPID/status; do :; done", 130),
    ]:
        status, _, notes = me.attempt("secret edit db", EDITOR=editor(script))
        assert status == expected and "hunter2" not in notes, notes
        assert len(me.json("secret versions db")) == 1
    assert me.attempt("secret edit db", EDITOR=editor("kill -KILL $PPID"))[0] == -9
    me.run("secret edit db", EDITOR=editor('kill -INT $PPID; kill -QUIT $PPID; sed -i s/shop/other/ "$0"'))
    assert [me.run(f"secret get db --field {field}") for field in ["user", "rate"]] == [b"other", b"1.10"]
    assert list(me.folder.rglob("*")) == [me.folder / "runtime"]


def test_edit_loses_neither_of_two_changes(me: Workstation) -> None:
    script = "EDITOR=true strongroom secret edit db && "
    script += 'printf theirs | strongroom secret put db --field user && sed -i s/shop/mine/ "$0"'
    refusal = me.refused("secret edit db", EDITOR=editor(script))
    assert me.run("secret get db --field user") == b"theirs"
    me.run(refusal.rpartition("strongroom ")[2])
    assert me.run("secret get db --field user") == b"mine"


@pytest.mark.long
def test_versions_marks_those_that_were_never_current(me: Workstation) -> None:
    def unused(options: str = "") -> list[str]:
        rows = me.run(f"secret versions db {options}").decode().splitlines()
        found = [row.split()[0] for row in rows if "never current" in row]
        assert found == [one["VersionId"] for one in me.json(f"secret versions db {options}") if "NeverCurrent" in one]
        return found

    secrets = me.client("secretsmanager")
    secrets.replicate_secret_to_regions(SecretId="db", AddReplicaRegions=[{"Region": "eu-west-1"}])
    script = 'printf theirs | strongroom secret put db --field user && sed -i s/shop/mine/ "$0"'
    loser = me.refused("secret edit db", EDITOR=editor(script)).split()[-1]
    staged = secrets.put_secret_value(SecretId="db", SecretString="next", VersionStages=["next"])["VersionId"]
    for value in [b"third", b"fourth"]:
        me.run("secret put db", value)
    assert unused() == [staged, loser]
    eventually(lambda: staged in unused("--region eu-west-1"))
    me.run(f"secret rollback db --version-id {staged}")
    for value in [b"fifth", b"sixth"]:
        me.run("secret put db", value)
    assert unused() == [loser]
    eventually(lambda: unused("--region eu-west-1") == [loser])


def test_edit_refuses_a_repeated_field_and_put_warns_of_it(me: Workstation) -> None:
    refusal = me.refused("secret edit db", EDITOR=editor('sed -i s/password/user/ "$0"'))
    assert "user occurs twice" in refusal and "hunter2" not in refusal
    assert me.run("secret get db") == FIELDS
    status, _, notes = me.attempt("secret put new", rb'{"a": "hunter2", "\u0061": "other"}')
    assert status == 0 and "a occurs twice" in notes and "hunter2" not in notes


def test_import_names_the_fields_that_it_drops(me: Workstation) -> None:
    assert b"password, rate" in me.run("secret import - --name db --dry-run", b"user=other")
    status, _, notes = me.attempt("secret import - --name db", b"user=other")
    assert status == 0 and "password, rate" in notes and "hunter2" not in notes
    me.run("secret rollback db")
    assert me.run("secret get db") == FIELDS


def test_put_generates_a_value_without_showing_it(me: Workstation) -> None:
    values = set()
    for option, length in [("--generate", 32), ("--generate", 32), ("--generate=8", 8), ("--generate=4096", 4096)]:
        status, output, notes = me.attempt(f"secret put {option} new")
        value = me.run("secret get new").decode()
        assert status == 0 and re.fullmatch(f"[A-Za-z0-9]{{{length}}}", value)
        assert value not in output.decode() + notes
        values.add(value)
    assert len(values) == 4
    for options in ["--generate=7", "--generate=4097", "--generate=long", "--generate 40", "--generate --file f"]:
        me.refused(f"secret put db {options}")
    me.run("secret put db --field password --generate")
    stored = json.loads(me.run("secret get db"))
    assert (stored["user"], len(stored["password"])) == ("shop", 32)


@pytest.mark.parametrize("target", ["new", "new --field token", "db --field token"])
def test_only_one_of_several_writers_succeeds_with_no_overwrite(me: Workstation, target: str) -> None:
    values = [b"value %d" % number for number in range(4)]
    with ThreadPoolExecutor(4) as pool:
        results = list(pool.map(lambda value: me.attempt(f"secret put {target} --no-overwrite", value), values))
    [stored] = [value for value, (status, _, _) in zip(values, results, strict=True) if status == 0]
    assert all("exists, and was not changed" in notes for status, _, notes in results if status), results
    assert "exists" in me.refused(f"secret put {target} --no-overwrite --generate --yes")
    assert me.run(f"secret get {target}") == stored


@pytest.mark.parametrize("command", ["secret get db", "secret export db"])
def test_replacing_a_file_warns_if_others_lose_access(me: Workstation, command: str) -> None:
    file = me.write("out", "old")
    file.chmod(0o640)
    assert "--force" in me.refused(f"{command} --output out")
    assert "warning" in me.notes(f"{command} --output out --force")
    assert file.stat().st_mode & 0o777 == 0o600
    assert "warning" not in me.notes(f"{command} --output out --force")
