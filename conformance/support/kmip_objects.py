"""Creates, finds and fetches KMIP keys."""

from kmip.core import enums
from kmip_wire import Connection, attributes, only, step

NOT_FOUND, UNAUTHENTICATED, DENIED, GENERAL_FAILURE = 1, 3, 0xC, 0x100


def creation(name: str) -> dict[str, object]:
    """The batch item that creates an AES key."""
    key = {"Cryptographic Algorithm": enums.CryptographicAlgorithm.AES, "Cryptographic Length": 256}
    template = {"attribute": attributes({**key, "Cryptographic Usage Mask": 12, "Name": name})}
    return step("create", object_type=enums.ObjectType.SYMMETRIC_KEY, template_attribute=template)


def create(client: Connection, name: str) -> str:
    return str(only(client.batch(creation(name))[0], "unique_identifier"))


def locate(client: Connection, name: str | None = None) -> list[str]:
    return client.call("locate", attribute=attributes({"Name": name} if name else {})).get("unique_identifier", [])


def material(client: Connection, key: str) -> bytes:
    value = only(client.call("get", unique_identifier=key), "symmetric_key", "key_block", "key_value", "key_material")
    assert isinstance(value, bytes)
    return value
