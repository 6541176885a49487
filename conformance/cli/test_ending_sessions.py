"""The commands that end a source or a right also end its sessions, on the AWS port and the Vault port."""

import json
import re
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import dev_server
import mock_issuer
import pytest
from botocore.exceptions import ClientError
from pages import free_ports
from secret_clients import policy
from workstation import Workstation

Keys = dict[str, str]


class Team:
    """Dave can assume `first` as a member of `shop`, and `second` from there. He and both roles read a secret."""

    def __init__(self, me: Workstation, vault: str) -> None:
        self.me, self.vault, iam = me, vault, me.client("iam")
        me.run("secret put shop/db", b'{"password": "a"}')
        me.run("group add shop")
        me.run("user add dave --group shop")
        trusted = f"arn:aws:iam::{me.account}:root"
        for name in ("first", "second"):
            trust = {"Effect": "Allow", "Principal": {"AWS": trusted}, "Action": "sts:AssumeRole"}
            trusted = iam.create_role(RoleName=name, AssumeRolePolicyDocument=policy(trust))["Role"]["Arn"]
        may_assume = policy({"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": self.arn("first")})
        iam.put_group_policy(GroupName="shop", PolicyName="sts", PolicyDocument=may_assume)
        for name in ("dave", "first", "second"):
            me.run(f"allow {name} --secret shop/db")

    def arn(self, role: str) -> str:
        return f"arn:aws:iam::{self.me.account}:role/{role}"

    def settings(self) -> Keys:
        return dict(re.findall(r"^export (\w+)=(.*)$", (self.me.folder / "dave.env").read_text(), re.MULTILINE))

    def assume(self, caller: Keys, role: str) -> Keys:
        sts = dev_server.client(self.me.endpoint, "sts", caller)
        return dict(sts.assume_role(RoleArn=self.arn(role), RoleSessionName="job")["Credentials"])

    def start_sessions(self) -> list[Keys | str]:
        """Returns Dave's own session, his Vault login, and his sessions of both roles."""
        found = self.settings()
        key = {"AccessKeyId": found["AWS_ACCESS_KEY_ID"], "SecretAccessKey": found["AWS_SECRET_ACCESS_KEY"]}
        own = dev_server.client(self.me.endpoint, "sts", key).get_session_token(DurationSeconds=129600)["Credentials"]
        token = self.me.run("vault-token", **found).decode().strip()
        first = self.assume(key, "first")
        return [own, self.log_in(role_id="dave", secret_id=token), first, self.assume(first, "second")]

    def log_in(self, **body: str) -> str:
        with urllib.request.urlopen(f"{self.vault}/v1/auth/any/login", json.dumps(body).encode()) as response:
            return str(json.load(response)["auth"]["client_token"])

    def reads(self, session: Keys | str) -> bool:
        try:
            if isinstance(session, str):
                url = f"{self.vault}/v1/shop/data/db"
                urllib.request.urlopen(urllib.request.Request(url, headers={"X-Vault-Token": session})).close()
            else:
                dev_server.client(self.me.endpoint, "secretsmanager", session).get_secret_value(SecretId="shop/db")
        except (ClientError, urllib.error.HTTPError) as error:
            assert re.search("UnrecognizedClient|403", str(error))
            return False
        return True

    def validity(self, sessions: list[Keys | str]) -> str:
        return "".join("+" if self.reads(session) else "-" for session in sessions)


@pytest.fixture
def team(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Team]:
    folder: Path = tmp_path_factory.mktemp("s")
    vault = f"http://127.0.0.1:{free_ports(1)[0]}"
    with dev_server.running(folder, "--vault", vault) as endpoint:
        yield Team(Workstation(folder, endpoint), vault)


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("user rotate-key dave --now --force", "----"),
        ("user end-sessions dave", "----"),
        pytest.param("user remove dave --yes", "----", marks=pytest.mark.long),
        ("group leave shop dave", "++--"),
        pytest.param("group remove shop --yes", "++--", marks=pytest.mark.long),
        ("role end-sessions first", "++--"),
        pytest.param("role remove first --yes", "++--", marks=pytest.mark.long),
    ],
)
def test_a_command_ends_the_sessions_of_its_source(team: Team, command: str, expected: str) -> None:
    sessions = team.start_sessions()
    assert team.validity(sessions) == "++++"
    team.me.run(command)
    assert team.validity(sessions) == expected


def test_a_routine_rotation_ends_no_session_but_the_owner_of_a_leaked_key_ends_all(team: Team) -> None:
    me, sessions = team.me, team.start_sessions()
    me.run("allow dave --own-access-key")
    me.run("user rotate-key dave --force")
    me.run("whoami", **team.settings())
    me.run("user rotate-key dave --finish")
    assert team.validity(sessions) == "++++"
    assert "Ended the sessions of dave" in me.notes("user rotate-key dave --now --force", **team.settings())
    assert team.validity(sessions + team.start_sessions()) == "----++++"


def test_access_names_the_sessions_that_iam_leaves_until_revoke_ends_them(team: Team) -> None:
    def notes() -> list[str]:
        return [note for note in me.json("access --secret shop/db")["Notes"] if "may remain" in note]

    me, sessions = team.me, team.start_sessions()
    assert notes() == []
    me.client("iam").remove_user_from_group(GroupName="shop", UserName="dave")
    assert team.validity(sessions) == "++++"
    pattern = r"Sessions of role/(\w+) may remain until \d{4}-\S+: user/dave started them"
    assert re.findall(pattern, "\n".join(notes())) == ["first", "second"]
    me.run("revoke dave --secret shop/db")
    assert (team.validity(sessions[2:]), notes()) == ("--", [])


def test_a_provider_s_sessions_end_with_its_removal_or_with_unrelated_keys(team: Team) -> None:
    me = team.me
    with mock_issuer.running() as issuer:

        def add(*names: str, options: str = "") -> str:
            issuer.keys = list(names)
            me.write("keys.json", json.dumps(issuer.document("/keys")))
            source = f"--issuer https://{issuer.host} --audience app --keys keys.json"
            return me.notes(f"provider add {source} --data data {options}")

        def start_sessions() -> list[Keys | str]:
            sts, token = me.client("sts"), issuer.token("a")
            job = sts.assume_role_with_web_identity(RoleArn=role, RoleSessionName="job", WebIdentityToken=token)
            return [job["Credentials"], team.assume(job["Credentials"], "first"), team.log_in(role=role, jwt=token)]

        role = mock_issuer.create_role(me.client("iam"), me.account, issuer.host)
        may_assume = policy({"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": "*"})
        me.client("iam").put_role_policy(RoleName="job", PolicyName="sts", PolicyDocument=may_assume)
        me.run("allow job --secret shop/db")
        add("a")
        sessions = start_sessions()
        assert "Open sessions" not in add("a", "b")
        assert "Open sessions stay valid" in add("b", options="--replace")
        assert team.validity(sessions) == "+++"
        assert "sessions have ended" in me.notes(f"provider remove {issuer.host} --yes --data data")
        assert team.validity(sessions) == "---"
        add("a")
        later = start_sessions()
        assert team.validity(sessions + later) == "---+++"
        assert "sessions have ended" in add("c", options="--trust-unrelated-keys")
        assert team.validity(later) == "---"
