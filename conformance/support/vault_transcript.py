"""Compares the answers of the Vault port with those of OpenBao."""

from collections.abc import Callable
from typing import Any

from dev_server import Client
from vault_port import send

# Members that are random, or depend on the time or on the wording of a message.
VARYING = {"created_time", "updated_time", "creation_time", "deletion_time", "public_key", "error"}
VERSIONED = {"ciphertext", "signature", "hmac"}
OPENBAO_ONLY = {"current_metadata_version", "metadata_cas_required", "kdf", "convergent_encryption"}
# What keys of these types can do only in OpenBao.
LACKING = {"ed25519": {"supports_derivation"}, "rsa-2048": {"supports_encryption", "supports_decryption"}}


def comparable(found: Any, name: str = "") -> Any:  # noqa: ANN401 (JSON)
    if isinstance(found, dict):
        ignored = OPENBAO_ONLY | LACKING.get(found.get("type", ""), set())
        members = {key: comparable(value, key) for key, value in found.items() if key not in ignored}
        # In a batch of HMACs, OpenBao omits a `valid` that is false.
        return {"valid": False} | members if "reference" in members else members
    if isinstance(found, list):
        return [comparable(item) for item in found]
    if name in VERSIONED:
        return found.rsplit(":", 1)[0]
    return bool(found) if name in VARYING or name.isdigit() else found


class Transcript:
    """Sends requests, and keeps what two servers must agree on."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.lines: list[tuple[str, int, object]] = []

    def __call__(self, line: str, **body: object) -> Any:  # noqa: ANN401 (JSON)
        status, found = send(self.client, line, body or None)
        self.lines.append((f"{line} {sorted(body)}", status, comparable(found) if isinstance(found, dict) else None))
        return found


def differences(scenario: Callable[[Transcript], None], ours: Client, bao: Client) -> list[object]:
    """Runs `scenario` on both servers, and returns the pairs of answers that differ."""
    expected, found = Transcript(bao), Transcript(ours)
    scenario(expected)
    scenario(found)
    return [pair for pair in zip(found.lines, expected.lines, strict=True) if pair[0] != pair[1]]
