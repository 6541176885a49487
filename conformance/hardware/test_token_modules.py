"""Modules that are overloaded or particular, imitated by a wrapper around SoftHSM, and `strongroom-token check`."""

import pytest
from clients import refused
from cluster import until
from key_stores import Store, kms_reads
from slot_tokens import PIN
from slots import Server
from tokens import FaultyToken, saying, signing, signing_key

GENERAL_ERROR, FUNCTION_FAILED, DEVICE_ERROR, DEVICE_MEMORY, AEAD_DECRYPT_FAILED = 0x05, 0x06, 0x30, 0x31, 0x42
KEY_FUNCTION_NOT_PERMITTED, SESSION_COUNT, TOKEN_RESOURCE_EXCEEDED, VENDOR_DEFINED = 0x68, 0xB1, 0x201, 0x80000123
UNAVAILABLE = "KeyUnavailableException"


def test_a_busy_token_is_not_taken_to_reject_the_pin(faulty: FaultyToken) -> None:
    faulty.check("--offers-only")
    # SoftHSM now reports a failed login, which was not one with the right PIN.
    faulty.start("wrong")
    assert "rejected the PIN" in faulty.check("--offers-only", status=1)
    for code in (SESSION_COUNT, DEVICE_MEMORY, TOKEN_RESOURCE_EXCEEDED, DEVICE_ERROR):
        faulty.script("C_Login", [code] * 10)
        faulty.start(PIN)
        for _ in range(3):
            assert "reported an error (C_Login returned CKR_" in faulty.check("--offers-only", status=1)
        faulty.script("C_Login", [])
        faulty.check("--offers-only")
    [logged] = [line for line in faulty.log().splitlines() if "CKR_SESSION_COUNT" in line]
    assert "transient=true" in logged


def test_vague_answers_pause_logins_for_growing_times_across_restarts(faulty: FaultyToken) -> None:
    faulty.check("--offers-only")
    faulty.script("C_Login", [FUNCTION_FAILED, VENDOR_DEFINED, GENERAL_ERROR, FUNCTION_FAILED])
    for logins, minutes in enumerate((1, 60, 1440, 1440), start=faulty.logins() + 1):
        for elapsed in (0.1, 0.9):
            faulty.start(PIN)
            assert f"pause for {minutes} min" in faulty.check("--offers-only", status=1)
            assert faulty.logins() == logins
            faulty.age_login_record(minutes * elapsed)
    faulty.check("--offers-only")
    assert "rejected" not in faulty.log()


@pytest.mark.long
def test_kms_names_the_pause_and_an_operator_ends_it(faulty: FaultyToken, faulty_store: Store) -> None:
    request = {"KeyId": faulty_store.create_key(), "Plaintext": b"data"}
    faulty.script("C_Login", [FUNCTION_FAILED] * 2)
    faulty.start(PIN)
    assert "pause for 1 min" in faulty.check("--offers-only", status=1)
    assert "pause for 60 min" in faulty.command("resume", status=1)
    remedy = "pause for 60 min; to end the pause, check the PIN and run `strongroom-token resume`"
    refused(faulty_store.kms.encrypt, UNAVAILABLE, saying(remedy), **request)
    assert "Ended the pause" in faulty.command("resume")
    faulty_store.kms.encrypt(**request)

    faulty.start("wrong")
    faulty.check("--offers-only", status=1)
    logins = faulty.logins()
    assert "rejected the PIN" in faulty.command("resume", status=1)
    assert faulty.logins() == logins


@pytest.mark.long
def test_the_operator_can_limit_the_pause(faulty: FaultyToken) -> None:
    faulty.check("--offers-only")
    faulty.script("C_Login", [FUNCTION_FAILED] * 3)
    for _ in range(3):
        faulty.start(PIN, "--login-pause-max", "1")
        assert "pause for 1 min" in faulty.check("--offers-only", status=1)
        faulty.age_login_record(1)
    faulty.check("--offers-only")


@pytest.mark.long
def test_an_earlier_typo_and_a_clock_step_only_delay_the_right_pin(faulty: FaultyToken) -> None:
    faulty.check("--offers-only")
    faulty.start("wrong")
    assert "rejected the PIN" in faulty.check("--offers-only", status=1)
    faulty.script("C_Login", [DEVICE_ERROR])
    faulty.start(PIN)
    until(faulty.log, saying("CKR_DEVICE_ERROR").search)
    for minutes in (-1_000_000, 1):
        assert "pause for 1 min" in faulty.check("--offers-only", status=1)
        faulty.age_login_record(minutes)
    faulty.check("--offers-only")


@pytest.mark.long
def test_a_wrong_context_costs_four_decryptions_and_no_login(faulty: FaultyToken, faulty_store: Store) -> None:
    blob = faulty_store.kms.encrypt(KeyId=faulty_store.create_key(), Plaintext=b"data")["CiphertextBlob"]
    request = {"CiphertextBlob": blob, "EncryptionContext": {"wrong": "context"}}
    logins = faulty.logins()
    for codes, error in [
        ([0, 0, 0, 0] + [SESSION_COUNT] * 9, "InvalidCiphertextException"),
        ([0, SESSION_COUNT] * 9, UNAVAILABLE),
        ([0, 0, FUNCTION_FAILED] * 9, UNAVAILABLE),
    ]:
        faulty.script("C_Decrypt", codes)
        refused(lambda: faulty_store.kms.decrypt(**request), error)
    assert faulty.logins() == logins


@pytest.mark.long
def test_a_wrong_context_does_not_make_a_slow_token_look_hung(faulty: FaultyToken, faulty_store: Store) -> None:
    kms = faulty_store.kms
    blob = kms.encrypt(KeyId=faulty_store.create_key(), Plaintext=b"data")["CiphertextBlob"]
    faulty.start(PIN, "--timeout", "2")
    with faulty.fault("slow-decrypt"):
        with pytest.raises((kms.exceptions.InvalidCiphertextException, kms.exceptions.KeyUnavailableException)):
            kms.decrypt(CiphertextBlob=blob, EncryptionContext={"wrong": "context"})
        faulty.program.terminate()
        assert faulty.program.wait() == 0


def test_a_failed_generation_spares_another_key_with_its_id(faulty: FaultyToken, server: Server) -> None:
    faulty.check("--offers-only")
    faulty.generate_pair("theirs")
    server.configure(token=faulty)
    faulty.script("C_GenerateKeyPair", [FUNCTION_FAILED])
    assert "CKR_FUNCTION_FAILED" in server.add("new", "--pkcs11", "pkcs11:object=new;id=theirs;type=private", status=1)
    assert len(faulty.objects("theirs")) == 2


@pytest.mark.long
def test_stopping_lets_a_running_call_finish(faulty: FaultyToken) -> None:
    faulty.check("--offers-only")
    with faulty.fault("slow-login"):
        faulty.start(PIN)
        until(faulty.logins, lambda count: count == 2)
        faulty.program.terminate()
        assert "it is stopping" in faulty.check("--offers-only", status=1)
    assert faulty.program.wait() == 0 and faulty.log().count("logged in") == 2


@pytest.mark.long
def test_an_overloaded_token_is_told_from_an_invalid_ciphertext(faulty: FaultyToken, faulty_store: Store) -> None:
    decrypt, _ = kms_reads(faulty_store.kms, faulty_store.create_key())
    # SoftHSM has the same code for a damaged ciphertext.
    faulty.script("C_Decrypt", [GENERAL_ERROR] * 2)
    decrypt()
    for code in (FUNCTION_FAILED, GENERAL_ERROR, VENDOR_DEFINED, 0x7777, SESSION_COUNT, DEVICE_MEMORY):
        for pattern in ([code], [code, 0], [code, code, 0]):
            faulty.script("C_Decrypt", pattern * 100)
            try:
                decrypt()
            except faulty_store.kms.exceptions.KeyUnavailableException:
                continue
            assert 0 in pattern
    faulty.script("C_Decrypt", [FUNCTION_FAILED])
    decrypt()
    faulty.script("C_Decrypt", [AEAD_DECRYPT_FAILED])
    refused(decrypt, "InvalidCiphertextException")
    faulty.script("C_Decrypt", [KEY_FUNCTION_NOT_PERMITTED])
    refused(decrypt, "KMSInvalidStateException", saying("refused the operation"))
    for name, transient in [("0x80000123", "true"), ("CKR_KEY_FUNCTION_NOT_PERMITTED", "false")]:
        assert saying(f"C_Decrypt returned {name}").findall(faulty.log())[0].endswith(f"transient={transient}")

    # A PIN that has worked may have been changed since, so it also waits.
    logins = faulty.logins()
    faulty.script("C_Decrypt", [DEVICE_ERROR])
    faulty.script("C_Login", [FUNCTION_FAILED] * 100)
    refused(decrypt, UNAVAILABLE)
    for _ in range(3):
        faulty.check("--offers-only", status=1)
    assert faulty.logins() == logins + 1
    faulty.login_record().unlink()
    faulty.script("C_Login", [])
    faulty.check("--offers-only")
    decrypt()


def test_a_passing_failure_neither_shortens_ivs_nor_leaves_keys(faulty: FaultyToken, faulty_store: Store) -> None:
    request = {"KeyId": faulty_store.create_key(), "Plaintext": b"data"}
    usual = faulty_store.kms.encrypt(**request)["CiphertextBlob"]
    faulty.start(PIN)
    faulty.script("C_EncryptInit", [FUNCTION_FAILED])
    assert len(faulty_store.kms.encrypt(**request)["CiphertextBlob"]) == len(usual)

    faulty.script("C_GenerateKeyPair", [FUNCTION_FAILED, DEVICE_ERROR, DEVICE_ERROR])
    refused(lambda: signing_key(faulty_store), "CustomKeyStoreInvalidStateException")
    assert len(faulty.objects("arn:aws:kms")) == 1
    assert len(faulty.objects(signing_key(faulty_store))) == 2

    # A vague code may also be the refusal of a template.
    faulty.script("C_GenerateKeyPair", [FUNCTION_FAILED] * 2)
    assert len(faulty.objects(signing_key(faulty_store)[-36:])) == 2
    faulty.script("C_GenerateKeyPair", [FUNCTION_FAILED] * 4)
    refused(lambda: signing_key(faulty_store), "CustomKeyStoreInvalidStateException")


def test_templates_adapt_in_form_but_not_in_protection(faulty: FaultyToken, faulty_store: Store) -> None:
    with faulty.fault("short-labels"), faulty.fault("needs-type"):
        key = signing_key(faulty_store)
    assert not faulty.objects(key) and "never extractable" in "".join(faulty.objects(key[-36:]))
    # Unless told otherwise, SoftHSM lets a key decrypt and unwrap.
    with faulty.fault("no-derive"):
        refused(lambda: signing_key(faulty_store), "UnsupportedOperationException")
    assert "cannot generate a key without CKA_DECRYPT" in faulty.log() and not faulty.objects("arn:aws:kms")
    signing(faulty_store)()


def test_keys_are_exportable_under_wrap_only_on_request(
    faulty: FaultyToken, faulty_store: Store, server: Server
) -> None:
    faulty.tool("--keygen --key-type AES:32 --label readable --extractable")
    faulty.start(PIN, "--allow-wrapped-export")
    key = faulty_store.create_key()
    server.configure(token=faulty)
    server.add("token", "--pkcs11", "pkcs11:object=exportable")
    assert "can be extracted" in server.add("other", "--pkcs11", "pkcs11:object=readable", status=1)
    for label in (key, "exportable"):
        assert "sensitive, always sensitive, extractable" in faulty.objects(label)[0]
    faulty.start(PIN)
    server.test("token")
    kms_reads(faulty_store.kms, key)[0]()


@pytest.mark.long
def test_check_tells_missing_features_from_errors_and_leaves_no_key(faulty: FaultyToken) -> None:
    printed = faulty.check()
    assert printed.count("\nyes ") == 10 and printed.count("RSASSA_") == 18 and "SoftHSM" in printed
    faulty.script("C_SignInit", [SESSION_COUNT])
    with faulty.fault("no-gcm"):
        printed = faulty.check(status=1)
    for line in ("yes unseal slots RSA-OAEP", "no SYMMETRIC_DEFAULT", "error ECC_NIST_P256", "yes ECC_NIST_P384"):
        assert line in printed
    assert faulty.tool("--list-objects").count("Key Object") == 1
    faulty.stop()
    assert "cannot connect to strongroom-token" in faulty.check(status=1)
