"""A main site of three nodes is lost under load, behind the guide's HAProxy, and the second site goes on.

The two sites and the bucket are in three network namespaces, 40 ms apart. The clients are at the second site.
"""

import contextlib
import dataclasses
import itertools
import socket
import threading
import time
from collections.abc import Callable, Iterator

import pytest
import subscriptions
from alarms import Webhook
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from journal_site import Site, assert_decrypts, encrypt, new_key, wait
from nodes import NO_RETRIES, Node, client
from pages import block
from relay import Relay
from second_site import GUIDE, SETTINGS, error_of, own_clock, restore_serving
from standbys import follow_guide, promote
from wide_area import Place, WideArea

DISTANCE_SECONDS = 0.04
RECOVERY_SECONDS_MAX = 10
# As in the guide.
PORT, METRICS_PORT = 4599, 4600


@dataclasses.dataclass
class Outcomes:
    """When calls have succeeded, and the errors of the others."""

    successes: list[float] = dataclasses.field(default_factory=list)
    errors: list[str] = dataclasses.field(default_factory=list)

    def wait_for_more(self, node: Node) -> None:
        count = len(self.successes)
        wait(node, lambda: len(self.successes) > count + 50)

    def longest_pause(self) -> float:
        times = sorted(self.successes)
        return max(later - earlier for earlier, later in itertools.pairwise(times))


@contextlib.contextmanager
def load(site: Site, endpoint: str, ciphertext: bytes, config: Config) -> Iterator[Outcomes]:
    kms, secrets = (client(endpoint, service, site.root, config) for service in ("kms", "secretsmanager"))
    outcomes, is_over = Outcomes(), threading.Event()

    def repeat(call: Callable[[], bool]) -> None:
        while not is_over.wait(0.002):
            try:
                if call():
                    outcomes.successes.append(time.monotonic())
                else:
                    outcomes.errors.append("a wrong answer")
            except (BotoCoreError, ClientError) as error:
                outcomes.errors.append(str(error))

    calls = [
        lambda: kms.decrypt(CiphertextBlob=ciphertext)["Plaintext"] == b"kept",
        lambda: secrets.get_secret_value(SecretId="db")["SecretString"] == "s",
    ]
    threads = [threading.Thread(target=repeat, args=[call]) for call in calls]
    for thread in threads:
        thread.start()
    try:
        yield outcomes
    finally:
        is_over.set()
        for thread in threads:
            thread.join()


@pytest.fixture
def area(site: Site, store_port: int) -> Iterator[WideArea]:
    """The main site, the second one, in which the test runs, and the bucket."""
    with WideArea(3, DISTANCE_SECONDS) as area:
        _, second, storage = area.places
        with storage.entered():
            listener = socket.create_server((storage.address(), 0))
        # SeaweedFS listens on the loopback of the suite's namespace.
        entrance = site.enter_context(Relay(store_port, listener=listener))
        site.use_bucket(store_port)
        site.tables["backup.s3"]["endpoint"] = f"http://{storage.address()}:{entrance.port}"
        with second.entered():
            start = time.monotonic()
            socket.create_connection(listener.getsockname()).close()
            assert time.monotonic() - start >= DISTANCE_SECONDS
            yield area


def settle(node: Node, place: Place, host: int = 1) -> Node:
    """Has a server run in `place`, with the guide's addresses."""
    node.program, node.host = place.wrap(node.program, node.folder), place.address(host)
    node.port, node.metrics_port, node.endpoint = PORT, METRICS_PORT, f"http://{node.host}:{PORT}"
    node.settings[""]["listen"] = f"{node.host}:{PORT}"
    node.settings["metrics"]["listen"] = f"{node.host}:{METRICS_PORT}"
    node.settings["hsm"]["listen"] = f"{node.host}:{node.hsm_port}"
    if node.settings["cluster"]:
        node.settings["cluster"]["listen"] = f"{node.host}:{node.link_port}"
    node.configure()
    return node


def start_serving(node: Node, place: Place, **standby: object) -> Node:
    node.settings["standby"] = SETTINGS | standby
    follow_guide(settle(node, place), "restore --standby")
    node.start()
    return node


def start_main_site(site: Site, place: Place) -> list[Node]:
    with place.entered():
        site.etcd.start()
    main = [settle(site.node(name), place, host) for host, name in enumerate("abc", 1)]
    site.begin(main[0])
    for node in main[1:]:
        site.admit(node)
    return main


def test_the_loss_of_the_main_site_fails_no_call_at_the_second(site: Site, area: WideArea) -> None:
    first, second, storage = area.places
    main = start_main_site(site, first)
    ciphertexts = [encrypt(main[0], new_key(main[0]))]
    main[0].connect("secretsmanager").create_secret(Name="db", SecretString="s")
    standby = start_serving(site.single("second"), second)
    # The standby has this port of the machine's other address.
    configuration = block(GUIDE, "listen strongroom", "haproxy").replace("bind :", "bind 127.0.0.1:")
    endpoint = site.start_haproxy(configuration, PORT)
    shared = client(endpoint, "kms", site.root)

    with (
        load(site, standby.endpoint, ciphertexts[0], NO_RETRIES) as direct,
        load(site, endpoint, ciphertexts[0], Config()) as balanced,
        contextlib.ExitStack() as disaster,
    ):
        for _ in range(10):
            key = shared.create_key()["KeyMetadata"]["Arn"]
            ciphertexts.append(shared.encrypt(KeyId=key, Plaintext=b"kept")["CiphertextBlob"])
            assert_decrypts(standby, ciphertexts[-1])
        disaster.enter_context(area.cut(first, second, storage))
        for node in main:
            node.kill()
        site.etcd.kill()
        balanced.wait_for_more(standby)
        shared = client(endpoint, "kms", site.root)
        assert SETTINGS["main_site"] in error_of(shared.create_key)
        assert_decrypts(standby, *ciphertexts)

        promote(standby)
        key = shared.create_key()["KeyMetadata"]["Arn"]
        ciphertexts.append(encrypt(standby, key))
        direct.wait_for_more(standby)
    assert not direct.errors
    print(f"{len(direct.successes)} calls; shared name: {balanced.longest_pause():.1f} s, {balanced.errors}")
    assert balanced.longest_pause() < RECOVERY_SECONDS_MAX

    home = start_serving(site.single("home"), first)
    with load(site, home.endpoint, ciphertexts[0], NO_RETRIES) as returned:
        returned.wait_for_more(home)
        standby.stop()
        promote(home)
        returned.wait_for_more(home)
    assert not returned.errors
    assert_decrypts(home, *ciphertexts)
    assert "standby_" not in str(home.status()["conditions"])
    home.stop()
    for node in [*main, standby, home]:
        assert "intact" in node.command("audit", "verify")


def test_it_misses_a_revocation_only_until_its_limit_and_obeys_a_hold_of_all_nodes(site: Site, area: WideArea) -> None:
    first, second, storage = area.places
    main = start_main_site(site, first)
    revoked, kept = (encrypt(main[0], key := new_key(main[0])), encrypt(main[0], new_key(main[0])))
    clock = own_clock(standby := site.single("second"))
    start_serving(standby, second, max_age="4m")
    with area.cut(first, storage):
        main[0].connect("kms").disable_key(KeyId=key)
        standby.kill()
        standby.start()
        assert_decrypts(standby, revoked)
        clock.set_ahead(250)
        standby.reports("standby_stale", "older than max_age, 240 seconds")
        assert "may lack changes" in error_of(lambda: assert_decrypts(standby, revoked))
        clock.set_ahead(0)
    # With its true clock it is within its limit again, until the main site has written the revocation.
    wait(standby, lambda: "DisabledException" in error_of(lambda: assert_decrypts(standby, revoked)))
    assert_decrypts(standby, kept)

    for node in main:
        node.ends("journal_failing")
    held, follower = (node for node in main if not node.is_leader())
    assert "goes on decrypting, even if you seal each node" in held.command("seal")
    assert_decrypts(standby, kept)
    held.command("unseal", "--secret-file", "../secret")
    follower.command("seal", "--all")
    standby.reports("standby_stale", "sealed by an operator")
    assert "may lack changes" in error_of(lambda: assert_decrypts(standby, kept))


@pytest.mark.parametrize("site", ["bucket"], indirect=True)
def test_it_serves_after_a_restart_beside_a_silent_bucket_and_a_webhook_hears_its_age(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext = encrypt(main, new_key(main))
    webhook = site.enter_context(Webhook())
    threading.Thread(target=webhook.serve_forever, daemon=True).start()
    site.callback(webhook.shutdown)
    site.more_configuration = subscriptions.table(webhook, "operators", 'scope = "server"\nconditions = true')
    standby = restore_serving(site, "b", max_age="10m")
    clock = own_clock(standby)
    standby.start()
    main.kill()
    standby.kill()
    with site.outage():
        standby.start()
        assert_decrypts(standby, ciphertext)
        clock.set_ahead(660)
        subscriptions.wait_for(webhook, containing="older than max_age, 600 seconds")
        assert not standby.is_ready()
