"""Data with keys, secrets, CAs, alarms and a key store, and the responses of the version that wrote it.

To add one, with the variables of a development server in the environment:
STRONGROOM=BINARY python stored_services.py NAME

A name that ends in `-etcd` selects a cluster of one node with a snapshot of its etcd, and any other a single server.
"""

import base64
import contextlib
import datetime
import functools
import json
import pathlib
import subprocess
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Iterator
from typing import Any

from authorities import Authority, Endpoint, days, new_key, obtain, pem, policy
from botocore.config import Config
from cluster import ZONES, Cluster, until
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from etcd import Etcd
from key_stores import Store, add_kmsuser, cluster_settings
from nodes import ACCOUNT, NO_RETRIES, REGION, Client, Credentials, Node, Nodes, client
from pages import free_ports
from stored_folder import FOLDERS, MESSAGE

Json = dict[str, Any]

REPLICA_REGION = "eu-west-1"
SECRET = "shop/database"
NAMESPACE = "Shop"
# A page of ListMetrics has 500 items, and one of ListDashboards 1,000.
QUEUES, DASHBOARDS = 503, 1003
# These members change when a resource is read.
VOLATILE = {"ResponseMetadata", "LastAccessedDate", "RoleLastUsed"}


class Api:
    """The clients of one node. A call is a dictionary, so that it can be stored and repeated."""

    def __init__(self, node: Node, credentials: dict[str, Credentials]) -> None:
        self.node = node
        self.credentials = credentials
        self.client = functools.cache(self._connect)

    def send(self, call: Json) -> Json:
        connected = self.client(call["service"], call.get("region", REGION), call.get("caller", "root"))
        return dict(stable(getattr(connected, call["operation"])(**call["request"])))

    def remaining_items(self, listing: Json) -> list[Any]:
        """Follows a listing from the token in its request, if any, to the end."""
        request, items = listing["request"], []
        while True:
            page = self.send(listing | {"request": request})
            items += page[listing["items"]]
            token = page.get(listing["next"])
            if not token:
                return items
            assert token != request.get(listing["token"]), listing
            request = request | {listing["token"]: token}

    def _connect(self, service: str, region: str = REGION, caller: str = "root") -> Client:
        # The audit log records the user agent, which by default describes the machine.
        config = NO_RETRIES.merge(Config(region_name=region, user_agent="stored-services"))
        return client(self.node.endpoint, service, self.credentials[caller], config)


def stable(value: Any) -> Any:  # noqa: ANN401 (any part of a response)
    """Removes volatile members, and converts times to numbers."""
    if isinstance(value, dict):
        return {name: stable(member) for name, member in value.items() if name not in VOLATILE}
    if isinstance(value, list):
        return [stable(item) for item in value]
    return value.timestamp() if isinstance(value, datetime.datetime) else value


def load(name: str) -> Json:
    def decode(value: Json) -> Json | bytes:
        return base64.b64decode(value["base64"]) if value.keys() == {"base64"} else value

    return dict(json.loads((FOLDERS / f"{name}.json").read_text(), object_hook=decode))


@contextlib.contextmanager
def site(folder: pathlib.Path) -> Iterator[Nodes]:
    """No nodes yet, and an etcd that is not started."""
    with contextlib.closing(Etcd(folder / "etcd")) as etcd, Nodes(folder, etcd) as nodes:
        yield nodes


def add_node(nodes: Nodes, name: str) -> Node:
    """A node with CRL and ACME listeners. It is a single server unless etcd runs."""
    node, (crl, acme) = nodes.add(name), (f"127.0.0.1:{port}" for port in free_ports(2))
    node.settings |= {"crl": {"listen": crl}, "acme": {"listen": acme, "url": f"http://{acme}"}}
    if nodes.etcd.processes:
        # Without a zone, one node can host both HSMs of a key store.
        del node.settings["cluster"]["zone"]
        # Replaces the address that a stored folder has recorded.
        node.settings["cluster.etcd"]["endpoints"] = f"127.0.0.1:{nodes.etcd.ports[0]}"
    else:
        node.settings["cluster"] = {}
    node.configure()
    return node


def tags(key: str = "Key", value: str = "Value") -> list[Json]:
    return [{key: name, value: text} for name, text in [("owner", "Zoë"), ("stage", "live"), ("team", "shop")]]


class Writer:
    """Creates the resources, and collects the calls and listings that read them."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.api = Api(node, {"root": node.nodes.root})
        self.calls: list[Json] = []
        self.listings: list[Json] = []
        self.fillers: list[str] = []

    def read(self, service: str, operation: str, options: Json | None = None, /, **request: object) -> None:
        self.calls.append({"service": service, "operation": operation, "request": request, **(options or {})})

    def page(self, service: str, operation: str, items: str, token: str = "NextToken", /, **request: object) -> None:
        following = "NextMarker" if (service, token) == ("kms", "Marker") else token
        members = {"items": items, "token": token, "next": following}
        self.listings.append({"service": service, "operation": operation, "request": request, **members})

    def encrypt(self, key: str) -> None:
        context = {"EncryptionContext": {"purpose": "upgrade"}}
        blob = self.api.client("kms").encrypt(KeyId=key, Plaintext=MESSAGE, **context)["CiphertextBlob"]
        self.read("kms", "decrypt", CiphertextBlob=blob, **context)

    def write_keys(self) -> str:
        kms = self.api.client("kms")
        key = str(kms.create_key(Description="orders", Tags=tags("TagKey", "TagValue"))["KeyMetadata"]["Arn"])
        kms.create_alias(AliasName="alias/orders", TargetKeyId=key)
        self.encrypt(key)
        kms.rotate_key_on_demand(KeyId=key)
        until(lambda: kms.list_key_rotations(KeyId=key)["Rotations"], bool)
        self.encrypt(key)
        for operation in ("describe_key", "get_key_policy", "list_key_rotations", "list_resource_tags"):
            self.read("kms", operation, KeyId=key)
        # Both algorithms are deterministic.
        signing = kms.create_key(KeySpec="RSA_2048", KeyUsage="SIGN_VERIFY")["KeyMetadata"]["Arn"]
        self.read("kms", "sign", KeyId=signing, Message=MESSAGE, SigningAlgorithm="RSASSA_PKCS1_V1_5_SHA_256")
        mac = kms.create_key(KeySpec="HMAC_256", KeyUsage="GENERATE_VERIFY_MAC")["KeyMetadata"]["Arn"]
        self.read("kms", "generate_mac", KeyId=mac, Message=MESSAGE, MacAlgorithm="HMAC_SHA_256")
        self.read("kms", "list_aliases", KeyId=key)
        self.page("kms", "list_keys", "Keys", "Marker", Limit=2)
        return key

    def write_key_store(self) -> Json:
        self.node.client = self.api.client("cloudhsmv2")
        cluster = Cluster(self.node)
        cluster.begin(ZONES)
        add_kmsuser(cluster)
        self.node.client.tag_resource(ResourceId=cluster.id, TagList=tags())
        self.page("cloudhsmv2", "list_tags", "TagList", ResourceId=cluster.id, MaxResults=1)
        store = Store(self.api.client("kms"), **cluster_settings(cluster))
        store.connect()
        key = store.create_key()
        self.encrypt(key)
        self.read("kms", "describe_key", KeyId=key)
        self.read("kms", "describe_custom_key_stores")
        return {"id": store.id, "cluster": cluster.id, "key": key}

    def write_secrets(self, key: str, store_key: str) -> None:
        service = "secretsmanager"
        secrets, iam = self.api.client(service), self.api.client("iam")
        replicas = [{"Region": REPLICA_REGION}]
        first = secrets.create_secret(
            Name=SECRET, Description="orders", SecretString="first", Tags=tags(), AddReplicaRegions=replicas
        )
        values: list[Json] = [
            {"SecretBinary": bytes(range(256))},
            {"SecretString": '{"password": "drei Äpfel"}'},
            {"SecretString": "pending", "VersionStages": ["AWSPENDING", "candidate"]},
        ]
        versions = [first, *(secrets.put_secret_value(SecretId=SECRET, **value) for value in values)]
        for version in versions:
            self.read(service, "get_secret_value", SecretId=SECRET, VersionId=version["VersionId"])
        replica = self.api.client(service, REPLICA_REGION)
        stages = secrets.describe_secret(SecretId=SECRET)["VersionIdsToStages"]
        until(lambda: replica.describe_secret(SecretId=SECRET).get("VersionIdsToStages"), lambda found: found == stages)

        # Only the secret's policy grants this user access.
        reader = iam.create_user(UserName="reader")["User"]["Arn"]
        access = iam.create_access_key(UserName="reader")["AccessKey"]
        self.api.credentials["reader"] = {name: access[name] for name in ("AccessKeyId", "SecretAccessKey")}
        allowed = policy({"Principal": {"AWS": reader}, "Action": "secretsmanager:GetSecretValue", "Resource": "*"})
        secrets.put_resource_policy(SecretId=SECRET, ResourcePolicy=allowed)
        self.read(service, "get_secret_value", {"caller": "reader"}, SecretId=SECRET)
        for where in ({}, {"region": REPLICA_REGION}):
            for stage in ("AWSCURRENT", "AWSPREVIOUS", "candidate"):
                self.read(service, "get_secret_value", where, SecretId=SECRET, VersionStage=stage)
            self.read(service, "describe_secret", where, SecretId=SECRET)
            self.read(service, "get_resource_policy", where, SecretId=SECRET)

        for name, under in [("shop/own-key", key), ("shop/key-store", store_key)]:
            secrets.create_secret(Name=name, SecretString=f"value of {name}", KmsKeyId=under, Tags=tags())
            self.read(service, "get_secret_value", SecretId=name)
        secrets.create_secret(Name="deleted", SecretString="restored")
        secrets.delete_secret(SecretId="deleted")
        self.read(service, "describe_secret", SecretId="deleted")

        # A token is bound to the filters and the order of its request.
        shop = {"Filters": [{"Key": "name", "Values": ["shop/"]}, {"Key": "tag-key", "Values": ["team", "owner"]}]}
        others = {"SortBy": "name", "SortOrder": "desc", "IncludePlannedDeletion": True}
        self.page(service, "list_secrets", "SecretList", MaxResults=1)
        self.page(service, "list_secrets", "SecretList", MaxResults=2, **shop, **others)
        self.page(service, "batch_get_secret_value", "SecretValues", MaxResults=2, **shop)
        for deprecated in (False, True):
            request = {"SecretId": SECRET, "IncludeDeprecated": deprecated, "MaxResults": 1}
            self.page(service, "list_secret_version_ids", "Versions", **request)
        resources = "ResourceTagMappingList"
        self.page("resourcegroupstaggingapi", "get_resources", resources, "PaginationToken", ResourcesPerPage=2)
        self.page("iam", "list_users", "Users", "Marker", MaxItems=1)
        iam.create_user(UserName="second")

    def write_authorities(self) -> Json:
        pca, acm = self.api.client("acm-pca"), self.api.client("acm")
        root = Authority.pending(pca, "Root")
        root.install(root.issue(root.csr(), "RootCACertificate", Validity=days(7300)))
        issuer = Authority.pending(pca, "Issuer", CertificateAuthorityType="SUBORDINATE", Tags=tags())
        issuer.install(root.issue(issuer.csr(), "SubordinateCACertificate_PathLen0", Validity=days(3650)), root.path())
        issued, revoked = issuer.issue(), issuer.issue()
        issuer.revoke(revoked)
        for authority in (root, issuer):
            for operation in ("describe_certificate_authority", "get_certificate_authority_certificate"):
                self.read("acm-pca", operation, CertificateAuthorityArn=authority.arn)
        for certificate in (issued, revoked):
            arn = f"{issuer.arn}/certificate/{certificate.serial_number:032x}"
            self.read("acm-pca", "get_certificate", CertificateAuthorityArn=issuer.arn, CertificateArn=arn)
        self.page("acm-pca", "list_certificate_authorities", "CertificateAuthorities", MaxResults=1)
        self.page("acm-pca", "list_tags", "Tags", CertificateAuthorityArn=issuer.arn, MaxResults=1)

        endpoint, key = Endpoint(acm, self.api.client("iam"), issuer), new_key()
        endpoint.approve("example.org", {"ExactDomain": "ENABLED"})
        account = endpoint.account(key)
        obtain(account)
        request = {"AcmeEndpointArn": endpoint.arn, "MaxResults": 1}
        self.page("acm", "list_acme_domain_validations", "AcmeDomainValidations", **request)
        return {
            "arn": issuer.arn,
            "issued": pem(issued).decode(),
            "revoked": pem(revoked).decode(),
            "crl": pem(issuer.crl(f"http://{self.node.settings['crl']['listen']}")).decode(),
            "acme_endpoint": endpoint.arn,
            "acme_binding": endpoint.credentials,
            "acme_account_path": urllib.parse.urlsplit(str(account.url)).path,
            "acme_account_key": key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode(),
        }

    def write_alarms(self) -> None:
        service, minute = "cloudwatch", int(time.time()) // 60 * 60
        cloudwatch = self.api.client(service)
        data: list[Json] = [
            {"MetricName": "Latency", "Timestamp": minute - 60 * ago, "Values": [ago, 10 * ago], "Counts": [3, 1]}
            for ago in (3, 4, 5)
        ]
        data += [{"MetricName": "Errors", "Timestamp": minute - 180, "Value": 1}]
        queues = ([{"Name": "Queue", "Value": str(number)}] for number in range(QUEUES))
        data += [{"MetricName": "Depth", "Dimensions": queue, "Value": 1} for queue in queues]
        cloudwatch.put_metric_data(Namespace=NAMESPACE, MetricData=data)
        latency, span = (
            {"Namespace": NAMESPACE, "MetricName": "Latency"},
            {"StartTime": minute - 600, "EndTime": minute},
        )
        for statistics in ({"Statistics": ["Sum", "Maximum", "SampleCount"]}, {"ExtendedStatistics": ["p90"]}):
            self.read(service, "get_metric_statistics", Period=600, **latency, **span, **statistics)
        query = {"Id": "latency", "MetricStat": {"Metric": latency, "Period": 60, "Stat": "Sum"}}
        self.page(service, "get_metric_data", "MetricDataResults", MetricDataQueries=[query], MaxDatapoints=1, **span)
        self.page(service, "list_metrics", "Metrics", Namespace=NAMESPACE)

        # With a period of an hour, the states last for as long as a test runs.
        rule = {"EvaluationPeriods": 1, "Threshold": 5, "ComparisonOperator": "GreaterThanThreshold", "Tags": tags()}
        for name in ("Errors", "Latency"):
            metric = {"Namespace": NAMESPACE, "MetricName": name, "Statistic": "Sum", "Period": 3600}
            cloudwatch.put_metric_alarm(AlarmName=name, **metric, **rule)
        hourly = {
            "Id": "latency",
            "MetricStat": {"Metric": latency, "Period": 3600, "Stat": "p90"},
            "ReturnData": False,
        }
        cloudwatch.put_metric_alarm(
            AlarmName="Math", Metrics=[hourly, {"Id": "e", "Expression": "latency * 2"}], **rule
        )
        until(lambda: alarm_states(cloudwatch), {"Errors": "OK", "Latency": "ALARM", "Math": "ALARM"}.__eq__)
        self.read(service, "describe_alarms")
        self.read(service, "list_tags_for_resource", ResourceARN=f"arn:aws:cloudwatch:{REGION}:{ACCOUNT}:alarm:Errors")
        self.page(service, "describe_alarms", "MetricAlarms", MaxRecords=1)
        self.page(service, "describe_alarm_history", "AlarmHistoryItems", MaxRecords=2)

        widget = {"type": "metric", "properties": {"metrics": [[NAMESPACE, "Latency"]], "region": REGION}}
        for number in range(DASHBOARDS):
            body = json.dumps({"widgets": [] if number else [widget]})
            cloudwatch.put_dashboard(DashboardName=dashboard(number), DashboardBody=body)
        self.fillers = [dashboard(number) for number in range(1, 1000)]
        self.read(service, "get_dashboard", DashboardName=dashboard(0))
        self.page(service, "list_dashboards", "DashboardEntries")

    def record(self) -> None:
        """Takes each listing's first token, and records all responses after a restart."""
        for listing in self.listings:
            listing["request"][listing["token"]] = self.api.send(listing)[listing["next"]]
        # Most dashboards existed only to fill a page, and would double the archive's size.
        for start in range(0, len(self.fillers), 100):
            self.api.client("cloudwatch").delete_dashboards(DashboardNames=self.fillers[start : start + 100])
        self.node.stop()
        self.node.start()
        wait_for_key_store(self.api)
        for call in self.calls:
            call["response"] = self.api.send(call)
        for listing in self.listings:
            listing["remaining"] = self.api.remaining_items(listing)
            assert listing["remaining"], listing


def dashboard(number: int) -> str:
    return f"shop-{number:04}"


def alarm_states(cloudwatch: Client) -> dict[str, str]:
    return {alarm["AlarmName"]: alarm["StateValue"] for alarm in cloudwatch.describe_alarms()["MetricAlarms"]}


def wait_for_key_store(api: Api) -> None:
    """Waits until the HSMs run and the key stores are connected."""
    cloudhsm, kms = api.client("cloudhsmv2"), api.client("kms")
    until(lambda: {hsm["State"] for hsm in cloudhsm.describe_clusters()["Clusters"][0]["Hsms"]}, {"ACTIVE"}.__eq__)
    until(
        lambda: {store["ConnectionState"] for store in kms.describe_custom_key_stores()["CustomKeyStores"]},
        {"CONNECTED"}.__eq__,
    )


def write(name: str, nodes: Nodes) -> None:
    if name.endswith("-etcd"):
        nodes.etcd.start()
    node = add_node(nodes, "a")
    nodes.admit(node)
    writer = Writer(node)
    key, key_store = writer.write_keys(), writer.write_key_store()
    writer.write_secrets(key, key_store["key"])
    authority = writer.write_authorities()
    writer.write_alarms()
    writer.record()
    pack(name, writer, {"key_store": key_store, "authority": authority})


def pack(name: str, writer: Writer, resources: Json, *more_files: str) -> None:
    """Stops the server, and stores its data and responses."""
    node, nodes, files = writer.node, writer.node.nodes, ["secret", "data", *more_files]
    node.stop()
    if nodes.etcd.processes:
        nodes.etcd.control("compact", "--physical", str(nodes.etcd.revision()))
        nodes.etcd.control("defrag")
        files.append(str(nodes.etcd.snapshot().relative_to(nodes.folder)))
    known = {
        "stopped_at": int(time.time()),
        "credentials": writer.api.credentials,
        **resources,
        "audit_checkpoint": node.command("audit", "checkpoint"),
        "audit_events": len(node.audit_events()),
        "calls": writer.calls,
        "listings": writer.listings,
    }
    text = json.dumps(known, indent=1, default=lambda blob: {"base64": base64.b64encode(blob).decode()})
    # Mode `x`, because stored data is never written again.
    with (FOLDERS / f"{name}.json").open("x") as file:
        file.write(f"{text}\n")
    node.data.rename(nodes.folder / "data")
    # Each start writes these again.
    excluded = [f"--exclude={pattern}" for pattern in ("*.sock", "*-shm", "*.env", "pkcs11.toml", "*reserve")]
    options = [*excluded, "--owner=0", "--group=0", "--numeric-owner", "--sort=name"]
    subprocess.run(["tar", "-czf", FOLDERS / f"{name}.tar.gz", *options, *files], cwd=nodes.folder, check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place, site(pathlib.Path(place)) as started:
        write(sys.argv[1], started)
