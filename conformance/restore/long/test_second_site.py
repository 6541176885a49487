"""A main site of three nodes is lost under load, behind the guide's HAProxy, and the second site goes on.

All servers share one network namespace. Relays add the distance, and make the lost site silent.
"""

import contextlib
import dataclasses
import itertools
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
from pages import block, free_ports
from relay import Relay
from second_site import GUIDE, SETTINGS, error_of, own_clock, restore_serving, serving
from slow_relay import SlowRelay
from standbys import promote

DISTANCE_SECONDS = 0.04
RECOVERY_SECONDS_MAX = 10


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


def start_haproxy(site: Site, main: list[Node], standby: Node) -> tuple[str, list[Relay]]:
    """Returns the shared endpoint, and the links to the main site."""
    [port] = free_ports(1)
    configuration = block(GUIDE, "listen strongroom", "haproxy").replace(":4599\n", f"127.0.0.1:{port}\n")
    links: list[Relay] = []
    for number, node in enumerate(main, 1):
        api, metrics = (site.enter_context(SlowRelay(one, DISTANCE_SECONDS)) for one in (node.port, node.metrics_port))
        written = f"10.0.0.{number}:4599 check port 4600"
        configuration = configuration.replace(written, f"127.0.0.1:{api.port} check port {metrics.port}")
        links += [api, metrics]
    local = f"127.0.0.1:{standby.port} check port {standby.metrics_port}"
    configuration = configuration.replace("10.1.0.1:4599 check port 4600", local)
    assert ":4599" not in configuration
    return site.start_haproxy(configuration, port), links


def test_the_loss_of_the_main_site_fails_no_call_at_the_second(site: Site, store_port: int) -> None:
    site.use_bucket(site.enter_context(SlowRelay(store_port, DISTANCE_SECONDS)).port)
    site.etcd.start()
    main = [site.begin(site.node("a"))]
    for name in "bc":
        site.admit(node := site.node(name))
        main.append(node)
    ciphertexts = [encrypt(main[0], new_key(main[0]))]
    main[0].connect("secretsmanager").create_secret(Name="db", SecretString="s")
    standby = serving(site)
    endpoint, links = start_haproxy(site, main, standby)
    shared = client(endpoint, "kms", site.root)

    with (
        load(site, standby.endpoint, ciphertexts[0], NO_RETRIES) as direct,
        load(site, endpoint, ciphertexts[0], Config()) as balanced,
    ):
        for _ in range(10):
            key = shared.create_key()["KeyMetadata"]["Arn"]
            ciphertexts.append(shared.encrypt(KeyId=key, Plaintext=b"kept")["CiphertextBlob"])
            assert_decrypts(standby, ciphertexts[-1])
        for link in links:
            link.cut()
        for node in main:
            node.kill()
        site.etcd.kill()
        balanced.wait_for_more(standby)
        shared = client(endpoint, "kms", site.root)
        assert SETTINGS["main_site"] in error_of(shared.create_key)
        assert_decrypts(standby, *ciphertexts)

        promote(standby)
        standby.command("audit", "accept-gaps")
        key = shared.create_key()["KeyMetadata"]["Arn"]
        ciphertexts.append(encrypt(standby, key))
        direct.wait_for_more(standby)
    assert not direct.errors
    print(f"{len(direct.successes)} calls; shared name: {balanced.longest_pause():.1f} s, {balanced.errors}")
    assert balanced.longest_pause() < RECOVERY_SECONDS_MAX

    home = serving(site, "home")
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
