"""Uses of HSM keys with pkcs11-tool, and their records in the audit log."""

import json
from typing import Any

from cluster import Cluster, Owner

LABEL = "invoices"


def create_key(cluster: Cluster) -> None:
    cluster.tool("--keypairgen", "--key-type", "EC:prime256v1", "--usage-sign", "--label", LABEL, "--id", "01")
    (cluster.owner.folder / "digest").write_bytes(bytes(32))


def sign(cluster: Cluster) -> None:
    cluster.tool("--sign", "--mechanism", "ECDSA", "--id", "01", "--input-file", "digest", "--output-file", "signature")


def events(owner: Owner, operation: str) -> list[dict[str, Any]]:
    """Returns the details of the records of `operation`, each with its `errorCode`."""
    command = [owner.program, "audit", "list", f"--data={owner.data}", "--json", f"--operation={operation}"]
    found = map(json.loads, owner.run(*command).splitlines())
    return [event["serviceEventDetails"] | {"errorCode": event.get("errorCode")} for event in found]


def totals(owner: Owner) -> list[dict[str, Any]]:
    return events(owner, "UseHsmKey")


def signatures(owner: Owner) -> int:
    """Returns the logged number of alice's allowed signatures with the key."""
    wanted = {"user": "alice", "label": LABEL, "use": "sign", "errorCode": None}
    return sum(int(total["count"]) for total in totals(owner) if wanted.items() <= total.items())


def gaps(owner: Owner) -> list[dict[str, Any]]:
    return events(owner, "HsmUseGap")
