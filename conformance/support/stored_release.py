"""The data of `stored_services`, with slots, token keys, HSM keys, ACM certificates, disks, a trail and a pruned log.

From stored version 2 on, it also has parameters, KMIP objects and a backup target with a journal. From version 3
on, it has the data of `stored_access`.

To add one, with the variables of a development server in the environment:
STRONGROOM=BINARY python stored_release.py NAME STORED_VERSION

A name that ends in `-etcd` selects a cluster of one node with a snapshot of its etcd, a revoked join credential and the
audit log of a removed node, and any other a single server with its backup.
"""

import datetime
import json
import pathlib
import sys
import tempfile
import urllib.parse

from audit_history import wait_for_copy
from authorities import Authority, csr, days, new_key, pem
from cluster import Cluster, until
from importing import imported
from key_stores import Store
from kmip.core import enums
from kmip_gateway import enroll, gateway
from kmip_nodes import administrator
from kmip_objects import create, material
from kmip_service import SOCKET
from kmip_wire import attributes, connect
from managed import Managed, permit_renewal, private_pem
from nodes import ACCOUNT, Node, Nodes
from release_site import TOKEN_CLUSTER, Equipment, disk_command, revoke_credential
from slot_tokens import LABEL
from slots import SHARES, Server
from stored_access import write_permissions, write_transit_keys
from stored_folder import AES, MESSAGE
from stored_services import NAMESPACE, Json, Writer, add_node, pack, site, tags
from tang import new_point, recovery_url, send

RSA = ("--id", "02", "--mechanism", "SHA256-RSA-PKCS")


class ReleaseWriter(Writer):
    """Its node must have the `Equipment`."""

    def write_all(self) -> Json:
        key = self.write_keys()
        known: Json = {"pruned": self.prune_log(), "key_store": self.write_key_store()}
        self.write_secrets(key, known["key_store"]["key"])
        self.write_key_states(key)
        known["authority"] = self.write_authorities()
        known["certificates"] = self.write_certificates(known["authority"]["arn"])
        known["hsm"] = self.write_hsm_keys(known["key_store"]["cluster"])
        known["token_store"] = self.write_token_keys()
        known["disks"] = self.write_disks()
        if "[service]" in self.node.settings:
            known["kmip"] = self.write_kmip_objects(key)
            known["parameter"] = self.write_parameters(key)
        if "vault" in self.node.settings:
            write_permissions(self.api)
            known["transit"] = write_transit_keys(self.api)
        known["slots"] = self.write_slots()
        known["revoked_credentials"] = [revoke_credential(self.node)] if self.node.settings["cluster"] else []
        self.write_alarm()
        self.write_trail()
        self.record()
        return known

    def prune_log(self) -> int:
        """Removes the records so far, and returns their number."""
        self.node.stop()
        before = until(now, now().__ne__)
        self.node.start()
        removed = int(self.node.command("audit", "prune", "--before", before).split()[1])
        assert removed
        return removed

    def write_key_states(self, key: str) -> None:
        kms = self.api.client("kms")
        external = imported(kms, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", bytes(range(32)))
        self.encrypt(external)
        doomed = kms.create_key()["KeyMetadata"]["Arn"]
        kms.schedule_key_deletion(KeyId=doomed)
        for one in (external, doomed):
            self.read("kms", "describe_key", KeyId=one)
        reader = f"arn:aws:iam::{ACCOUNT}:user/reader"
        kms.create_grant(KeyId=key, GranteePrincipal=reader, Operations=["DescribeKey"], Name="reader")
        self.read("kms", "list_grants", KeyId=key)
        self.read("kms", "describe_key", {"caller": "reader"}, KeyId=key)

    def write_certificates(self, authority: str) -> Json:
        acm, issuer, key = self.api.client("acm"), Authority(self.api.client("acm-pca"), authority), new_key()
        permit_renewal(issuer)
        requested = Managed.request(acm, issuer, "shop.example.com", Tags=tags())
        requested.export()
        leaf = issuer.issue(csr(names=("own.example.com",), subject="CN=own.example.com", key=key), Validity=days(365))
        own = acm.import_certificate(Certificate=pem(leaf), PrivateKey=private_pem(key), CertificateChain=issuer.path())
        arns = {"requested": requested.arn, "imported": own["CertificateArn"]}
        for arn in arns.values():
            for operation in ("describe_certificate", "get_certificate", "list_tags_for_certificate"):
                self.read("acm", operation, CertificateArn=arn)
        return arns

    def write_hsm_keys(self, cluster_id: str) -> Json:
        cluster = Cluster(self.node, cluster_id)
        cluster.tool("--keygen", "--key-type", "AES:32", "--id", "01", "--label", "aes")
        cluster.tool("--keypairgen", "--key-type", "rsa:2048", "--id", "02", "--label", "rsa")
        return use_hsm_keys(cluster)

    def write_token_keys(self) -> str:
        store = Store(self.api.client("kms"), CustomKeyStoreName="token", CloudHsmClusterId=TOKEN_CLUSTER)
        store.connect()
        symmetric, signing = store.create_key(), store.create_key(KeySpec="RSA_2048", KeyUsage="SIGN_VERIFY")
        self.encrypt(symmetric)
        self.read("kms", "describe_key", KeyId=symmetric)
        self.read("kms", "get_public_key", KeyId=signing)
        self.read("kms", "sign", KeyId=signing, Message=MESSAGE, SigningAlgorithm="RSASSA_PKCS1_V1_5_SHA_256")
        return store.id

    def write_disks(self) -> Json:
        disks = {}
        for name in ("enabled", "disabled"):
            added = json.loads(disk_command(self.node, "add", name, "--allow", "127.0.0.1", "--json"))
            url, point = recovery_url(added["Clevis"]["url"]), new_point()
            disks[name] = {
                "thumbprint": added["Clevis"]["thp"],
                "path": urllib.parse.urlsplit(url).path,
                "point": point,
                "answer": json.loads(send(url, point)[1]),
            }
        disk_command(self.node, "disable", "disabled")
        return disks

    def write_kmip_objects(self, key: str) -> Json:
        """The client's files are in the folder `db`."""
        node, objects = self.node, {}
        with gateway(node.folder, node.data / SOCKET) as server:
            identity = enroll(server, "db", node.nodes.folder, administrator(node), "--key", key)
            with connect(server, identity) as client:
                for name in ("active", "destroyed"):
                    created = create(client, name)
                    objects[name] = {"id": created, "material": material(client, created)}
                client.call("activate", unique_identifier=objects["active"]["id"])
                client.call("destroy", unique_identifier=objects["destroyed"]["id"])
                [opaque] = client.call(
                    "register",
                    object_type=enums.ObjectType.OPAQUE_DATA,
                    opaque_object={"opaque_data_type": enums.OpaqueDataType.NONE, "opaque_data_value": MESSAGE},
                    template_attribute={"attribute": attributes({"Name": "opaque"})},
                )["unique_identifier"]
        return objects | {"opaque": {"id": opaque}}

    def write_parameters(self, key: str) -> str:
        """Returns the name of one with two versions, the first of which has the label `tested`."""
        ssm, name = self.api.client("ssm"), "/shop/db/password"
        secure = {"Type": "SecureString", "KeyId": key}
        ssm.put_parameter(Name=name, Value="first", Description="orders", Tags=tags(), **secure)
        ssm.label_parameter_version(Name=name, Labels=["tested"])
        ssm.put_parameter(Name=name, Value="drei Äpfel", Overwrite=True, **secure)
        ssm.put_parameter(Name="/shop/advanced", Value="long " * 820, Tier="Advanced", **secure)
        ssm.put_parameter(Name="/shop/default-key", Value="value", Type="SecureString")
        ssm.put_parameter(Name="/shop/hosts", Value="a,b", Type="StringList", AllowedPattern="[a-z,]+")
        ssm.put_parameter(Name="plain", Value="text", Type="String")
        for selector in (name, f"{name}:1", f"{name}:tested", "/shop/advanced", "plain"):
            self.read("ssm", "get_parameter", Name=selector, WithDecryption=True)
        self.read("ssm", "get_parameter", Name=name)
        self.read("ssm", "describe_parameters")
        self.read("ssm", "list_tags_for_resource", ResourceType="Parameter", ResourceId=name)
        paging = {"WithDecryption": True, "MaxResults": 1}
        self.page("ssm", "get_parameter_history", "Parameters", Name=name, **paging)
        self.page("ssm", "get_parameters_by_path", "Parameters", Path="/shop", Recursive=True, **paging)
        return name

    def write_slots(self) -> Json:
        server = Server(self.node)
        server.add("officers", *SHARES)
        server.add("passphrase", "--passphrase", secret="correct horse battery")
        server.add("token", "--pkcs11", f"pkcs11:token={LABEL};object=seal")
        server.add("tpm", "--tpm")
        # The keys so far stay under an earlier domain key.
        self.node.command("domain", "rotate")
        return {name: {"kind": slot["kind"], "details": slot["details"]} for name, slot in server.slots().items()}

    def write_alarm(self) -> None:
        """Without samples, its state does not depend on the time."""
        cloudwatch = self.api.client("cloudwatch")
        metric = {"Namespace": NAMESPACE, "MetricName": "Errors", "Statistic": "Sum", "Period": 3600}
        rule = {"EvaluationPeriods": 1, "Threshold": 5, "ComparisonOperator": "GreaterThanThreshold"}
        cloudwatch.put_metric_alarm(AlarmName="Errors", TreatMissingData="ignore", Tags=tags(), **metric, **rule)
        cloudwatch.set_alarm_state(AlarmName="Errors", StateValue="ALARM", StateReason="drill")
        cloudwatch.put_dashboard(DashboardName="shop", DashboardBody='{"widgets": []}')
        self.read("cloudwatch", "describe_alarms")
        self.read("cloudwatch", "get_dashboard", DashboardName="shop")

    def write_trail(self) -> None:
        cloudtrail = self.api.client("cloudtrail")
        cloudtrail.create_trail(Name="audit", S3BucketName="audit", EnableLogFileValidation=True, TagsList=tags())
        cloudtrail.start_logging(Name="audit")
        until(lambda: cloudtrail.get_trail_status(Name="audit"), lambda status: "LatestDeliveryTime" in status)
        self.read("cloudtrail", "describe_trails")


def now() -> str:
    return f"{datetime.datetime.now(datetime.UTC):%Y-%m-%dT%H:%M:%SZ}"


def use_hsm_keys(cluster: Cluster) -> Json:
    """Returns a ciphertext and a signature. Both mechanisms are deterministic."""
    folder = cluster.owner.folder
    (folder / "message").write_bytes(MESSAGE)
    cluster.tool("--encrypt", *AES, "-i", "message", "-o", "ciphertext")
    cluster.tool("--sign", *RSA, "-i", "message", "-o", "signature")
    return {name: (folder / name).read_bytes() for name in ("ciphertext", "signature")}


def write_audit_copy(holder: Node, former: Node) -> str:
    """Lets a node join and leave, and returns a request that only the copy of its log has."""
    holder.nodes.admit(former)
    request = former.connect("kms").generate_random(NumberOfBytes=1)["ResponseMetadata"]["RequestId"]
    wait_for_copy(former, holder)
    former.stop()
    holder.command("node", "remove", former.name)
    return str(request)


def write(name: str, store_version: int, nodes: Nodes) -> None:
    if name.endswith("-etcd"):
        nodes.etcd.start()
    equipment = Equipment(nodes, store_version)
    nodes.admit(node := equipment.attach(add_node(nodes, "a")))
    assert node.status()["upgrade"]["store_version"] == store_version
    writer = ReleaseWriter(node)
    known, files = writer.write_all(), ["secret-officers", "secret-passphrase", "devices", "target", "db"]
    equipment.save()
    if nodes.etcd.processes:
        known["copied_request"] = write_audit_copy(node, equipment.attach(add_node(nodes, "former")))
    else:
        known["backup_checkpoint"] = node.command("audit", "checkpoint")
        node.command("backup", "../backup")
        files.append("backup")
    pack(name, writer, known, *files)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as place, site(pathlib.Path(place)) as started:
        write(sys.argv[1], int(sys.argv[2]), started)
