"""The requests of programs that these tests cannot install. They are reconstructions, not recordings."""

import os
import ssl

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from kmip.core import enums
from kmip_gateway import Dev, Identity
from kmip_wire import Connection, Fields, attributes, connect, only, step, version

AES, KEY, SECRET = enums.CryptographicAlgorithm.AES, enums.ObjectType.SYMMETRIC_KEY, enums.ObjectType.SECRET_DATA
AES_256 = {"Cryptographic Algorithm": AES, "Cryptographic Length": 256, "Cryptographic Usage Mask": 12}


def create(more: dict[str, object]) -> dict[str, object]:
    return step("create", object_type=KEY, template_attribute={"attribute": attributes(AES_256 | more)})


def register_like_libkmip(client: Connection, value: bytes, more: dict[str, object]) -> object:
    block = {
        "key_format_type": enums.KeyFormatType.RAW,
        "key_compression_type": enums.KeyCompressionType.EC_PUBLIC_KEY_TYPE_UNCOMPRESSED,
        "key_value": {"key_material": value},
        "cryptographic_algorithm": AES,
        "cryptographic_length": 256,
    }
    template = {"attribute": attributes(AES_256 | more)}
    done = client.call("register", object_type=KEY, template_attribute=template, symmetric_key={"key_block": block})
    return only(done, "unique_identifier")


def material(payload: Fields, kind: str = "symmetric_key") -> bytes:
    [value] = payload[kind][0]["key_block"][0]["key_value"]
    assert list(value) == ["key_material"]
    return bytes(value["key_material"][0])


def values(client: Connection, key: object, *names: str) -> Fields:
    found = client.call("get_attributes", unique_identifier=key, attribute_name=list(names))
    return {one["attribute_name"][0]: one["attribute_value"] for one in found.get("attribute", [])}


def test_vcenter(dev: Dev, identity: Identity) -> None:
    custom: dict[str, object] = {"x-Vendor": "VMware", "x-Product": "vSphere", "x-Product_Version": "7.0.3"}
    with connect(dev.gateway, identity), connect(dev.gateway, identity, 1, ssl.TLSVersion.TLSv1_2) as client:
        offered = client.call("discover_versions", protocol_version=[version(0, 2), version(1)])
        assert only(offered, "protocol_version", "protocol_version_minor") == 1
        information = client.call("query", query_function=enums.QueryFunction.QUERY_SERVER_INFORMATION)
        assert list(information) == ["vendor_identification", "server_information"]
        [key] = client.batch(create({}))[0]["unique_identifier"]
        assert values(client, key, *custom) == {}
        client.batch(*(step("add_attribute", unique_identifier=key, attribute=one) for one in attributes(custom)))
        assert len(material(client.call("get", unique_identifier=key))) == 32
        assert values(client, key, "State") == {"State": [enums.State.PRE_ACTIVE.value]}
        client.call("activate", unique_identifier=key)
        assert values(client, key, *custom) == {name: [value] for name, value in custom.items()}


def test_pg_tde_and_ceph(dev: Dev, identity: Identity) -> None:
    value, wanted = os.urandom(32), attributes({"Object Type": KEY, "Name": "principal"})
    with connect(dev.gateway, identity, 0) as old, connect(dev.gateway, identity, 4) as new:
        assert old.call("locate", maximum_items=16, offset_items=0, attribute=wanted) == {}
        key = register_like_libkmip(new, value, {"Name": "principal"})
        assert old.call("locate", maximum_items=16, offset_items=0, attribute=wanted) == {"unique_identifier": [key]}
        assert old.call("locate", attribute=attributes({"Name": "principal"})) == {"unique_identifier": [key]}
        assert material(old.call("get", unique_identifier=key)) == value


def test_percona_mongodb(dev: Dev, identity: Identity) -> None:
    value = os.urandom(32)
    with connect(dev.gateway, identity, 0) as client:
        key = register_like_libkmip(client, value, {})
        client.call("activate", unique_identifier=key)
        assert values(client, key, "State") == {"State": [enums.State.ACTIVE.value]}
        assert material(client.call("get", unique_identifier=key)) == value
        assert client.reason("get", unique_identifier="1") == enums.ResultReason.ITEM_NOT_FOUND.value


def test_libkmip_sends_an_empty_name_for_an_unnamed_key(dev: Dev, identity: Identity) -> None:
    with connect(dev.gateway, identity, 0) as client:
        for value in os.urandom(32), os.urandom(32):
            key = register_like_libkmip(client, value, {"Name": "", "Object Group": ""})
            assert values(client, key, "Name") == {}
            assert material(client.call("get", unique_identifier=key)) == value


def test_percona_mysql(dev: Dev, identity: Identity) -> None:
    stored, loaded = {f"INNODBKey-{number}": os.urandom(32) for number in range(18)}, {}
    wanted = attributes({"Object Type": KEY, "Object Group": "mysql"})
    with connect(dev.gateway, identity, 0) as old, connect(dev.gateway, identity, 4) as new:
        for name, value in stored.items():
            key = register_like_libkmip(new, value, {"Name": name, "Object Group": "mysql"})
            old.call("activate", unique_identifier=key)
        pages = [old.call("locate", maximum_items=16, offset_items=offset, attribute=wanted) for offset in (0, 16)]
        assert [len(page["unique_identifier"]) for page in pages] == [16, 2]
        for key in pages[0]["unique_identifier"] + pages[1]["unique_identifier"]:
            loaded[only(values(old, key, "Name"), "Name", "name_value")] = material(
                old.call("get", unique_identifier=key)
            )
        assert loaded == stored
        reason = {"revocation_reason_code": enums.RevocationReasonCode.UNSPECIFIED, "revocation_message": "dropped"}
        old.call("revoke", unique_identifier=key, revocation_reason=reason)
        old.call("destroy", unique_identifier=key)
        assert len(new.call("locate", attribute=wanted)["unique_identifier"]) == 17


def test_synology(dev: Dev, identity: Identity) -> None:
    value, name = os.urandom(64), attributes({"Name": "volume-1"})
    block = {"key_format_type": enums.KeyFormatType.OPAQUE, "key_value": {"key_material": value}}
    secret = {"secret_data_type": enums.SecretDataType.PASSWORD, "key_block": block}
    initial = attributes({"Cryptographic Usage Mask": 2, "Operation Policy Name": "default", "Name": "new volume"})
    with connect(dev.gateway, identity, 2) as client:
        assert SECRET.value in client.call("query", query_function=enums.QueryFunction.QUERY_OBJECTS)["object_type"]
        assert client.call("locate", attribute=name) == {}
        done = client.call(
            "register", object_type=SECRET, template_attribute={"attribute": initial}, secret_data=secret
        )
        [key] = done["unique_identifier"]
        client.call("modify_attribute", unique_identifier=key, attribute=name)
        assert client.call("locate", attribute=name) == {"unique_identifier": [key]}
        client.call("activate", unique_identifier=key)
        names = client.call("get_attribute_list", unique_identifier=key)["attribute_name"]
        assert sorted(values(client, key, *names)) == sorted(names)
        assert material(client.call("get", unique_identifier=key), "secret_data") == value


def test_fortigate_with_a_certificate(dev: Dev, identity: Identity) -> None:
    templates = [{"attribute": attributes({"Name": f"tunnel-{number}"})} for number in range(4)]
    with connect(dev.gateway, identity, 0) as client:
        created = client.batch(*(create({"Name": f"tunnel-{number}"}) for number in range(3)))
        found = client.batch(*(step("locate", maximum_items=1, template_attribute=one) for one in templates))
        assert found == [*({"unique_identifier": one["unique_identifier"]} for one in created), {}]


@pytest.mark.parametrize("minor", range(5))
def test_a_batch_uses_the_located_object_and_returns_nothing_newer(dev: Dev, identity: Identity, minor: int) -> None:
    resource: dict[str, object] = {"x-ResourceID": f"array-{minor}"}
    with connect(dev.gateway, identity) as new, connect(dev.gateway, identity, minor) as client:
        [created] = new.batch(create(resource | {"Description": "since 1.4"}))
        locate, get = (
            step("locate", attribute=attributes(resource)),
            step("get", key_format_type=enums.KeyFormatType.OPAQUE),
        )
        _, *found = client.batch(step("query"), locate, get, step("get_attributes"), step("get_attribute_list"))
        assert [one["unique_identifier"] for one in found] == [created["unique_identifier"]] * 4
        assert ("Description" in found[-1]["attribute_name"]) == (minor == 4)


@pytest.mark.parametrize("minor", [2, 3, 4])
def test_the_gcm_tag_has_its_own_field_only_in_1_4(dev: Dev, identity: Identity, minor: int) -> None:
    iv = os.urandom(12)
    gcm = {"cryptographic_parameters": {"block_cipher_mode": enums.BlockCipherMode.GCM}, "iv_counter_nonce": iv}
    with connect(dev.gateway, identity, minor) as client:
        *_, key, sealed = client.batch(create({}), step("activate"), step("get"), step("encrypt", data=b"root", **gcm))
        expected = AESGCM(material(key)).encrypt(iv, b"root", None)
        parts = sealed["data"] + sealed.get("authenticated_encryption_tag", [])
        assert parts == ([expected[:4], expected[4:]] if minor == 4 else [expected])
        assert client.call("decrypt", **(sealed | gcm))["data"] == [b"root"]
