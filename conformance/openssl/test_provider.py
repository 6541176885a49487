"""OpenSSL and nginx with pkcs11-provider. Only the passage of time is simulated, on the server's clock."""

import pathlib
import signal
import ssl

import pytest
from cluster import until
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_public_key
from provider_guide import ENGINE_PAGE, PAGE, Guide

HOUR = 3600
WEEK = 7 * 24 * HOUR
P256 = "ec --curve secp256r1"
KINDS = [
    P256,
    pytest.param("ec --curve secp521r1", marks=pytest.mark.long),
    pytest.param("ec --curve ed25519", marks=pytest.mark.long),
    pytest.param("rsa --modulus-size-bits 2048 --public-exponent 65537", marks=pytest.mark.long),
]


@pytest.mark.parametrize("kind", KINDS)
def test_a_reference_leads_to_its_own_public_key(guide: Guide, kind: str) -> None:
    labels = ["one", "two; 100% ü"]
    for label in labels:
        names = f"--public-label 'public {label}' --private-label '{label}'"
        guide.hsm.answer(f"key generate-asymmetric-pair {kind} {names} --private-attributes sign=true")
    for label in labels:
        guide.hsm.answer(f"key generate-file --encoding reference-pem --path key --filter 'attr.label={label}'")
        guide.hsm.answer(f"key generate-file --encoding pem --path public --filter 'attr.label=public {label}'")
        public = load_pem_public_key((guide.folder / "public").read_bytes())
        request = x509.load_pem_x509_csr(guide.run("openssl req -new -key key -subj /CN=a").encode())
        assert request.is_signature_valid
        assert request.public_key() == public
        assert load_pem_public_key(guide.run("openssl pkey -in key -pubout").encode()) == public


@pytest.mark.parametrize("kind", KINDS)
def test_nginx_serves_and_reloads(guide: Guide, kind: str) -> None:
    guide.run(guide.create.replace(P256, kind))
    with guide.nginx() as nginx:
        workers = guide.serving_workers()
        assert guide.fetch(ssl.TLSVersion.TLSv1_2) in workers
        nginx.send_signal(signal.SIGHUP)
        until(lambda: any(pathlib.Path(f"/proc/{worker}").exists() for worker in workers), lambda alive: not alive)
        assert guide.serving_workers().isdisjoint(workers)


# The provider can log in again by itself. The engine depends on the library's ticket.
@pytest.mark.parametrize("page", [PAGE, ENGINE_PAGE], ids=["provider", "engine"])
@pytest.mark.long
def test_nginx_survives_restarts_and_an_idle_week(guide: Guide, page: str) -> None:
    guide.run(guide.create)
    with guide.nginx(page=page):
        workers = guide.serving_workers()
        for seconds in [0, 13 * HOUR, 13 * HOUR + WEEK]:
            guide.hsm.stop()
            guide.clock.set_ahead(seconds)
            guide.hsm.start()
            assert guide.serving_workers() == workers
        guide.clock.set_ahead(3 * WEEK)
        guide.hsm.process.kill()
        guide.hsm.process.wait()
        guide.hsm.start()
        assert guide.serving_workers() == workers


@pytest.mark.long
def test_nginx_recovers_from_handshakes_during_an_outage(guide: Guide) -> None:
    guide.run(guide.create)
    with guide.nginx(workers=1):
        workers = set()
        # In the first round, the worker has not used the HSM yet.
        for weeks in [1, 2]:
            guide.hsm.stop()
            for _ in range(2):
                with pytest.raises(ssl.SSLError):
                    guide.fetch()
            guide.clock.set_ahead(weeks * WEEK)
            guide.hsm.start()
            workers.add(guide.fetch())
        assert len(workers) == 1


@pytest.mark.long
def test_nginx_with_a_former_password_locks_nobody_out(guide: Guide) -> None:
    alice = "--username alice --role crypto-user"
    guide.hsm.admin(f"user create {alice} --password first")
    guide.run(f"echo alice:first > hsm.pin\n{guide.create}")
    with guide.nginx(workers=8):
        guide.serving_workers(2)
        guide.hsm.admin(f"user change-password {alice} --password second")
        guide.hsm.stop()
        guide.clock.set_ahead(WEEK)
        guide.hsm.start()
        for _ in range(50):
            with pytest.raises(ssl.SSLError):
                guide.fetch()
    for _ in range(6):
        with guide.nginx() as restarted:
            assert restarted.wait() == 1
    guide.run("echo alice:second > hsm.pin")
    with guide.nginx():
        guide.serving_workers()
