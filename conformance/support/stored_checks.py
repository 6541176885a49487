"""Opens the data that `stored_services` wrote, and checks that it still works."""

import pathlib
import subprocess
import time
import urllib.parse

from access_api import AccessApi
from acme_client import Account
from authorities import Authority, obtain, refused
from cluster import until
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from moved_clock import MovedClock
from nodes import Node, Nodes
from stored_folder import FOLDERS, MESSAGE
from stored_services import (
    NAMESPACE,
    REPLICA_REGION,
    SECRET,
    Api,
    Json,
    add_node,
    alarm_states,
    load,
    wait_for_key_store,
)

# Version 0.7.0 and earlier gave these services page tokens of other formats.
CHANGED_TOKENS = {"cloudhsmv2", "cloudwatch", "iam", "kms"}


class Stored:
    """Unpacked data, and the clock of its servers and their clients."""

    store_version = 1

    def __init__(self, nodes: Nodes, name: str) -> None:
        subprocess.run(["tar", "-xzf", FOLDERS / f"{name}.tar.gz", "--no-same-owner"], cwd=nodes.folder, check=True)
        self.nodes, self.known = nodes, load(name)
        nodes.root = self.known["credentials"]["root"]
        self.clock, self.ahead = MovedClock(nodes.folder), 0
        self.advance(self.known["stopped_at"] + 2 - int(time.time()))

    def advance(self, seconds: int) -> None:
        self.ahead += seconds
        self.clock.set_ahead(self.ahead)

    def add(self, name: str) -> Node:
        node = add_node(self.nodes, name)
        node.program = self.clock.program
        return node

    def open(self) -> Api:
        """Starts a server on the stored folder."""
        node = self.add("a")
        install(self.nodes.folder / "data", node)
        node.start()
        return self.connect(node)

    def connect(self, node: Node) -> Api:
        api = Api(node, self.known["credentials"])
        wait_for_key_store(api)
        return api


def install(data: pathlib.Path, node: Node, *, keeps_identity: bool = False) -> None:
    """Gives a node an unpacked data folder as its own.

    Files that are older than their inodes would reveal a move, and so would the `identity` of 0.6.0 and later.
    """
    if not keeps_identity:
        (data / "identity").unlink(missing_ok=True)
    for file in data.rename(node.data).iterdir():
        file.touch()


def check_reads(api: Api, known: Json) -> None:
    check_calls(api, known["calls"])
    for listing in known["listings"]:
        if listing["service"] in CHANGED_TOKENS:
            request = {name: value for name, value in listing["request"].items() if name != listing["token"]}
            found = api.remaining_items(listing | {"request": request})[-len(listing["remaining"]) :]
        else:
            found = api.remaining_items(listing)
        assert known_part(found, listing["remaining"]) == listing["remaining"], listing["operation"]


def check_calls(api: Api, calls: list[Json]) -> None:
    assert calls
    for call in calls:
        assert known_part(api.send(call), call["response"]) == call["response"], call["operation"]


def known_part(found: object, expected: object) -> object:
    """Removes the members that later versions have added."""
    if isinstance(found, dict) and isinstance(expected, dict):
        return {name: known_part(value, expected[name]) for name, value in found.items() if name in expected}
    if isinstance(found, list) and isinstance(expected, list) and len(found) == len(expected):
        return [known_part(*pair) for pair in zip(found, expected, strict=True)]
    return found


def check_changes(api: Api, stored: Stored) -> None:
    check_secrets(api)
    check_key_store(api, stored.known["key_store"])
    check_inventory(api, stored.known)
    check_authority(api, stored.known["authority"])
    check_alarms(api, stored)


def check_secrets(api: Api) -> None:
    secrets, replica = api.client("secretsmanager"), api.client("secretsmanager", REPLICA_REGION)
    current = secrets.get_secret_value(SecretId=SECRET)["SecretString"]
    secrets.put_secret_value(SecretId=SECRET, SecretString="new")
    assert secrets.get_secret_value(SecretId=SECRET, VersionStage="AWSPREVIOUS")["SecretString"] == current
    until(lambda: replica.get_secret_value(SecretId=SECRET)["SecretString"], "new".__eq__)
    with refused("AccessDenied"):
        api.client("secretsmanager", caller="reader").get_secret_value(SecretId="shop/own-key")
    secrets.restore_secret(SecretId="deleted")
    assert secrets.get_secret_value(SecretId="deleted")["SecretString"] == "restored"


def check_key_store(api: Api, known: Json) -> None:
    kms, store = api.client("kms"), {"CustomKeyStoreId": known["id"]}
    # Connecting logs in with the stored password.
    kms.disconnect_custom_key_store(**store)
    until(
        lambda: kms.describe_custom_key_stores(**store)["CustomKeyStores"][0]["ConnectionState"], "DISCONNECTED".__eq__
    )
    kms.connect_custom_key_store(**store)
    wait_for_key_store(api)
    for key in (known["key"], kms.create_key(Origin="AWS_CLOUDHSM", **store)["KeyMetadata"]["Arn"]):
        blob = kms.encrypt(KeyId=key, Plaintext=MESSAGE)["CiphertextBlob"]
        assert kms.decrypt(CiphertextBlob=blob)["Plaintext"] == MESSAGE


def check_inventory(api: Api, known: Json) -> None:
    inventory, authority = AccessApi(api.node.endpoint, known["credentials"]["root"]), known["authority"]
    page = inventory.list_issued_certificates(CertificateAuthorityArn=authority["arn"], Name="web.example.com")
    *direct, ordered = page["Certificates"]
    assert "AcmeAccountId" in ordered
    assert {int(it["Serial"], 16): it["State"] for it in direct} == {
        x509.load_pem_x509_certificate(authority[name].encode()).serial_number: name.upper()
        for name in ("issued", "revoked")
    }


def check_authority(api: Api, known: Json) -> None:
    issuer = Authority(api.client("acm-pca"), known["arn"])
    issued, revoked = (x509.load_pem_x509_certificate(known[name].encode()) for name in ("issued", "revoked"))
    old = x509.load_pem_x509_crl(known["crl"].encode())
    [entry] = current_crl(issuer, api.node)
    assert (entry.serial_number, entry.revocation_date_utc) == (revoked.serial_number, old[0].revocation_date_utc)
    assert list(entry.extensions) == list(old[0].extensions)
    issuer.issue().verify_directly_issued_by(issuer.certificate())
    issuer.revoke(issued)
    new = current_crl(issuer, api.node)
    assert {entry.serial_number for entry in new} == {issued.serial_number, revoked.serial_number}
    numbers = [crl.extensions.get_extension_for_class(x509.CRLNumber).value.crl_number for crl in (old, new)]
    assert numbers[0] < numbers[1]

    url = api.client("acm").describe_acme_endpoint(AcmeEndpointArn=known["acme_endpoint"])["AcmeEndpoint"][
        "EndpointUrl"
    ]
    key = load_pem_private_key(known["acme_account_key"].encode(), None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    # The server finds the stored account by its key.
    account, newcomer = Account(url, key), Account(url)
    account.url = account.post(account.directory["newAccount"], {"onlyReturnExisting": True}).headers["Location"]
    assert account.url == urllib.parse.urljoin(url, known["acme_account_path"])
    assert newcomer.register(*known["acme_binding"]).status == 201
    for one in (account, newcomer):
        obtain(one)[0].verify_directly_issued_by(issuer.certificate())


def current_crl(issuer: Authority, node: Node) -> x509.CertificateRevocationList:
    crl = issuer.crl(f"http://{node.settings['crl']['listen']}")
    key = issuer.certificate().public_key()
    assert isinstance(key, ec.EllipticCurvePublicKey) and crl.is_signature_valid(key)
    return crl


def check_alarms(api: Api, stored: Stored) -> None:
    cloudwatch = api.client("cloudwatch")
    # The alarm's threshold is 5, which only the stored and the new sample together exceed.
    cloudwatch.put_metric_data(Namespace=NAMESPACE, MetricData=[{"MetricName": "Errors", "Value": 5}])
    stored.advance(65)
    until(lambda: alarm_states(cloudwatch), {"Errors": "ALARM", "Latency": "ALARM", "Math": "ALARM"}.__eq__)


def check_audit_log(node: Node, known: Json) -> None:
    """Stops the server. Its log must continue the chain that the writer signed."""
    node.stop()
    (node.folder / "checkpoint").write_text(known["audit_checkpoint"])
    node.command("audit", "verify", "--checkpoint", "checkpoint")
    events = node.audit_events()
    old, new = events[: known["audit_events"]], events[known["audit_events"] :]
    assert {"CreateSecret", "RevokeCertificate", "PutMetricAlarm"} <= {event["eventName"] for event in old}
    assert "Decrypt" in {event["eventName"] for event in new}
