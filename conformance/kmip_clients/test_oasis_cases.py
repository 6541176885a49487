"""OASIS's mandatory test cases for the life of symmetric and asymmetric keys, and for opaque objects.

They are not ours to distribute. KMIP_TEST_CASES names a folder with their XML files, from
https://docs.oasis-open.org/kmip/profiles/v1.4/os/test-cases/.
"""

import datetime
import enum
import os
import re
import time
from pathlib import Path
from xml.etree import ElementTree

import pytest
from kmip.core import enums
from kmip_gateway import Dev, Identity
from kmip_wire import BYTES, ENUMERATION, INTEGER, STRUCTURE, TEXT, Fields, connect, decode, item

FOLDER = os.environ.get("KMIP_TEST_CASES")
KINDS = ("SKLC", "AKLC", "OMOS")
CASES = sorted(path for kind in KINDS for path in Path(FOLDER).rglob(f"{kind}?M*.xml")) if FOLDER else []
DATE_TIME = 9
PYKMIP_NAMES = {"OpaqueObject": "OpaqueData"}
VARIABLE_FIELDS = ("digest_value", "result_message")
# The server chooses the format of a key pair, which its digest names. The cases show PKCS#1.
PAIR_FORMATS = {"PrivateKey": "PKCS_8", "PublicKey": "X_509"}
# The cases expect one server's generator. Strongroom does not report this optional attribute.
GENERATOR = "Random Number Generator"


def number(members: type[enum.Enum], name: str) -> int:
    if re.match(r"\d", name):
        return int(name, 0)
    [found] = (member for member in members if member.name.replace("_", "") == name.replace("_", "").upper())
    return int(found.value)


def encode(element: ElementTree.Element, identifiers: list[str], attribute: str = "") -> bytes:
    tag, value = number(enums.Tags, element.tag), element.get("value", "")
    match element.get("type"):
        case "TextString":
            return item(
                tag, TEXT, re.sub(r"\$UNIQUE_IDENTIFIER_(\d)", lambda found: identifiers[int(found[1])], value).encode()
            )
        case "ByteString":
            return item(tag, BYTES, bytes.fromhex(value))
        case "Integer":
            bits = sum(number(enums.CryptographicUsageMask, part) for part in value.split())
            return item(tag, INTEGER, bits.to_bytes(4))
        case "Enumeration":
            value = PYKMIP_NAMES.get(value, value)
            return item(tag, ENUMERATION, number(getattr(enums, attribute or element.tag), value).to_bytes(4))
        case "DateTime":
            seconds = time.time() if value == "$NOW" else datetime.datetime.fromisoformat(value).timestamp()
            return item(tag, DATE_TIME, int(seconds).to_bytes(8))
    attribute = element[0].attrib["value"] if element.tag == "Attribute" else ""
    if attribute == GENERATOR:
        return b""
    return item(tag, STRUCTURE, b"".join(encode(child, identifiers, attribute.replace(" ", "")) for child in element))


def without_variables(fields: Fields) -> Fields:
    is_date = any(name.endswith(" Date") for name in fields.get("attribute_name", []))
    variables = (*VARIABLE_FIELDS, "attribute_value") if is_date else VARIABLE_FIELDS
    return {
        name: [without_variables(one) if isinstance(one, dict) else one for one in values if name not in variables]
        for name, values in fields.items()
    }


@pytest.mark.long
@pytest.mark.parametrize("case", CASES, ids=[case.stem for case in CASES])
def test_case(dev: Dev, identity: Identity, case: Path) -> None:
    messages = ElementTree.parse(case).getroot()
    for payload in messages.iter("ResponsePayload"):
        for kind, key_format in PAIR_FORMATS.items():
            if payload.find(f".//*[@value='{kind}']") is not None:
                for field in payload.iter("KeyFormatType"):
                    field.set("value", key_format)
    identifiers: list[str] = []
    minor = int(next(messages.iter("ProtocolVersionMinor")).attrib["value"])
    with connect(dev.gateway, identity, minor) as client:
        for sent, response in zip(messages[::2], messages[1::2], strict=True):
            results = client.exchange(encode(sent, identifiers))
            if not identifiers:
                created = results[0]["response_payload"][0]
                identifiers = [value for name, [value] in created.items() if name.endswith("unique_identifier")]
            expected = decode(encode(response, identifiers), minor)["response_message"][0]["batch_item"]
            assert list(map(without_variables, results)) == list(map(without_variables, expected))
