"""Which server a command uses in the folder of a development server, while a second server exists."""

import json
from collections.abc import Iterator
from pathlib import Path

import dev_server
import pytest
from deployment import eventually
from workstation import Workstation

BARE = dict.fromkeys(["AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"], "")


@pytest.fixture(scope="module")
def development(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Workstation]:
    folder = tmp_path_factory.mktemp("d")
    with dev_server.running(folder) as endpoint:
        yield Workstation(folder, endpoint)


@pytest.fixture
def me(tmp_path: Path, development: Workstation) -> Workstation:
    (tmp_path / "strongroom-data").symlink_to(development.folder / "data")
    return Workstation(tmp_path)


def save_login(me: Workstation, expiration: str = "2999-01-01T00:00:00Z") -> None:
    credentials = me.client("sts").get_session_token()["Credentials"] | {"Expiration": expiration}
    login = {"Version": 1, "Endpoint": me.endpoint, "Region": "us-east-1", "Arn": "alice", "Credentials": credentials}
    me.write(".cache/strongroom/login.json", json.dumps(login)).chmod(0o600)


def test_a_program_does_not_use_the_login(me: Workstation) -> None:
    me.run("secret put a", b"value")
    save_login(me)
    command = "run -s a {} -- strongroom secret get a".format
    assert me.run(command("--pass-credentials"), **BARE) == b"value"
    assert b"value" not in me.attempt(command(""), **BARE)[1]


def test_a_login_comes_before_the_development_server(me: Workstation) -> None:
    key = me.json("key create --alias files")["Arn"]
    save_login(me)
    notes = me.notes("encrypt - --key files", **BARE)
    assert key in notes
    assert f"using your login to {me.endpoint}" in notes
    assert f"your login selects {me.endpoint}" in me.refused("account create", **BARE)
    save_login(me, "2020-01-01T00:00:00Z")
    assert "expired" in me.refused("key list", **BARE)
    me.run("logout")
    assert "strongroom-data" in me.notes("key list", **BARE)


def test_operator_commands_never_take_the_development_server_for_another(
    me: Workstation, development: Workstation
) -> None:
    for command in ["account create", "status", "seal", "backup copy", "audit verify", "usage", "domain rotate"]:
        assert f"your environment selects {me.endpoint}" in me.refused(command)
    me.run("alias list")
    eventually(lambda: me.account.encode() in me.run("audit list --json"))
    assert "using the development server" in me.notes("account list", **BARE)
    assert not me.notes("account list --data strongroom-data")
    assert not me.notes("account list", AWS_ENDPOINT_URL=development.endpoint.replace("127.0.0.1", "localhost"))


def test_a_profile_counts_only_if_it_is_named(me: Workstation, development: Workstation) -> None:
    me.write(".aws/config", me.profile("default").replace("profile ", "") + "[profile aws]\nregion = eu-west-1\n")
    assert me.json("whoami", **BARE)["Endpoint"] == development.endpoint
    assert me.json("whoami", **BARE, AWS_PROFILE="default")["Account"] == me.account
    chosen = me.json("whoami --profile default", **development.environment | {"HOME": str(me.folder)})
    assert (chosen["Endpoint"], chosen["Account"]) == (me.endpoint, me.account)
    assert "your environment selects" in me.refused("status", **BARE, AWS_PROFILE="default")
    assert "has a development server" in me.refused("key create", **BARE, AWS_PROFILE="aws")
    assert "does not exist" in me.refused("key create", **BARE, AWS_PROFILE="typo")
    assert "does not exist" in me.refused("key create --profile typo")
    save_login(me)
    assert me.json("whoami", **BARE, AWS_PROFILE="aws")["CredentialSource"] == "login"


def test_variables_that_overrule_a_profile_cause_a_warning(me: Workstation, development: Workstation) -> None:
    me.write(".aws/config", me.profile("same") + development.profile("staging"))
    me.run("parameter put /x", b"value")
    [warning] = me.notes("parameter get /x", AWS_PROFILE="staging").splitlines()
    assert all(text in warning for text in ["AWS_PROFILE=staging", development.endpoint, me.endpoint, "--profile"])
    assert not me.notes("parameter get /x", AWS_PROFILE="same", AWS_ENDPOINT_URL=f"{me.endpoint}/")
    assert not me.notes("parameter get /x --profile same", AWS_PROFILE="staging")
    assert not me.notes("parameter list", **BARE, AWS_PROFILE="staging")
    assert "AWS_PROFILE=stagin names no usable profile" in me.notes("parameter get /x", AWS_PROFILE="stagin")


def test_run_passes_on_no_other_server(me: Workstation, development: Workstation) -> None:
    me.write(".aws/config", development.profile("staging"))
    me.run("secret put a --profile staging", b"value")
    assert me.attempt("run --profile staging -s a -- printenv AWS_ENDPOINT_URL") == (1, b"", "")


@pytest.mark.long
def test_questions_and_destructive_results_name_the_server(me: Workstation) -> None:
    for command in ["key create --alias k", "secret put s", "parameter put /p", "user add dave", "group add shop"]:
        me.run(command, b"value")
    me.run("allow dave --key k")
    for command in ["revoke dave --key k", "key disable k"]:
        assert me.notes(command).count(me.endpoint) == 1, command
    for command in ["secret delete s", "parameter delete /p", "key delete k", "user remove dave", "group remove shop"]:
        status, shown = me.converse(command, ("[y/N] ", "n\n"))
        assert status == 1 and me.endpoint in shown.partition("[y/N]")[0], shown
        assert me.endpoint in me.attempt(command)[2], command
        assert me.notes(f"{command} --yes").count(me.endpoint) == 1, command


def test_deleting_an_access_key_names_the_server(me: Workstation) -> None:
    me.run("user add dave")
    assert f"the server is {me.endpoint}" in me.notes("user rotate-key dave --now --force")


def test_the_profile_may_come_before_the_command(me: Workstation, development: Workstation) -> None:
    me.write(".aws/config", development.profile("staging"))
    for option in ["--profile staging", "--profile=staging"]:
        assert me.json(f"{option} whoami")["Endpoint"] == development.endpoint
    me.run("--profile staging secret put a", b"value")
    assert me.run("--profile staging run -s a -- echo --profile other") == b"--profile other\n"
    assert "no such secret" in me.refused("secret get a")
    assert "does not exist" in me.refused("--profile typo secret list")
    assert "hunter2" not in me.refused("--profile staging secret put a hunter2")
    for incomplete in ["--profile", "--profile staging", "--profile secret list"]:
        me.refused(incomplete)


def test_a_credential_process_gets_no_input_and_its_output_is_never_shown(
    me: Workstation, development: Workstation
) -> None:
    def configure(setting: str) -> None:
        me.write(".aws/config", f"[profile p]\nendpoint_url = {me.endpoint}\n{setting}\n")

    save_login(me)
    configure(f"credential_process = sh -c 'cat > /dev/null; strongroom credentials --endpoint-url {me.endpoint}'")
    me.run("secret put name --profile p", b"value", AWS_ENDPOINT_URL=development.endpoint)
    assert me.run("secret get name") == b"value"
    assert "your login is for" in me.refused(f"whoami --profile p --endpoint-url {development.endpoint}")
    for setting, cause in [
        ("credential_process = echo hunter2", "expected JSON"),
        ("credential_process = false hunter2", "exit status: 1"),
        ("credential_process = absent hunter2", "cannot run absent"),
        ("role_arn = hunter2", "has role_arn"),
        ("hunter2", "line 3"),
    ]:
        configure(setting)
        refusal = me.refused("whoami --profile p")
        assert cause in refusal
        assert "hunter2" not in refusal


@pytest.mark.long
def test_commands_that_print_data_print_json(me: Workstation) -> None:
    me.environment |= BARE
    account = me.json("account create")["Account"]
    assert account in [found["id"] for found in me.json("account list")]
    assert me.json(f"account reset-root {account} --reason test")["SecretAccessKey"]
    assert me.json(f"account guardrail get --account {account}") is None
    assert "no CRL listener" in me.refused("ca create Root --crl-host pki.example.com")
    authority = me.json("ca create Root --no-crl")["CertificateAuthorityArn"]
    assert me.json(f"ca root {authority}")["Certificate"].encode() == me.run(f"ca root {authority}")
    eventually(lambda: me.attempt("audit checkpoint")[0] == 0)
    me.write("kept", me.json("audit checkpoint")["checkpoint"])
    me.write("key.pem", "".join(me.json("audit key")))
    assert me.json("audit verify --checkpoint kept --public-key key.pem")["intact"]
    status, output, _ = me.attempt("audit verify --checkpoint key.pem --json")
    assert (status, json.loads(output)["intact"]) == (2, False)
    for command in ["usage", "report", "vault-token", "domain rotate"]:
        assert me.json(command)
    me.write("server.toml", 'data = "data"\n')
    me.write("shares", "\n".join(me.json("init --config server.toml --shares 3 --threshold 2")["Shares"]))
    me.run("backup copy --config server.toml")
    assert me.json("backup verify copy --secret-file shares")["intact"]
