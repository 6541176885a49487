"""What holds for the keys of both kinds of store."""

import os
import re

import pytest
from clients import refused
from cluster import until
from enclave import Enclave
from key_store_server import KeyStoreServer
from key_stores import Json, Read, Store, check_revocation, kms_reads, object_calls, secret_read

CONTEXT = {"purpose": "test"}
INVALID_STATE = "CustomKeyStoreInvalidStateException"


@pytest.fixture(scope="module")
def stores(server: KeyStoreServer) -> dict[str, Store]:
    return {"cluster": server.cluster_store()[1], "proxy": server.external_store()}


@pytest.fixture(params=["cluster", "proxy"])
def store(stores: dict[str, Store], request: pytest.FixtureRequest) -> Store:
    return stores[request.param]


def all_calls(server: KeyStoreServer, key: str) -> list[Read]:
    s3, secrets = server.connect("s3"), server.connect("secretsmanager")
    return [*kms_reads(server.kms, key), *object_calls(s3, key), secret_read(secrets, key)]


def test_metadata_names_the_store(store: Store) -> None:
    request = store.key_request(Tags=[{"TagKey": "a", "TagValue": "b"}])
    created = store.kms.create_key(**request)["KeyMetadata"]
    assert store.kms.describe_key(KeyId=created["Arn"])["KeyMetadata"] == created
    assert (created["Origin"], created["KeyState"]) == (request["Origin"], "Enabled")
    assert created["CustomKeyStoreId"] == store.id
    assert created.get("CloudHsmClusterId") == store.describe().get("CloudHsmClusterId")
    assert created.get("XksKeyConfiguration", {}).get("Id") == request.get("XksKeyId")
    assert "CurrentKeyMaterialId" not in created


@pytest.mark.parametrize("size", [1, 4096])
def test_round_trip_with_the_longest_context(store: Store, size: int) -> None:
    kms, key, data = store.kms, store.create_key(), os.urandom(size)
    context = {f"{number:04}": "long" for number in range(1024)}
    blob = kms.encrypt(KeyId=key, Plaintext=data, EncryptionContext=context)["CiphertextBlob"]
    decrypted = kms.decrypt(CiphertextBlob=blob, EncryptionContext=context)
    assert (decrypted["Plaintext"], decrypted["KeyId"]) == (data, key)
    assert len(blob) == size + (214 if store.is_external else 70)


def test_data_keys(store: Store) -> None:
    kms, key = store.kms, store.create_key()
    made = kms.generate_data_key(KeyId=key, NumberOfBytes=1024, EncryptionContext=CONTEXT)
    decrypted = kms.decrypt(CiphertextBlob=made["CiphertextBlob"], EncryptionContext=CONTEXT)
    assert (decrypted["Plaintext"], decrypted["KeyMaterialId"]) == (made["Plaintext"], made["KeyMaterialId"])
    hidden = kms.generate_data_key_without_plaintext(KeyId=key, KeySpec="AES_128")
    assert len(kms.decrypt(CiphertextBlob=hidden["CiphertextBlob"])["Plaintext"]) == 16
    refused(kms.generate_data_key, "DryRunOperationException", KeyId=key, KeySpec="AES_256", DryRun=True)


def test_an_enclave_gets_the_plaintext_instead_of_the_caller(store: Store) -> None:
    kms, key, enclave = store.kms, store.create_key(), Enclave()
    recipient = enclave.recipient()
    made = kms.generate_data_key(KeyId=key, KeySpec="AES_256", Recipient=recipient)
    decrypted = kms.decrypt(CiphertextBlob=made["CiphertextBlob"], Recipient=recipient)
    expected = kms.decrypt(CiphertextBlob=made["CiphertextBlob"])["Plaintext"]
    for response in (made, decrypted):
        assert not response.get("Plaintext")
        assert enclave.open(response["CiphertextForRecipient"]) == expected


def test_re_encryption_between_all_kinds_of_key(server: KeyStoreServer, stores: dict[str, Store]) -> None:
    kms = server.kms
    keys = [kms.create_key()["KeyMetadata"]["Arn"], *(store.create_key() for store in stores.values())]
    for source in keys:
        blob = kms.encrypt(KeyId=source, Plaintext=b"data", EncryptionContext=CONTEXT)["CiphertextBlob"]
        for destination in keys:
            moved = kms.re_encrypt(CiphertextBlob=blob, SourceEncryptionContext=CONTEXT, DestinationKeyId=destination)
            decrypted = kms.decrypt(CiphertextBlob=moved["CiphertextBlob"])
            assert (moved["SourceKeyId"], decrypted["KeyId"], decrypted["Plaintext"]) == (source, destination, b"data")
    audited = [event for event in server.events() if event["eventName"] == "ReEncrypt"][-1]["additionalEventData"]
    assert audited["sourceCustomKeyStoreId"] == audited["destinationCustomKeyStoreId"] == stores["proxy"].id


def test_re_encryption_checks_the_size_for_an_rsa_key(store: Store) -> None:
    kms = store.kms
    rsa = kms.create_key(KeySpec="RSA_2048", KeyUsage="ENCRYPT_DECRYPT")["KeyMetadata"]["Arn"]
    blob = kms.encrypt(KeyId=store.create_key(), Plaintext=bytes(191))["CiphertextBlob"]
    destination = {"DestinationKeyId": rsa, "DestinationEncryptionAlgorithm": "RSAES_OAEP_SHA_256"}
    refused(kms.re_encrypt, "ValidationException", CiphertextBlob=blob, **destination)


def test_no_changed_ciphertext_decrypts(store: Store) -> None:
    kms, key = store.kms, store.create_key()
    blob = kms.encrypt(KeyId=key, Plaintext=b"data", EncryptionContext=CONTEXT)["CiphertextBlob"]
    flipped = [blob[:at] + bytes([blob[at] ^ 1]) + blob[at + 1 :] for at in range(len(blob))]
    errors = re.compile("InvalidCiphertext|IncorrectKey|AccessDenied|ciphertext or encryption context is corrupted")
    for changed in [*flipped, *(blob[:length] for length in range(1, len(blob), 7)), blob + b"x"]:
        with pytest.raises(kms.exceptions.ClientError, match=errors):
            kms.decrypt(CiphertextBlob=changed, EncryptionContext=CONTEXT, KeyId=key)
    code = "KMSInvalidStateException" if store.is_external else "InvalidCiphertextException"
    refused(kms.decrypt, code, CiphertextBlob=blob)
    refused(kms.decrypt, "IncorrectKeyException", CiphertextBlob=blob, KeyId=store.create_key())


def test_unsupported_operations(store: Store) -> None:
    kms, key = store.kms, store.create_key()
    wrapping = {"WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"}
    for call, arguments in [
        (kms.enable_key_rotation, {}),
        (kms.disable_key_rotation, {}),
        (kms.rotate_key_on_demand, {}),
        (kms.get_parameters_for_import, wrapping),
        (kms.delete_imported_key_material, {}),
        (kms.replicate_key, {"ReplicaRegion": "eu-west-1"}),
        (kms.get_public_key, {}),
        (kms.generate_data_key_pair, {"KeyPairSpec": "ECC_NIST_P256"}),
        (kms.generate_data_key_pair_without_plaintext, {"KeyPairSpec": "ECC_NIST_P256"}),
    ]:
        refused(call, "UnsupportedOperationException", KeyId=key, **arguments)
    assert kms.get_key_rotation_status(KeyId=key)["KeyRotationEnabled"] is False


def test_create_key_refuses_what_the_store_cannot_hold(store: Store) -> None:
    other: Json = {"Origin": "EXTERNAL_KEY_STORE", "XksKeyId": "a"}
    other = {"Origin": "AWS_CLOUDHSM", "XksKeyId": None} if store.is_external else other
    cases: list[tuple[str, Json]] = [
        ("ValidationException", {"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"}),
        ("ValidationException", {"CustomKeyStoreId": None}),
        ("ValidationException", {"Origin": "AWS_KMS"}),
        ("ValidationException", other),
        ("ValidationException", {"XksKeyId": None if store.is_external else "a"}),
        ("ValidationException", {"Tags": [{"TagKey": "_custom_key_material_", "TagValue": "A" * 43 + "="}]}),
        ("UnsupportedOperationException", {"MultiRegion": True}),
        ("CustomKeyStoreNotFoundException", {"CustomKeyStoreId": "cks-1234567890abcdef0"}),
    ]
    for code, changes in cases:
        request = {member: value for member, value in store.key_request(**changes).items() if value is not None}
        refused(store.kms.create_key, code, **request)


def test_other_accounts_and_regions_do_not_see_the_store(server: KeyStoreServer, store: Store) -> None:
    for kms in (server.connect("kms", "111122223333"), server.connect("kms", region="eu-west-1")):
        assert kms.describe_custom_key_stores()["CustomKeyStores"] == []
        refused(kms.create_key, "CustomKeyStoreNotFoundException", **store.key_request())
        for verb in ("connect", "disconnect", "update", "delete"):
            call = getattr(kms, f"{verb}_custom_key_store")
            refused(call, "CustomKeyStoreNotFoundException", CustomKeyStoreId=store.id)


def test_key_states_while_disconnected(store: Store) -> None:
    kms, key, doomed = store.kms, store.create_key(), store.create_key()

    def state(arn: str) -> tuple[str, bool]:
        metadata = kms.describe_key(KeyId=arn)["KeyMetadata"]
        return metadata["KeyState"], metadata["Enabled"]

    store.disconnect()
    refused(kms.create_key, INVALID_STATE, **store.key_request())
    refused(kms.delete_custom_key_store, "CustomKeyStoreHasCMKsException", CustomKeyStoreId=store.id)
    kms.create_grant(KeyId=key, GranteePrincipal="arn:aws:iam::111122223333:root", Operations=["Decrypt"])
    kms.disable_key(KeyId=key)
    kms.schedule_key_deletion(KeyId=doomed)
    assert (state(key), state(doomed)) == (("Unavailable", False), ("PendingDeletion", False))
    refused(kms.encrypt, "KMSInvalidStateException", KeyId=key, Plaintext=b"data")
    store.connect()
    refused(kms.encrypt, "DisabledException", KeyId=key, Plaintext=b"data")
    kms.cancel_key_deletion(KeyId=doomed)
    for arn in (key, doomed):
        kms.enable_key(KeyId=arn)
        assert state(arn) == ("Enabled", True)
        kms.encrypt(KeyId=arn, Plaintext=b"data")


def test_disconnecting_ends_all_access(server: KeyStoreServer, store: Store) -> None:
    def disconnect() -> None:
        store.kms.disconnect_custom_key_store(CustomKeyStoreId=store.id)

    check_revocation(all_calls(server, store.create_key()), disconnect, store.connect)


def test_keys_survive_a_restart_and_a_rotation_of_the_domain(server: KeyStoreServer, stores: dict[str, Store]) -> None:
    calls = [call for store in stores.values() for call in all_calls(server, store.create_key())]
    server.run(server.program, "domain", "rotate", "--data", str(server.data))
    server.stop()
    server.start()
    until(
        lambda: server.client.describe_clusters()["Clusters"][0]["Hsms"],
        lambda hsms: all(hsm["State"] == "ACTIVE" for hsm in hsms),
    )
    assert [store.state() for store in stores.values()] == ["CONNECTED"] * 2
    for call in calls:
        call()


@pytest.mark.long
def test_a_reset_of_the_development_server_removes_the_stores(server: KeyStoreServer, stores: dict[str, Store]) -> None:
    server.control("POST", "reset", {})
    for store in stores.values():
        refused(store.describe, "CustomKeyStoreNotFoundException")
    for store in (server.cluster_store()[1], server.external_store()):
        kms_reads(store.kms, store.create_key())[0]()
