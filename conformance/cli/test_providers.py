"""`strongroom provider` with imitated issuers. The suites `helm` and `nodes` have real clusters and several nodes."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import dev_server
import mock_issuer
import pytest
from botocore.exceptions import ClientError
from deployment import eventually
from mock_issuer import METADATA, Issuer, assume, create_role
from workstation import Workstation

REFUSED = "InvalidIdentityToken"


@pytest.fixture
def issuer() -> Iterator[Issuer]:
    with mock_issuer.running() as issuer:
        yield issuer


@pytest.fixture
def me(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Workstation]:
    folder = tmp_path_factory.mktemp("p")
    with dev_server.running(folder) as endpoint:
        yield Workstation(folder, endpoint)


def add(issuer: Issuer, options: str = "--keys -") -> str:
    return f"provider add --issuer https://{issuer.host} --audience app {options} --data data"


def fetching(issuer: Issuer) -> str:
    return add(issuer, f"--discovery-url http://{issuer.host}{METADATA}")


def keys(issuer: Issuer, *names: str) -> bytes:
    issuer.keys = list(names)
    return json.dumps(issuer.document("/keys")).encode()


def test_a_leaked_key_of_a_provider_that_is_fetched_ends_with_its_removal(me: Workstation, issuer: Issuer) -> None:
    role = create_role(me.client("iam"), me.account, issuer.host)
    issuer.keys = ["a"]
    me.run(fetching(issuer))
    eventually(lambda: assume(me.endpoint, role, issuer.token("a")) == "OK")
    issuer.keys = ["b"]
    assert "provider remove" in me.refused(f"{fetching(issuer)} --trust-unrelated-keys")
    me.run(f"provider remove https://{issuer.host} --yes --data data")
    # Only the two requests of the command succeed.
    issuer.next_statuses = [503] * 30 + [200] * 2
    me.run(fetching(issuer))
    assert assume(me.endpoint, role, issuer.token("a")) != "OK"


def test_keys_change_only_for_the_same_provider_and_removal_ends_the_trust(me: Workstation, issuer: Issuer) -> None:
    role = create_role(me.client("iam"), me.account, issuer.host)

    def accepted() -> list[str]:
        return [key for key in "abc" if assume(me.endpoint, role, issuer.token(key)) == "OK"]

    assert accepted() == []
    status, printed, notes = me.attempt(add(issuer), keys(issuer, "a"))
    assert (status, printed.decode(), accepted()) == (0, f"https://{issuer.host}\n", ["a"])
    me.run(notes.rpartition("strongroom ")[2].replace("NAMESPACE/ACCOUNT", "shop/orders"))
    assert "already trusted" in me.attempt(add(issuer), keys(issuer, "a"))[2]
    assert "--service-account-issuer" in me.refused(add(issuer), keys(issuer, "c"))
    assert "--trust-unrelated-keys" in me.refused(fetching(issuer))
    assert accepted() == ["a"]
    me.run(add(issuer), keys(issuer, "a", "b"))
    for clone in ["a", "ac"]:
        assert "keys that this one lacks" in me.refused(add(issuer), keys(issuer, *clone))
    assert "audience app" in me.refused(add(issuer).replace("audience app", "audience x"), keys(issuer, "a", "b"))
    assert accepted() == ["a", "b"]
    assert "pass --trust-unrelated-keys" in me.refused(add(issuer, "--keys - --replace"), keys(issuer, "c"))
    for options, names in [("--replace", "b"), ("--trust-unrelated-keys", "c")]:
        me.run(f"provider add --issuer https://{issuer.host} --keys - {options} --data data", keys(issuer, *names))
        assert accepted() == list(names)
    assert assume(me.endpoint, role, issuer.token("c", {"aud": "sts.amazonaws.com"})) == REFUSED

    assert "The server is that of data" in me.refused(f"provider remove {issuer.host} --data data")
    assert accepted() == ["c"]
    assert "sessions have ended" in me.notes(f"provider delete {issuer.host} -y --data data")
    assert (accepted(), me.json("provider list --data data")) == ([], [])
    for option in ["", "-y"]:
        assert "no provider has this issuer" in me.refused(f"provider remove {issuer.host} {option} --data data")
    eventually(lambda: b"RemoveIdentityProvider" in me.run("audit list --data data"))
    assert me.run("audit list --data data").count(b"AddIdentityProvider") == 4


def test_only_one_of_several_clusters_with_one_issuer_is_trusted(me: Workstation, issuer: Issuer) -> None:
    role, sets = create_role(me.client("iam"), me.account, issuer.host), {key: keys(issuer, key) for key in "abcd"}
    with ThreadPoolExecutor(len(sets)) as pool:
        statuses = dict(zip(sets, pool.map(lambda key: me.attempt(add(issuer), sets[key])[0], sets), strict=True))
    [first] = [key for key, status in statuses.items() if status == 0]
    assert [key for key in sets if assume(me.endpoint, role, issuer.token(key)) == "OK"] == [first]
    other = "provider add --issuer https://other.example.com --keys - --data data"
    assert f"also trusted for https://{issuer.host}" in me.attempt(other, sets[first])[2]


def test_an_unusable_provider_is_not_stored(me: Workstation, issuer: Issuer) -> None:
    private = keys(issuer, "a").replace(b'"x"', b'"d": "hunter2", "x"')
    issuer.faults[METADATA] = (404, {})
    for command, typed, cause in [
        (add(issuer), b"hunter2", "not a JWK set"),
        (add(issuer), private, "private or secret key"),
        (add(issuer), b" " * 70_000, "-: "),
        (add(issuer).replace("https:", "http:"), keys(issuer, "a"), "must be an https URL"),
        (fetching(issuer), b"", "HTTP status 404"),
        ("provider add --keys - --data data", b"", "--issuer"),
    ]:
        refusal = me.refused(command, typed)
        assert cause in refusal and "hunter2" not in refusal
    assert me.json("provider list --data data") == []


def test_an_account_can_reject_an_added_provider(me: Workstation, issuer: Issuer) -> None:
    me.run(add(issuer), keys(issuer, "a"))
    iam = me.client("iam")
    role = create_role(iam, me.account, issuer.host)
    assert assume(me.endpoint, role, issuer.token("a")) == "OK"
    iam.delete_open_id_connect_provider(
        OpenIDConnectProviderArn=f"arn:aws:iam::{me.account}:oidc-provider/{issuer.host}"
    )
    assert assume(me.endpoint, role, issuer.token("a")) == REFUSED


def test_fetched_keys_follow_the_provider_and_outlast_its_outage_and_a_restart(
    tmp_path_factory: pytest.TempPathFactory, issuer: Issuer
) -> None:
    folder = tmp_path_factory.mktemp("p")
    with dev_server.running(folder) as endpoint:
        me = Workstation(folder, endpoint)
        role = create_role(me.client("iam"), me.account, issuer.host)
        me.run(fetching(issuer))
        assert assume(endpoint, role, issuer.token("first")) == "OK"
        assert "the server fetches" in me.refused(add(issuer), keys(issuer, "first"))
        issuer.keys = ["second"]
        eventually(lambda: assume(endpoint, role, issuer.token("second")) == "OK")
        eventually(lambda: (folder / "log").read_text().count("stored new keys") == 2)
    issuer.faults[METADATA] = (404, {})
    with dev_server.running(folder) as endpoint:
        assert assume(endpoint, role, issuer.token("second")) == "OK"
        assert assume(endpoint, role, issuer.token("first")) != "OK"
        eventually(lambda: b"oidc_refresh_failing" in me.attempt("status --data data")[1])
        me.run(f"provider remove {issuer.host} --yes --data data")
        assert assume(endpoint, role, issuer.token("second")) == REFUSED
        eventually(lambda: b"oidc_refresh_failing" not in me.attempt("status --data data")[1])


def test_keys_that_no_fetch_confirms_expire(tmp_path_factory: pytest.TempPathFactory, issuer: Issuer) -> None:
    folder = tmp_path_factory.mktemp("p")
    table = folder / "oidc.toml"
    table.write_text(
        f'[[oidc]]\nissuer = "https://{issuer.host}"\naudiences = ["app"]\nrefresh_seconds = 1\n'
        f'discovery_url = "http://{issuer.host}{METADATA}"\n'
    )

    def is_accepted() -> bool:
        return assume(endpoint, role, issuer.token("first")) == "OK"

    with dev_server.running(folder, "--oidc", table) as endpoint:
        me = Workstation(folder, endpoint)
        role = create_role(me.client("iam"), me.account, issuer.host)
        eventually(lambda: "stored new keys" in (folder / "log").read_text())
        issuer.faults[METADATA] = (404, {})
        eventually(lambda: b"oidc_refresh_failing" in me.attempt("status --data data")[1])
        assert is_accepted()
        dev_server.advance(endpoint, 4)
        eventually(lambda: not is_accepted())
    with dev_server.running(folder, "--oidc", table) as endpoint:
        eventually(lambda: b"oidc_keys_missing" in me.attempt("status --data data")[1])
        assert not is_accepted()
        issuer.faults.clear()
        eventually(is_accepted)


def test_the_sessions_of_a_removed_table_end_for_good(tmp_path_factory: pytest.TempPathFactory, issuer: Issuer) -> None:
    folder = tmp_path_factory.mktemp("p")
    (folder / "keys.json").write_bytes(keys(issuer, "a"))
    table = folder / "oidc.toml"
    table.write_text(f'[[oidc]]\nissuer = "https://{issuer.host}"\naudiences = ["app"]\nkeys = "keys.json"\n')

    def start() -> dict[str, str]:
        request = {"RoleArn": role, "RoleSessionName": "job", "WebIdentityToken": issuer.token("a")}
        return dict(Workstation(folder, endpoint).client("sts").assume_role_with_web_identity(**request)["Credentials"])

    def is_valid(session: dict[str, str]) -> bool:
        try:
            return bool(dev_server.client(endpoint, "sts", session).get_caller_identity())
        except ClientError:
            return False

    with dev_server.running(folder, "--oidc", table) as endpoint:
        me = Workstation(folder, endpoint)
        role = create_role(me.client("iam"), me.account, issuer.host)
        session = start()
    with dev_server.running(folder, "--oidc", table) as endpoint:
        assert is_valid(session)
    with dev_server.running(folder) as endpoint:
        eventually(lambda: not is_valid(session))
    with dev_server.running(folder, "--oidc", table) as endpoint:
        later = start()
        assert [is_valid(session), is_valid(later)] == [False, True]
    with dev_server.running(folder) as endpoint:
        Workstation(folder, endpoint).run(add(issuer), keys(issuer, "a"))
        assert [is_valid(later), is_valid(start())] == [False, True]


def test_neither_the_command_nor_a_table_replaces_the_trust_that_the_other_gave(
    tmp_path_factory: pytest.TempPathFactory, issuer: Issuer
) -> None:
    folder: Path = tmp_path_factory.mktemp("p")
    (folder / "keys.json").write_bytes(keys(issuer, "configured"))
    table = folder / "oidc.toml"
    table.write_text(f'[[oidc]]\nissuer = "https://{issuer.host}"\naudiences = ["app"]\nkeys = "keys.json"\n')
    with dev_server.running(folder, "--oidc", table) as endpoint:
        me = Workstation(folder, endpoint)
        role = create_role(me.client("iam"), me.account, issuer.host)
        me.run(add(issuer), keys(issuer, "configured"))
        assert "the configuration has" in me.refused(add(issuer, "--keys - --replace"), keys(issuer, "added"))
        assert "remove its [[oidc]] table" in me.refused(f"provider remove {issuer.host} --data data")
        assert [one["is_configured"] for one in me.json("provider list --data data")] == [True]
        assert assume(endpoint, role, issuer.token("configured")) == "OK"
    with dev_server.running(folder):
        me.run(add(issuer), keys(issuer, "added"))
    with dev_server.running(folder, "--oidc", table) as endpoint:
        assert [assume(endpoint, role, issuer.token(key)) for key in ["added", "configured"]] == ["OK", REFUSED]
        eventually(lambda: b"is not used" in me.attempt("status --data data")[1])
        assert "still trusted" in me.notes(f"provider remove {issuer.host} --yes --data data")
        assert [assume(endpoint, role, issuer.token(key)) for key in ["added", "configured"]] == [REFUSED, "OK"]
