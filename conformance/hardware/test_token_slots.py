"""Slots that a PKCS#11 token holds, with SoftHSM and with the library of a second server."""

import os
import pathlib
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from hsm import Hsm
from slot_tokens import KNOWN_KEY, LABEL, PIN, SoftToken, TokenService
from slots import Server


@pytest.fixture
def token(server: Server, soft_token: SoftToken) -> SoftToken:
    """The only source in `[seal]`."""
    server.configure(token=soft_token)
    return soft_token


def test_a_generated_key_stays_in_the_token_and_unseals(server: Server, token: SoftToken) -> None:
    token.start(PIN)
    server.add("token", "--pkcs11", f"pkcs11:token={LABEL};object=generated")
    assert ("AES-GCM" if token.has_aes else "RSA-OAEP with SHA-256") in server.slots()["token"]["details"]
    keys = token.tool(f"--list-objects --type {'secrkey' if token.has_aes else 'privkey'}")
    [listed] = [text for text in keys.split("Key Object") if "generated" in text]
    assert "always sensitive, never extractable, local" in listed
    assert server.restart() == "token"


@pytest.mark.long
def test_an_existing_rsa_key_is_used_with_oaep(server: Server, token: SoftToken) -> None:
    token.tool("--keypairgen --key-type rsa:2048 --usage-decrypt --usage-sign --label rsa")
    token.start(PIN)
    server.add("token", "--pkcs11", f"pkcs11:token={LABEL};object=rsa")
    assert "RSA-OAEP" in server.slots()["token"]["details"]
    server.test("token")


@pytest.mark.long
def test_the_library_of_a_second_server_is_a_token(server: Server, folder: pathlib.Path) -> None:
    second = Hsm(folder)
    second.start()
    try:
        with TokenService(folder / "service", second.module, "development", second.environment()) as token:
            token.start("1234")
            server.configure(token=token)
            server.add("token", "--pkcs11", "pkcs11:token=development;object=seal")
            # The key and the login outlast a restart of that server.
            second.stop()
            second.start()
            assert server.restart() == "token"
    finally:
        second.stop()


def test_the_service_sees_neither_the_secret_nor_the_pin(server: Server, token: SoftToken) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can read the memory of the server")
    token.start(PIN)
    server.add("token", "--pkcs11", KNOWN_KEY)
    server.test("token")
    memory, seal = server.memory(), server.seal_file()
    secret = token.secret_in(seal.slots["token"].parameters)
    assert seal.open(seal.key_of("token", [secret]))
    assert bytes(token.socket) in memory
    assert not any(form in memory for form in (secret, secret.hex().encode(), PIN.encode()))


@pytest.mark.long
def test_a_missing_token_is_named_and_tried_again(server: Server, token: SoftToken) -> None:
    token.start(PIN)
    server.add("token", "--pkcs11", KNOWN_KEY)
    token.stop()
    assert "cannot connect to strongroom-token" in server.test("token", status=1)
    [stored] = token.storage.iterdir()
    unplugged = stored.rename(token.folder / "unplugged")
    token.start(PIN)
    server.restart_sealed("slot token: the token is not present")
    unplugged.rename(stored)
    server.node.wait_until_ready()
    assert server.unsealed_by() == "token"


def test_shares_open_a_backup_whose_token_has_lost_the_key(server: Server, token: SoftToken) -> None:
    token.start(PIN)
    server.add("token", "--pkcs11", KNOWN_KEY)
    server.node.command("backup", str(token.folder / "backup"))
    token.tool(f"--delete-object --type {'secrkey' if token.has_aes else 'privkey'} --label known")
    token.start(PIN)
    accept = server.restore(token.folder / "backup")
    server.restart_sealed("slot token: the token has no such key")
    server.unseal("initial", status=1)
    server.node.command(*accept)
    server.check_data()


@pytest.mark.long
def test_a_wrong_pin_file_costs_one_failed_login(server: Server, token: SoftToken) -> None:
    rejected = "the token rejected the PIN of strongroom-token, which will not try it again"
    token.start(PIN)
    server.add("token", "--pkcs11", KNOWN_KEY)
    token.start("a wrong PIN")
    assert rejected in server.test("token", status=1)
    token.start("a wrong PIN")
    assert rejected in server.test("token", status=1)
    server.restart_sealed(rejected)
    token.write_pin(PIN)
    server.node.wait_until_ready()
    assert (server.unsealed_by(), token.failed_logins()) == ("token", 1)


@pytest.mark.long
def test_a_pin_slot_needs_a_person_and_a_wrong_pin_counts_once(server: Server, token: SoftToken) -> None:
    token.start(PIN)
    assert "has its own PIN" in server.add("token", "--pkcs11", KNOWN_KEY, "--ask-pin", secret=PIN, status=1)
    token.start(None)
    server.add("token", "--pkcs11", KNOWN_KEY, "--ask-pin", secret=PIN)
    server.restart_sealed("run `strongroom unseal")
    server.keep("token", "a wrong PIN")
    assert "the token rejected the PIN" in server.unseal_with_device("token", status=1)
    server.keep("token", PIN)
    server.unseal_with_device("token")
    assert (server.unsealed_by(), token.failed_logins()) == ("token", 1)


@pytest.mark.parametrize("fault", ["hangs", "crashes"])
@pytest.mark.long
def test_a_module_that_hangs_or_crashes_fails_only_that_attempt(server: Server, token: SoftToken, fault: str) -> None:
    token.start(None)
    server.add("token", "--pkcs11", KNOWN_KEY, "--ask-pin", secret=PIN)
    # C_Initialize blocks while it reads this file.
    saved = token.configuration.rename(token.folder / "saved")
    os.mkfifo(token.configuration)
    token.start(None, "--timeout", "1" if fault == "hangs" else "600")
    assert token.process
    with ThreadPoolExecutor(1) as pool:
        attempt = pool.submit(server.test, "token", status=1)
        if fault == "crashes":
            with token.configuration.open("w"):
                token.process.send_signal(signal.SIGABRT)
                token.process.wait()
        assert "exited during the request, as it does if the token's module hangs or crashes" in attempt.result()
    server.check_data()
    saved.rename(token.configuration)
    token.start(None)
    server.test("token")


@pytest.mark.long
def test_unsuitable_uris_and_keys_name_their_cause_and_add_no_slot(server: Server, token: SoftToken) -> None:
    for key in ("twin --id 01", "twin --id 02", "loose --extractable"):
        token.tool(f"--keygen --key-type AES:32 --sensitive --label {key}")
    token.start(PIN)
    for uri, cause in [
        (f"pkcs11:token={LABEL};object=twin", "several keys in the token match"),
        (f"pkcs11:token={LABEL};object=loose", "the key can be extracted from the token"),
        ("pkcs11:token=other;object=known", "does not match the token that strongroom-token serves"),
        (f"pkcs11:token={LABEL}", "names no key"),
        ("pkcs11:slot-id=0;object=known", "slot numbers change"),
        (f"{KNOWN_KEY}?pin-value=81726354", "must not contain a PIN"),
        ("known", "must begin with `pkcs11:`"),
    ]:
        printed = server.add("token", "--pkcs11", uri, status=1)
        assert cause in printed and "81726354" not in printed
    assert list(server.slots()) == ["initial"]
    server.add("token", "--pkcs11", f"pkcs11:token={LABEL};object=twin;id=%02")
