"""How a server fetches the keys of providers, and what it does when they misbehave."""

import collections
import json
import os
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import console_server
import mock_issuer
import pytest
from cluster import until
from console_server import Account, ConsoleServer
from mock_issuer import METADATA, Issuer, SignIn, assume, create_role

INVALID, UNREACHABLE = "InvalidIdentityToken", "IDPCommunicationError"
PERMITS = 16


class Site:
    """A server that refreshes `timed` every second and `idle` only on demand, and does not list `stranger`."""

    def __init__(self, server: ConsoleServer, timed: Issuer, idle: Issuer, stranger: Issuer) -> None:
        self.server, self.timed, self.idle, self.stranger = server, timed, idle, stranger
        until(self.log, lambda log: log.count("stored new keys") == 2)
        self.account = Account(server)
        self.role = create_role(self.account.iam, self.account.id, timed.host, idle.host, stranger.host)
        assert self.assume(timed, "first") == self.assume(idle, "first") == "OK"

    def assume(self, issuer: Issuer, key: str, **header: str) -> str:
        return assume(self.server.endpoint, self.role, issuer.token(key, **header))

    def redeem(self, code: str = "1") -> str:
        """Presents a made-up code, and names the stranger wherever a client can name an address."""
        elsewhere = f"http://{self.stranger.host}"
        fields = {
            "redirectUri": f"{elsewhere}/callback",
            "relayed": [self.idle.metadata | {"token_endpoint": elsewhere}],
        }
        return SignIn(self.server.endpoint, **fields).finish(self.server.endpoint, code)

    def conditions(self) -> str:
        command = [self.server.program, "status", "--json", "--data", str(self.server.data)]
        found = json.loads(subprocess.run(command, capture_output=True, check=False).stdout)["conditions"]
        return "".join(f"{one['name']}: {one['cause']}" for one in found if one["name"].startswith(("oidc", "sign_in")))

    def reports(self, cause: str, name: str = "oidc_refresh_failing") -> None:
        assert until(self.conditions, lambda text: cause in text).startswith(name)

    def log(self) -> str:
        return (self.server.folder / "server.log").read_text()


@pytest.fixture
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder = tmp_path_factory.mktemp("s")
    with mock_issuer.running() as timed, mock_issuer.running() as idle, mock_issuer.running() as stranger:
        (folder / "oidc.toml").write_text(timed.table(1) + idle.table() + idle.enable_sign_in())
        with console_server.running(folder, "--oidc", str(folder / "oidc.toml")) as server:
            yield Site(server, timed, idle, stranger)
        assert stranger.connections == 0


def test_keys_follow_the_provider_and_outlast_its_outage_and_a_restart(site: Site) -> None:
    site.idle.keys = site.timed.keys = ["second"]
    site.idle.next_statuses += [503, 502]
    assert site.assume(site.idle, "second") == "OK"
    # A known key causes no fetch, so it is the timer that withdraws it.
    until(lambda: site.assume(site.timed, "first"), "OK".__ne__)
    until(site.log, lambda log: log.count("stored new keys") == 4)

    site.server.stop()
    site.timed.faults[METADATA], site.idle.keys = (503, ""), ["third"]
    site.server.start()
    assert [site.assume(site.timed, key) for key in ("second", "first")] == ["OK", UNREACHABLE]
    assert [site.assume(site.idle, key) for key in ("second", "third")] == [INVALID, "OK"]
    site.reports("HTTP status 503")
    site.timed.faults.clear()
    until(site.conditions, "".__eq__)


def test_no_caller_chooses_an_address_or_the_rate_of_fetches(site: Site) -> None:
    elsewhere = f"http://{site.stranger.host}/keys"
    site.account.iam.create_open_id_connect_provider(Url=f"https://{site.stranger.host}", ClientIDList=["app"])
    assert site.assume(site.stranger, "first") == INVALID
    assert site.assume(site.idle, "other", jku=elsewhere, x5u=elsewhere) == INVALID
    assert "invalid_grant" in site.redeem("x" * 4096)
    assert "no code" in site.redeem("")
    assert "too long" in site.redeem("x" * 8192)
    check_unknown_keys(site, 100)
    assert site.stranger.connections == 0


def check_unknown_keys(site: Site, count: int) -> None:
    def call(number: int) -> str:
        if number % 50 == 0:
            assert site.assume(site.idle, "first") == site.assume(site.timed, "first") == "OK"
        return site.assume(site.idle, f"unknown-{number}")

    start, before = time.monotonic(), site.idle.connections
    with ThreadPoolExecutor(8) as pool:
        outcomes = collections.Counter(pool.map(call, range(count)))
    seconds, requests = time.monotonic() - start, site.idle.connections - before
    print(f"{count} unknown keys: {seconds:.1f} s, {requests} requests to the provider, {dict(outcomes)}")
    # Only a refresh proves that a key is unknown; the other callers are told to retry.
    assert outcomes[UNREACHABLE]
    assert set(outcomes) <= {INVALID, UNREACHABLE}
    # A refresh is two requests, and at most one begins in ten seconds. One may have begun earlier.
    assert requests <= 2 * (2 + seconds // 10)


@pytest.mark.timeout(900)
@pytest.mark.long
def test_ten_thousand_unknown_keys_cause_few_fetches(site: Site) -> None:
    check_unknown_keys(site, 10_000)
    site.idle.faults[METADATA] = (0, "")
    check_unknown_keys(site, 10_000)


@pytest.mark.long
def test_each_fault_is_named_and_the_last_keys_stay(site: Site) -> None:
    for path, status, body, cause in [
        (METADATA, 0, "", "timed out"),
        (METADATA, 302, f"http://{site.stranger.host}{METADATA}", "redirects are not followed"),
        (METADATA, 200, site.stranger.metadata, f'another issuer, "https://{site.stranger.host}"'),
        (METADATA, 200, "<html>", "not OpenID Connect metadata"),
        (METADATA, 200, site.timed.metadata | {"jwks_uri": f"ftp://{site.stranger.host}"}, "no https jwks_uri"),
        ("/keys", 302, f"http://{site.stranger.host}/keys", "redirects are not followed"),
        ("/keys", 200, {"keys": ["x" * 20_000_000]}, "larger than 256 KiB"),
        ("/keys", 200, {"keys": [{}] * 65}, "more than 64 keys"),
        ("/keys", 200, {"keys": []}, "there is no key"),
        ("/keys", 200, {}, "not a JWK set"),
        ("/keys", 200, {"keys": [{"kty": "oct", "k": "AAAA"}]}, "private or secret key"),
    ]:
        site.timed.faults = {path: (status, body)}
        site.reports(cause)
        assert site.assume(site.timed, "first") == site.assume(site.idle, "first") == "OK"
        assert site.assume(site.timed, "unknown") == UNREACHABLE
    assert "cannot fetch the keys" in site.log()


@pytest.mark.long
def test_valid_sign_ins_from_one_address_run_in_parallel(site: Site) -> None:
    sign_in = SignIn(site.server.endpoint)
    site.idle.faults["/token"] = (200, {"id_token": site.idle.token("first", sign_in.claims)})
    site.idle.before_post = threading.Barrier(PERMITS, timeout=60).wait
    with ThreadPoolExecutor(2 * PERMITS) as pool:
        assert set(pool.map(sign_in.finish, [site.server.endpoint] * 2 * PERMITS)) == {"OK"}


@pytest.mark.long
def test_made_up_codes_are_paced_and_only_delay_others(site: Site) -> None:
    start, before = time.monotonic(), site.idle.connections
    with ThreadPoolExecutor(80) as pool:
        assert all("invalid_grant" in message for message in pool.map(site.redeem, ["1"] * 160))
    seconds, requests = time.monotonic() - start, site.idle.connections - before
    print(f"160 made-up codes: {seconds:.1f} s, {requests} requests to the provider")
    assert requests <= PERMITS * (1 + seconds)
    assert site.conditions() == ""


@pytest.mark.long
def test_a_wait_that_times_out_is_logged_and_reported(site: Site) -> None:
    site.idle.faults["/token"] = (0, "")
    with ThreadPoolExecutor(4 * PERMITS) as pool:
        assert any("too many sign-ins" in message for message in pool.map(site.redeem, ["1"] * 4 * PERMITS))
    site.reports("too many sign-ins", "sign_in_failing")
    until(site.log, lambda log: "too many sign-ins" in log)
    site.idle.faults["/token"] = (400, {"error": "invalid_grant"})
    site.redeem()
    until(site.conditions, "".__eq__)


@pytest.mark.long
def test_any_answer_ends_an_outage_but_only_a_verified_token_ends_other_faults(site: Site) -> None:
    sign_in, token = SignIn(site.server.endpoint), site.idle.token

    def answer(status: int, **body: str) -> str:
        site.idle.faults["/token"] = (status, body)
        return sign_in.finish(site.server.endpoint)

    for status, body in (403, {}), (503, {}), (400, {"error": "invalid_request"}):
        answer(status, **body)
        site.reports(f"status {status}", "sign_in_failing")
        answer(400, error="invalid_grant")
        until(site.conditions, "".__eq__)
    for status, body, cause in [
        (401, {"error": "invalid_client"}, "secret may have expired"),
        (200, {"id_token": token("first", sign_in.claims, alg="HS256")}, "algorithm HS256"),
        (200, {"id_token": token("first", alg="RSA-OAEP").split(".")[0] + ".AAAA" * 4}, "algorithm RSA-OAEP"),
        (200, {"id_token": token("first", sign_in.claims | {"exp": 1})}, "not accepted"),
        (200, {"id_token": token("first", sign_in.claims | {"aud": "other"})}, "wrong audience"),
    ]:
        assert answer(status, **body) != "OK"
        answer(400, error="invalid_grant")
        assert "wrong nonce" in answer(200, id_token=token("first"))
        site.reports(cause, "sign_in_failing")
        assert answer(200, id_token=token("first", sign_in.claims)) == "OK"
        until(site.conditions, "".__eq__)
    until(site.log, lambda log: "algorithm HS256" in log)


def test_unusable_settings_are_refused(tmp_path: Path) -> None:
    for settings, cause in [
        ('keys = "keys.json"\nca = "ca.pem"', "remove `keys` or `ca`"),
        ("refresh_seconds = 0", "refresh_seconds must be from 1"),
        ('discovery_url = "http://a.example"', "discovery_url must be an https URL"),
        ('token_file = "missing"', "token_file"),
    ]:
        (tmp_path / "a.toml").write_text(
            f'data = "d"\n[[oidc]]\nissuer = "https://a.example"\naudiences = ["a"]\n{settings}'
        )
        command = [os.environ["STRONGROOM"], "config", "check", "--config", str(tmp_path / "a.toml")]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode != 0 and cause in done.stderr, done.stderr
