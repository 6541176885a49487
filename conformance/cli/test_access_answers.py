"""The commands that say who can use a resource, and who did, include replicas, roles, groups and transit."""

import json
import re
from pathlib import Path

import dev_server
import hvac
import kmip_gateway
import kmip_objects
import kmip_wire
import pytest
import vault_port
from authorities import Authority, Endpoint
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from botocore.httpsession import URLLib3Session
from clients import fresh_account
from console_server import Json, allow, policy
from cryptography.hazmat.primitives import serialization
from deployment import eventually
from dev_server import Client
from moved_clock import MovedClock
from periods import start_period
from workstation import Workstation

AWAY = "eu-west-1"


@pytest.fixture
def me(tmp_path: Path) -> Workstation:
    me = Workstation(tmp_path)
    me.run("user add dave")
    return me


def settings(me: Workstation, user: str = "dave") -> dict[str, str]:
    return dict(re.findall(r"^export (\w+)=(.*)$", (me.folder / f"{user}.env").read_text(), re.MULTILINE))


def client(me: Workstation, service: str, region: str = "us-east-1", user: str = "dave") -> Client:
    found = settings(me, user)
    key = {"AccessKeyId": found["AWS_ACCESS_KEY_ID"], "SecretAccessKey": found["AWS_SECRET_ACCESS_KEY"]}
    return dev_server.client(me.endpoint, service, key, region)


def call_as_dave(me: Workstation, operation: str, request: Json, region: str = "us-east-1") -> Json:
    found = settings(me)
    credentials = Credentials(found["AWS_ACCESS_KEY_ID"], found["AWS_SECRET_ACCESS_KEY"])
    headers = {"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": f"Strongroom.{operation}"}
    signed = AWSRequest("POST", f"{me.endpoint}/", headers, json.dumps(request))
    SigV4Auth(credentials, "strongroom", region).add_auth(signed)
    return dict(json.loads(URLLib3Session().send(signed.prepare()).content))


def give(me: Workstation, *statements: Json) -> None:
    me.client("iam").put_user_policy(UserName="dave", PolicyName="written", PolicyDocument=policy(*statements))


def rows(me: Workstation, option: str, principal: str = "user/dave") -> list[Json]:
    return [row for row in me.json(f"access {option}")["Access"] if row["Principal"] == principal]


def reported(me: Workstation, alias: str) -> dict[str, Json]:
    """Returns the report's rows for a key, by the labels of `access`."""
    [key] = (key for key in me.json("report")["keys"] if f"alias/{alias}" in key["aliases"])
    return {row["principal"].split(":")[-1]: row for row in key["access"]}


def replicated(me: Workstation, kind: str) -> str:
    """Creates the key or secret `orders`, lets Dave use only its replica, and returns the replica's ARN."""
    if kind == "key":
        kms = me.client("kms")
        key = kms.create_key(MultiRegion=True)["KeyMetadata"]["Arn"]
        kms.create_alias(AliasName="alias/orders", TargetKeyId=key)
        arn = kms.replicate_key(KeyId=key, ReplicaRegion=AWAY)["ReplicaKeyMetadata"]["Arn"]
        me.run(f"allow dave --key {arn} --region {AWAY}")
        client(me, "kms", AWAY).encrypt(KeyId=arn, Plaintext=b"a")
    else:
        me.client("secretsmanager").create_secret(Name="orders", SecretString="a", AddReplicaRegions=[{"Region": AWAY}])
        me.run(f"allow dave --secret orders --region {AWAY}")
        arn = client(me, "secretsmanager", AWAY).get_secret_value(SecretId="orders")["ARN"]
    return str(arn)


@pytest.mark.long
def test_unused_lists_a_group_s_permission_that_only_a_colleague_used(me: Workstation) -> None:
    me.run("secret put shop/db", b"a")
    for command in ["group add shop", "group join shop dave", "user add erin --group shop"]:
        me.run(command)
    me.run("allow shop --secret shop/db")
    since = start_period()
    me.run("secret get shop/db", **settings(me, "erin"))
    [finding] = me.json(f"access dave --unused {since}")["Findings"]
    assert (finding["Principal"], finding["Commands"]) == ("group/shop", [])
    assert "not used by user/dave" in finding["Finding"]
    assert me.json(f"access erin --unused {since}")["Findings"] == []
    everyone = me.json(f"access --unused {since}")
    assert everyone["Findings"] == [] and any("members of a group" in text for text in everyone["NotReviewed"])

    me.run("key create --alias orders")
    me.run("allow shop --key orders")
    since = start_period()
    blob = me.client("kms").encrypt(KeyId="alias/orders", Plaintext=b"a")["CiphertextBlob"]
    client(me, "kms", user="erin").decrypt(CiphertextBlob=blob)
    findings = [row["Finding"] for row in me.json(f"access dave --unused {since}")["Findings"]]
    assert "only partly used, and not by user/dave" in findings


@pytest.mark.long
def test_unused_lists_a_permission_that_only_described_its_key(me: Workstation) -> None:
    me.run("key create --alias orders")
    me.run("allow dave --key orders")
    since = start_period()
    client(me, "kms").describe_key(KeyId="alias/orders")
    script = me.run(f"access dave --unused {since}").decode()
    assert "used only for kms:DescribeKey" in script and "No unused permission" not in script
    assert not re.search("^strongroom", script, re.MULTILINE)


@pytest.mark.long
def test_unused_says_what_it_did_not_review_when_it_finds_nothing(me: Workstation) -> None:
    script = me.run("access dave --unused 90d").decode()
    assert re.search("# Not reviewed: .*grants.*other Regions.*\n# No unused permission", script), script


@pytest.mark.parametrize("kind", ["key", "secret"])
def test_revoke_fails_while_a_replica_gives_the_access(me: Workstation, kind: str) -> None:
    replica = replicated(me, kind)
    me.run(f"allow dave --{kind} orders")
    status, _, notes = me.attempt(f"revoke dave --{kind} orders")
    assert (status, f"orders in {AWAY}" in notes) == (1, True), notes
    me.run(f"revoke dave --{kind} {replica if kind == 'key' else 'orders'} --region {AWAY}")
    me.run(f"revoke dave --{kind} orders")


@pytest.mark.parametrize(("kind", "operation"), [("key", "Encrypt"), ("secret", "GetSecretValue")])
@pytest.mark.long
def test_access_and_the_audit_search_find_the_use_of_a_replica(me: Workstation, kind: str, operation: str) -> None:
    replica = replicated(me, kind)
    [row] = rows(me, f"--{kind} orders")
    assert (row["Arn"], bool(row["LastUse"])) == (replica, True)
    printed = me.run(f"audit list --key orders --operation {operation} --json")
    assert [json.loads(line)["awsRegion"] for line in printed.splitlines()] == [AWAY]


@pytest.mark.parametrize(("kind", "operation"), [("key", "Encrypt"), ("secret", "GetSecretValue")])
@pytest.mark.long
def test_a_search_of_the_data_folder_finds_the_use_of_a_replica(tmp_path: Path, kind: str, operation: str) -> None:
    with dev_server.running(tmp_path) as endpoint:
        me = Workstation(tmp_path, endpoint)
        me.run("user add dave")
        primary = replicated(me, kind).replace(AWAY, "us-east-1")
        search = f"audit list --data {tmp_path / 'data'} --json"
        # The records of changes, such as that of the alias, reach the log after the response.
        eventually(lambda: me.run(f"{search} --operation PutUserPolicy"))
        for name in ("orders", primary):
            printed = me.run(f"{search} --key {name} --operation {operation}")
            assert [json.loads(line)["awsRegion"] for line in printed.splitlines()] == [AWAY]


@pytest.mark.long
def test_the_reader_of_a_secret_or_parameter_has_access_only_to_its_key(me: Workstation) -> None:
    for alias in ("values", "idle"):
        me.run(f"key create --alias {alias}")
    me.client("secretsmanager").create_secret(Name="shop/db", SecretString="a", KmsKeyId="alias/values")
    me.client("ssm").put_parameter(Name="/shop/token", Value="a", Type="SecureString", KeyId="alias/values")
    me.run("user add erin")
    me.run("allow erin --key idle")
    me.run("allow dave --secret shop/db --parameter /shop/token --write")
    for alias, expected in [("idle", {"root", "user/erin"}), ("values", {"root"})]:
        listed = {row["Principal"] for row in me.json(f"access --key {alias}")["Access"] if not row.get("Indirect")}
        assert listed == set(reported(me, alias)) == expected
    assert rows(me, "--key idle") == []
    client(me, "secretsmanager").get_secret_value(SecretId="shop/db")
    [row] = rows(me, "--key values")
    assert (row["Actions"], row["Reason"]) == (["kms:Decrypt"], "by reading parameter /shop/token, secret shop/db")
    assert row["Indirect"] and row["LastUse"]
    report = me.json("report")
    for [entry] in (report["secrets"], report["parameters"]):
        assert "user/dave" in [row["principal"].split(":")[-1] for row in entry["access"]]


def test_a_user_of_a_ca_s_key_can_only_verify(me: Workstation) -> None:
    me.run("key create --alias ca --spec ECC_NIST_P256 --usage SIGN_VERIFY")
    me.run("allow dave --key ca")
    key, kms = me.client("kms").describe_key(KeyId="alias/ca")["KeyMetadata"]["Arn"], client(me, "kms")
    request = {"KeyId": key, "Message": b"a", "SigningAlgorithm": "ECDSA_SHA_256"}
    signature = kms.sign(**request)["Signature"]
    Authority.root(me.client("acm-pca"), Tags=[{"Key": "strongroom:key", "Value": key}])
    with pytest.raises(ClientError, match="AccessDenied"):
        kms.sign(**request)
    assert kms.verify(Signature=signature, **request)["SignatureValid"]
    assert reported(me, "ca")["user/dave"]["use"] == ["Verify"]
    assert [row["Actions"] for row in rows(me, "--key ca")] == [["kms:Verify"]]


@pytest.mark.long
@pytest.mark.parametrize(
    "option",
    [
        "--key orders",
        pytest.param("--secret shop/db", marks=pytest.mark.long),
        pytest.param("--parameter /shop/token", marks=pytest.mark.long),
    ],
)
def test_access_lists_who_can_assume_a_role_that_has_it(me: Workstation, option: str) -> None:
    me.run("key create --alias orders")
    me.run("secret put shop/db", b"a")
    me.client("ssm").put_parameter(Name="/shop/token", Value="a", Type="SecureString")
    me.run("user add erin")
    for role, trusted in [("near", "user/dave"), ("far", "role/near")]:
        principal = {"AWS": f"arn:aws:iam::{me.account}:{trusted}"}
        trust = policy({"Effect": "Allow", "Principal": principal, "Action": "sts:AssumeRole"})
        me.client("iam").create_role(RoleName=role, AssumeRolePolicyDocument=trust)
    me.run(f"allow far {option}")
    listed = {(row["Principal"], row.get("Role")) for row in me.json(f"access {option}")["Access"]}
    assert listed == {("root", None), ("role/far", None), ("role/near", "role/far"), ("user/dave", "role/far")}
    assert re.search("^user/dave .* see the role +by assuming role/far", me.run(f"access {option}").decode(), re.M)


@pytest.mark.long
def test_the_hmac_of_transit_is_a_use_of_an_aes_key(tmp_path: Path) -> None:
    with vault_port.running(tmp_path) as port:
        me = Workstation(tmp_path, port.endpoint)
        me.run("user add dave")
        me.run("key create --alias orders")
        give(me, allow("kms:GenerateMac", "kms:DescribeKey"))
        dave = hvac.Client(port.url, me.run("vault-token", **settings(me)).decode().strip())
        assert vault_port.send(dave, "POST transit/hmac/orders", {"input": "YQ=="})[0] == 200
        [row] = rows(me, "--key orders")
        assert (row["Actions"], bool(row["LastUse"])) == (["kms:GenerateMac"], True)
        assert reported(me, "orders")["user/dave"]["use"] == ["GenerateMac"]
        status, _, notes = me.attempt("revoke dave --key orders")
        assert (status, "can still call kms:GenerateMac" in notes) == (1, True), notes


@pytest.mark.long
def test_the_advice_of_unused_breaks_no_transit_call(tmp_path: Path) -> None:
    with vault_port.running(tmp_path) as port:
        me = Workstation(tmp_path, port.endpoint)
        me.run("user add dave")
        me.run("user add lead --administrator")
        owner = hvac.Client(port.url, me.run("vault-token", **settings(me, "lead")).decode().strip())
        calls = []
        for name in ("encrypt", "decrypt", "rewrap", "datakey/plaintext", "datakey/wrapped"):
            key = name.replace("/", "-")
            me.run(f"key create --alias {key}")
            me.run(f"allow dave --key {key}")
            _, reply = vault_port.send(owner, f"POST transit/encrypt/{key}", {"plaintext": "YQ=="})
            sealed = {"ciphertext": reply["ciphertext"]}
            bodies = {"encrypt": {"plaintext": "YQ=="}, "decrypt": sealed, "rewrap": sealed}
            calls.append((f"POST transit/{name}/{key}", bodies.get(name, {})))
        since = start_period()
        dave = hvac.Client(port.url, me.run("vault-token", **settings(me)).decode().strip())
        assert [vault_port.send(dave, *call)[0] for call in calls] == [200] * len(calls)

        advice = re.findall(r"strongroom (revoke .+)", me.run(f"access dave --unused {since}").decode())
        assert any("--narrow-to decrypt-only:" in command for command in advice), advice
        for command in advice:
            me.run(command)
        assert [vault_port.send(dave, *call)[0] for call in calls] == [200] * len(calls)


@pytest.mark.long
def test_the_advice_of_unused_keeps_what_a_change_checked_without_a_record(tmp_path: Path) -> None:
    with vault_port.running(tmp_path) as port:
        me = Workstation(tmp_path, port.endpoint)
        me.run("user add dave")
        me.run("key create --alias own")
        for name in ("secret/shop/db", "other/db"):
            me.run(f"secret put {name}", b"a")
        for option in ("secret/* --write", "secret/* --delete", "other/* --delete", "copied/* --future"):
            me.run(f"allow dave --secret {option}")
        me.run("allow dave --key own")
        give(me, allow("secretsmanager:CreateSecret", "secretsmanager:ReplicateSecretToRegions"))
        dave = hvac.Client(port.url, me.run("vault-token", **settings(me)).decode().strip())

        def work(new_name: str) -> None:
            me.client("secretsmanager").delete_secret(SecretId="secret/shop/db")
            assert vault_port.send(dave, "POST secret/data/shop/db", {"data": {"a": "b"}})[0] == 200
            created = client(me, "secretsmanager").create_secret(
                Name=new_name, KmsKeyId="alias/own", AddReplicaRegions=[{"Region": AWAY}]
            )
            assert [replica["Status"] for replica in created["ReplicationStatus"]] != ["Failed"]

        since = start_period()
        work("copied/first")
        advice = re.findall(r"strongroom (revoke .+)", me.run(f"access dave --unused {since}").decode())
        assert any("other/" in command for command in advice), advice
        for command in advice:
            me.run(command)
        work("copied/second")


def follow_unused(me: Workstation, since: str, options: str = "") -> None:
    output = me.run(f"access dave --unused {since} {options}").decode()
    for command in re.findall(r"strongroom (revoke .+)", output):
        me.run(command)


@pytest.mark.parametrize("permission", ["--key own", "--secret shop/* --write --future"])
@pytest.mark.long
def test_the_advice_of_unused_keeps_the_key_of_an_empty_secret_s_replica(me: Workstation, permission: str) -> None:
    me.run(f"key create --alias own --region {AWAY}")
    me.run("allow dave --secret shop/* --write --future")
    me.run(f"allow dave {permission} --region {AWAY}")
    give(me, allow("secretsmanager:ReplicateSecretToRegions"))
    since = start_period()
    for name in ("shop/first", "shop/second"):
        replica = {"Region": AWAY, "KmsKeyId": "alias/own"}
        client(me, "secretsmanager").create_secret(Name=name, AddReplicaRegions=[replica])
        me.client("secretsmanager").put_secret_value(SecretId=name, SecretString="a")
        assert me.client("secretsmanager", AWAY).get_secret_value(SecretId=name)["SecretString"] == "a"
        follow_unused(me, since, f"--region {AWAY}")


@pytest.mark.parametrize("malformed", ["/shop/other/", "/shop/a b", "/shop/a//b"])
@pytest.mark.long
def test_the_advice_of_unused_breaks_no_batch_with_a_malformed_name(me: Workstation, malformed: str) -> None:
    me.client("ssm").put_parameter(Name="/shop/db", Value="a", Type="String")
    me.run("allow dave --parameter /shop/*")
    since = start_period()
    for _ in range(2):
        assert client(me, "ssm").get_parameters(Names=["/shop/db", malformed])["InvalidParameters"] == [malformed]
        follow_unused(me, since)


@pytest.mark.long
def test_removing_a_user_lists_what_it_made_for_others(me: Workstation) -> None:
    give(me, allow("*"))
    me.run("user add application")
    iam, kms, secrets = client(me, "iam"), client(me, "kms", AWAY), client(me, "secretsmanager")
    partner = "arn:aws:iam::111122223333:root"
    made = iam.create_access_key(UserName="application")["AccessKey"]["AccessKeyId"]
    iam.create_login_profile(UserName="application", Password="A long passw0rd!")
    iam.create_access_key(UserName="dave")
    trust = policy({"Effect": "Allow", "Principal": {"AWS": partner}, "Action": "sts:AssumeRole"})
    iam.create_role(RoleName="visitor", AssumeRolePolicyDocument=trust)
    key = me.client("kms", AWAY).create_key()["KeyMetadata"]["Arn"]
    kms.create_grant(KeyId=key, GranteePrincipal=partner, Operations=["Decrypt"])
    secret = me.client("secretsmanager").create_secret(Name="shop/db", SecretString="a")["ARN"]
    shared = policy(allow("secretsmanager:GetSecretValue", Principal={"AWS": partner}))
    secrets.put_resource_policy(SecretId=secret, ResourcePolicy=shared)

    table = me.run("user remove dave --yes").decode().split("Review these")[1]
    assert {tuple(re.split("  +", line)[:2]) for line in table.splitlines()[2:]} == {
        (f"access key {made}", "application"),
        ("password", "application"),
        ("trust policy", "visitor"),
        (f"grant for {partner}", key),
        ("resource policy", secret),
    }
    assert b"shows no credential, grant or resource policy" in me.run("user remove application --yes")


@pytest.mark.long
def test_explain_takes_a_name_on_the_server_too(tmp_path: Path) -> None:
    with dev_server.running(tmp_path) as endpoint:
        me, other = Workstation(tmp_path, endpoint), Workstation(tmp_path, endpoint)
        me.run("user add dave")
        me.run("key create --alias orders")
        me.run("allow dave --key orders")
        question = f"explain --data {tmp_path / 'data'} --action kms:Decrypt --json --resource"
        for name in ("dave", "user/dave"):
            assert json.loads(me.run(f"{question} alias/orders --principal {name}"))["decision"] == "allowed"
        me.run("user add erin.smith")
        me.run("allow erin.smith --key orders")
        assert json.loads(me.run(f"{question} alias/orders --principal erin.smith"))["decision"] == "allowed"
        assert "no such user or role" in me.attempt(f"{question} alias/orders --principal role/dave")[2]

        other.client("iam").create_user(UserName="dave")
        assert "several users or roles" in me.attempt(f"{question} alias/orders --principal dave")[2]
        arn = me.client("kms").describe_key(KeyId="alias/orders")["KeyMetadata"]["Arn"]
        assert json.loads(me.run(f"{question} {arn} --principal dave"))["decision"] == "allowed"


@pytest.mark.long
def test_access_names_the_former_key_of_an_alias(me: Workstation) -> None:
    me.run("key create --alias orders")
    me.run("allow dave --key orders")
    kms = me.client("kms")
    former = kms.describe_key(KeyId="alias/orders")["KeyMetadata"]["KeyId"]
    assert b"related keys" not in me.run("access --key orders")
    kms.update_alias(AliasName="alias/orders", TargetKeyId=kms.create_key()["KeyMetadata"]["KeyId"])
    assert f"{former} (formerly alias/orders)" in me.run("access --key orders").decode()
    assert rows(me, "--key orders") == [] != rows(me, f"--key {former}")


@pytest.mark.long
def test_revoke_names_the_former_key_that_a_group_without_members_keeps(me: Workstation) -> None:
    for command in ["key create --alias orders", "group add shop", "allow shop --key orders"]:
        me.run(command)
    kms = me.client("kms")
    kms.update_alias(AliasName="alias/orders", TargetKeyId=kms.create_key()["KeyMetadata"]["KeyId"])
    me.run("allow shop --key orders")
    status, _, notes = me.attempt("revoke shop --key orders")
    assert (status, "formerly alias/orders" in notes) == (1, True), notes


def test_explain_takes_the_name_of_a_user_or_role(me: Workstation) -> None:
    me.run("key create --alias orders")
    me.run("role add job --kubernetes shop/job")
    me.run("allow dave --key orders")
    question = "explain --action kms:Decrypt --resource alias/orders --json --principal"
    for name, decision in [("dave", "allowed"), ("user/dave", "allowed"), ("job", "implicit-deny")]:
        _, output, notes = me.attempt(f"{question} {name}")
        assert output and json.loads(output)["decision"] == decision, notes
    assert "nobody" in me.refused(f"{question} nobody")


@pytest.mark.parametrize("region", ["us-east-1", AWAY])
@pytest.mark.long
def test_a_search_by_person_is_complete_if_they_called_in_only_one_region(me: Workstation, region: str) -> None:
    kms = me.client("kms")
    key = kms.create_key(MultiRegion=True)["KeyMetadata"]["KeyId"]
    kms.replicate_key(KeyId=key, ReplicaRegion=AWAY)
    give(me, allow("kms:Encrypt"))
    client(me, "kms", region).encrypt(KeyId=key, Plaintext=b"a")
    printed = me.run(f"audit list --key {key} --principal dave --json")
    assert [json.loads(line)["awsRegion"] for line in printed.splitlines()] == [region]
    assert "Check its spelling" in me.attempt(f"audit list --key {key} --principal dvae")[2]
    assert "incomplete" not in me.run("user remove dave --yes").decode()


@pytest.mark.long
def test_the_report_does_not_call_verifying_all_uses_of_a_ca_s_key(me: Workstation) -> None:
    give(me, allow("kms:*"))
    Authority.root(me.client("acm-pca"))
    [row] = (line for line in me.run("report").decode().splitlines() if re.match("access,.*user/dave", line))
    assert "user/dave,Verify," in row
    [key] = me.json("report")["keys"]
    assert "administers-and-uses" not in [finding["type"] for finding in key["findings"]]


@pytest.mark.parametrize("name", ["SecretARN", "PARAMETER_ARN"])
@pytest.mark.long
def test_a_direct_call_with_the_context_of_a_service_is_a_use_of_the_key(me: Workstation, name: str) -> None:
    me.run("key create --alias orders")
    give(me, allow("kms:Encrypt", Condition={"StringEquals": {f"kms:EncryptionContext:{name}": "a"}}))
    client(me, "kms").encrypt(KeyId="alias/orders", Plaintext=b"a", EncryptionContext={name: "a"})
    assert reported(me, "orders")["user/dave"]["use"] == ["Encrypt"]
    assert [row["Actions"] for row in rows(me, "--key orders")] == [["kms:Encrypt"]]
    assert me.attempt("revoke dave --key orders")[0] == 1


@pytest.mark.long
def test_access_and_the_report_agree_on_an_aws_managed_key(me: Workstation) -> None:
    me.run("secret put shop/db", b"a")
    me.run("allow dave --secret shop/db")
    me.run("user add erin")
    listed = {row["Principal"] for row in me.json("access --key alias/aws/secretsmanager")["Access"]}
    assert listed == set(reported(me, "aws/secretsmanager"))


@pytest.mark.long
def test_removing_a_user_lists_a_key_that_it_created_with_a_policy(me: Workstation) -> None:
    give(me, allow("kms:*"))
    shared = policy(allow("kms:*", Principal={"AWS": [me.account, "111122223333"]}))
    key = client(me, "kms").create_key(Policy=shared)["KeyMetadata"]["Arn"]
    assert re.search(f"^key policy +{key}", me.run("user remove dave --yes").decode(), re.MULTILINE)


@pytest.mark.long
def test_removing_a_user_lists_the_permissions_that_it_gave(me: Workstation) -> None:
    give(me, allow("*"))
    me.run("user add erin")
    me.run("key create --alias orders")
    me.run("allow erin --key orders", **settings(me))
    printed = me.run("user remove dave --yes").decode()
    assert re.search("^inline policy .* erin", printed, re.MULTILINE) and "`strongroom access NAME`" in printed


def test_access_says_that_another_account_has_a_copy(me: Workstation) -> None:
    other, secrets = str(fresh_account()), me.client("secretsmanager")
    shared = policy(allow("kms:*", Principal={"AWS": [me.account, other]}))
    theirs = dev_server.client(me.endpoint, "kms", other).create_key(Policy=shared)["KeyMetadata"]["Arn"]
    ours = me.client("kms").create_key()["KeyMetadata"]["Arn"]
    primary = secrets.create_secret(Name="app", SecretString="a", KmsKeyId=ours)["ARN"]
    guest = dev_server.client(me.endpoint, "secretsmanager", other)
    copy = guest.create_secret(Name="copy", CrossAccountPrimaryARN=primary, KmsKeyId=theirs)["ARN"]
    secrets.associate_cross_account_replica(
        SecretId=primary, CrossAccountReplicaARN=copy, ReplicaRestriction="NoRestriction"
    )
    assert "Another account has a copy of app" in str(me.json("access --secret app")["Notes"])


def test_access_omits_a_replica_in_a_region_that_the_caller_is_denied(me: Workstation) -> None:
    replicated(me, "key")
    elsewhere = {"StringNotEquals": {"aws:RequestedRegion": "us-east-1"}}
    give(me, allow("*"), allow("*", Condition=elsewhere) | {"Effect": "Deny"})
    answer = json.loads(me.run("access --key orders --json", **settings(me)))
    assert answer["Access"] and not any(AWAY in row["Arn"] for row in answer["Access"])
    assert f"you lack strongroom:ListEffectiveAccess in {AWAY}" in str(answer["Notes"])


def test_ones_own_access_does_not_reveal_whether_a_resource_exists(me: Workstation) -> None:
    for name in ("shop/db", "payroll/there"):
        me.client("secretsmanager").create_secret(Name=name, SecretString="a")
    me.run("allow dave --secret shop/db")
    actions = ["secretsmanager:DeleteSecret", "secretsmanager:GetSecretValue"]

    def denied(name: str) -> list[str]:
        arn = f"arn:aws:secretsmanager:us-east-1:{me.account}:secret:{name}"
        return list(call_as_dave(me, "DescribeOwnAccess", {"Resource": arn, "Actions": actions})["DeniedActions"])

    assert denied("payroll/there") == denied("payroll/absent") == actions
    assert denied("shop/db") == actions[:1]


@pytest.mark.parametrize("kind", ["key", "secret"])
@pytest.mark.long
def test_an_owner_s_list_of_uses_names_replicas_or_says_that_it_omits_them(me: Workstation, kind: str) -> None:
    replica, request = replicated(me, kind), {"Resource": {"Type": kind, "Name": "orders"}}
    me.run(f"allow dave --{kind} orders --share")
    page = call_as_dave(me, "ListResourceUses", request)
    assert ("ReplicaArns" in page, AWAY in str(page["IncompleteReasons"])) == (False, True)
    me.run(f"allow dave --{kind} {replica if kind == 'key' else 'orders'} --share --region {AWAY}")
    page = call_as_dave(me, "ListResourceUses", request)
    assert (page["ReplicaArns"], AWAY in str(page.get("IncompleteReasons"))) == ([replica], False)


@pytest.mark.parametrize(
    "session", ["assumed-role/job/nightly", pytest.param("federated-user/nightly", marks=pytest.mark.long)]
)
def test_a_grant_for_a_session_on_a_secret_s_key_is_access_of_whoever_starts_it(me: Workstation, session: str) -> None:
    key = me.client("kms").create_key()["KeyMetadata"]["Arn"]
    me.client("secretsmanager").create_secret(Name="db", SecretString="a", KmsKeyId=key)
    trust = policy({"Effect": "Allow", "Principal": {"AWS": me.account}, "Action": "sts:AssumeRole"})
    role = me.client("iam").create_role(RoleName="job", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    reads = policy(allow("secretsmanager:GetSecretValue"))
    me.client("iam").put_role_policy(RoleName="job", PolicyName="read", PolicyDocument=reads)
    give(me, allow("sts:*"))
    grantee = f"arn:aws:sts::{me.account}:{session}"
    me.client("kms").create_grant(KeyId=key, GranteePrincipal=grantee, Operations=["Decrypt"])
    if session.startswith("assumed"):
        started = client(me, "sts").assume_role(RoleArn=role, RoleSessionName="nightly")
        assert dev_server.client(me.endpoint, "secretsmanager", started["Credentials"]).get_secret_value(SecretId="db")
        option = "--secret db"
    else:
        started = client(me, "sts").get_federation_token(Name="nightly")
        blob = me.client("kms").encrypt(KeyId=key, Plaintext=b"a")["CiphertextBlob"]
        assert dev_server.client(me.endpoint, "kms", started["Credentials"]).decrypt(CiphertextBlob=blob)
        option = f"--key {key}"
    assert rows(me, option)
    status, output, notes = me.attempt(f"revoke dave {option}")
    assert (status, grantee in output.decode() + notes) == (1, True), notes


@pytest.mark.long
def test_unused_spares_the_levels_that_an_owner_gives(me: Workstation) -> None:
    me.run("secret put shop/db", b"a")
    me.run("secret put other", b"a")
    for command in ("group add leads", "group join leads dave", "allow leads --secret shop/* --share"):
        me.run(command)
    me.run("allow dave --secret shop/* --secret other --write")
    since = start_period()
    printed = me.run(f"access dave --unused {since}").decode()
    assert ("--secret other" in printed, "--secret 'shop/" in printed) == (True, False), printed


@pytest.mark.long
def test_unused_names_what_it_spares_for_an_owner_until_the_share_ends(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = MovedClock(tmp_path)
    monkeypatch.setenv("STRONGROOM", clock.program)
    with dev_server.running(tmp_path) as endpoint:
        me = Workstation(tmp_path, endpoint)
        for command in ("group add team", "user add dave --group team", "allow team --secret shop/* --write"):
            me.run(command)
        me.run("allow dave --secret shop/* --share --for 90s")
        since = start_period()
        answer = me.json(f"access team --unused {since}")
        assert (answer["Findings"], "an owner shares from it" in str(answer["Undetermined"])) == ([], True)
        # The server would not believe a larger step.
        clock.set_ahead(100)
        answer = me.json(f"access team --unused {since}")
        assert (len(answer["Findings"]), answer["Undetermined"]) == (1, [])


@pytest.mark.long
def test_unused_names_every_permission_that_it_has_not_shown_to_be_needed(me: Workstation) -> None:
    names = ["one", "wide", "written", "listed", "idle", *(f"many/{number}" for number in range(6))]
    for name in names:
        me.client("secretsmanager").create_secret(Name=name, SecretString="a")
    me.run("allow dave --secret one")
    since = start_period()
    client(me, "secretsmanager").get_secret_value(SecretId="one")
    assert "No unused permission" in me.run(f"access dave --unused {since}").decode()

    for options in ("--secret many/*", "--secret listed --list", f"--secret far --future --region {AWAY}"):
        me.run(f"allow dave {options}")
    written = f"arn:aws:secretsmanager:us-east-1:{me.account}:secret:written-??????"
    give(me, allow("secretsmanager:GetSecretValue", "secretsmanager:DeleteSecret", Resource=written), allow("iam:*"))
    since = start_period()
    for name in ["one", "written", "listed", *names[-6:]]:
        client(me, "secretsmanager").get_secret_value(SecretId=name)
    answer = me.json(f"access dave --unused {since}")
    assert answer["Findings"] == []
    assert {row["Permission"] for row in answer["Undetermined"]} == {
        "secret many/* (read)",
        "secret listed (list)",
        f"secret far (read) in {AWAY}",
        "statement 1 of written",
        "policy written",
    }
    script = me.run(f"access dave --unused {since}").decode()
    assert "No unused permission" not in script and "# Not reviewed: user/dave: secret many/* (read)" in script


@pytest.mark.parametrize("holder", ["dave", "team"])
@pytest.mark.parametrize(("kind", "other", "root"), [("secret", "parameter", ""), ("parameter", "secret", "/")])
@pytest.mark.long
def test_unused_keeps_a_prefix_whose_names_were_listed(
    me: Workstation, holder: str, kind: str, other: str, root: str
) -> None:
    me.run("group add team")
    me.run("group join team dave")
    for name in ("seen/db", "read/db", "read/mail"):
        me.run(f"{kind} put {root}{name}", b"a")
    me.run(f"allow {holder} --{kind} {root}seen/* --{kind} {root}read/* --write")
    me.run(f"allow {holder} --{other} {'' if root else '/'}seen/* --future")
    since = start_period()
    names = me.run(f"{kind} list", **settings(me))
    assert b"read/mail" in names
    me.run(f"{kind} get {root}read/db", **settings(me))

    findings = me.json(f"access dave --unused {since}")["Findings"]
    [seen] = (row for row in findings if row["Permission"].startswith(f"{kind} {root}seen/"))
    assert (seen["Commands"], "only to list" in seen["Finding"]) == ([], True)
    for command in (command for row in findings for command in row["Commands"]):
        me.run(command.removeprefix("strongroom "))
    assert me.run(f"{kind} list", **settings(me)) == names
    left = {(row["Type"], row["Level"]) for row in call_as_dave(me, "DescribeOwnAccess", {})["Permissions"]}
    assert left == {(kind, "write"), (kind, "read")}


@pytest.mark.long
@pytest.mark.parametrize("holder", ["dave", pytest.param("team", marks=pytest.mark.long)])
@pytest.mark.parametrize(
    ("kind", "other", "root"),
    [("secret", "parameter", ""), pytest.param("parameter", "secret", "/", marks=pytest.mark.long)],
)
@pytest.mark.parametrize(
    ("start", "kept"),
    [
        pytest.param("", {"a/db", "b/*", "c/db"}, marks=pytest.mark.long),
        ("a/", {"a/db"}),
        ("b/empty/", {"b/*"}),
        pytest.param("d/", set(), marks=pytest.mark.long),
    ],
)
def test_unused_keeps_exactly_the_permissions_on_which_a_listing_depends(
    me: Workstation, holder: str, kind: str, other: str, root: str, start: str, kept: set[str]
) -> None:
    for command in ("group add team", "group join team dave", f"allow {holder} --{other} a/db --future"):
        me.run(command)
    for name in ("a/db", "b/db", "c/db"):
        me.run(f"{kind} put {root}{name}", b"a")
    me.run(f"allow {holder} --{kind} {root}a/db --{kind} {root}b/* --{kind} {root}c/db")
    since = start_period()
    listing = f"{kind} list {start and root + start}".strip()
    status, names, _ = me.attempt(listing, **settings(me))
    # Without a permission on any of these names, an empty list would be a false all-clear.
    assert (status == 0, b"a/db" in names) == (bool(kept), "a/db" in kept)

    for row in me.json(f"access dave --unused {since}")["Findings"]:
        for command in row["Commands"]:
            me.run(command.removeprefix("strongroom "))
    left = call_as_dave(me, "DescribeOwnAccess", {})["Permissions"]
    assert {(row["Type"], row["Name"]) for row in left} == {(kind, root + name) for name in kept}
    assert me.attempt(listing, **settings(me))[:2] == (status, names)


def test_own_access_has_only_the_names_that_are_asked_for(me: Workstation) -> None:
    me.run("allow dave --secret shop/* --secret web/* --parameter /shop/* --future")
    for request, expected in [
        ({"Type": "secret"}, ["shop/*", "web/*"]),
        ({"Type": "key"}, []),
        ({"Prefix": "shop/d"}, ["/shop/*", "shop/*"]),
        ({"Type": "secret", "Prefix": "w"}, ["web/*"]),
    ]:
        assert sorted(row["Name"] for row in call_as_dave(me, "DescribeOwnAccess", request)["Permissions"]) == expected


@pytest.mark.long
def test_unused_credits_a_listing_to_its_member_and_prefix_alone(me: Workstation) -> None:
    for command in ("group add team", "group join team dave", "user add erin --group team"):
        me.run(command)
    me.run("secret put shop/db", b"a")
    me.run("allow team --secret shop/* --parameter /shop/* --future")
    give(me, allow("*"))
    since = start_period()
    assert call_as_dave(me, "ListOwnNames", {"Type": "secret", "Prefix": "shop/*"})["Names"] == ["shop/db"]
    assert "Names" not in call_as_dave(me, "ListOwnNames", {"Type": "parameter", "Prefix": "//shop/*"})

    def findings(user: str) -> dict[str, str]:
        return {row["Permission"]: row["Finding"] for row in me.json(f"access {user} --unused {since}")["Findings"]}

    of_dave = findings("dave")
    assert of_dave["secret shop/* (read)"].startswith("used only to list its names;")
    assert of_dave["parameter /shop/* (read)"] == "not used"
    withheld = me.json(f"access dave --unused {since}")["Undetermined"]
    [written] = (row for row in withheld if row["Permission"] == "statement 1 of written")
    assert not written.get("Used")
    assert "and not by user/erin" in findings("erin")["secret shop/* (read)"]


@pytest.mark.long
def test_unused_keeps_a_level_for_a_call_that_only_its_conditional_statement_allows(me: Workstation) -> None:
    me.run("secret put shop/db", b"a")
    me.run("allow dave --secret shop/db --write")
    since = start_period()
    tags = [{"Key": "strongroom:keep-versions", "Value": "true"}]
    client(me, "secretsmanager").tag_resource(SecretId="shop/db", Tags=tags)
    answer = me.json(f"access dave --unused {since}")
    assert (answer["Findings"], len(answer["Undetermined"])) == ([], 1)


def test_a_folder_s_access_has_a_written_wildcard_on_future_names(me: Workstation) -> None:
    me.run("secret put shop/db", b"a")
    give(me, allow("secretsmanager:GetSecretValue", Resource="arn:aws:secretsmanager:*:*:secret:*/prod/*"))
    assert [row["Name"] for row in rows(me, "--secret shop/*")] == ["shop/*/prod/*"]


@pytest.mark.long
def test_removing_a_user_searches_a_region_without_keys_or_permissions(me: Workstation) -> None:
    me.client("ssm", AWAY).put_parameter(Name="host", Value="a", Type="String")
    give(me, allow("ssm:*", "s3:*"))
    client(me, "ssm", AWAY).get_parameter(Name="host")
    s3, bucket = client(me, "s3", "eu-north-1"), f"left-{me.account}"
    s3.create_bucket(Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": "eu-north-1"})
    shared = allow("s3:GetObject", Principal={"AWS": "111122223333"}, Resource=f"arn:aws:s3:::{bucket}/*")
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(shared))
    printed = me.run("user remove dave --yes").decode()
    assert re.search(f"^parameter +/host +{AWAY}", printed, re.MULTILINE), printed
    assert re.search(f"^bucket policy +{bucket}", printed, re.MULTILINE), printed
    assert "following lists" not in printed


@pytest.mark.long
def test_removing_a_user_lists_the_kmip_keys_that_it_got(tmp_path: Path) -> None:
    with kmip_gateway.development(tmp_path) as server:
        me = Workstation(tmp_path, server.endpoint)
        me.environment["AWS_ACCESS_KEY_ID"] = "test"
        with kmip_wire.connect(server.gateway, server.enroll("db")) as connection:
            fetched, kept = (kmip_objects.create(connection, name) for name in ("fetched", "kept"))
            kmip_objects.material(connection, fetched)
        printed = me.run("user remove db --yes").decode()
    assert re.search(f"^KMIP object +db/{fetched}", printed, re.MULTILINE) and kept not in printed, printed


@pytest.mark.long
def test_removing_a_user_lists_the_certificates_whose_private_keys_it_knows(me: Workstation) -> None:
    give(me, allow("acm:*"))
    authority, acm = Authority.root(me.client("acm-pca")), client(me, "acm")
    exported, kept = (
        me.client("acm").request_certificate(DomainName=name, CertificateAuthorityArn=authority.arn)["CertificateArn"]
        for name in ("shop.example.com", "kept.example.com")
    )
    acm.get_certificate(CertificateArn=kept)
    found = acm.export_certificate(CertificateArn=exported, Passphrase=b"correct horse")
    key = serialization.load_pem_private_key(found["PrivateKey"].encode(), b"correct horse").private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    chain = found["CertificateChain"]
    imported = acm.import_certificate(Certificate=found["Certificate"], PrivateKey=key, CertificateChain=chain)
    printed = me.run("user remove dave --yes").decode()
    assert set(re.findall(r"^certificate +(\S+)", printed, re.MULTILINE)) == {exported, imported["CertificateArn"]}
    assert "may also know data keys" in printed


@pytest.mark.long
def test_removing_a_user_lists_its_issued_certificates_and_acme_credentials(tmp_path: Path) -> None:
    with dev_server.running(tmp_path, "--acme", "127.0.0.1:0") as endpoint:
        me = Workstation(tmp_path, endpoint)
        me.run("user add dave")
        give(me, allow("*"))
        root = Authority.root(me.client("acm-pca"))
        serial = Authority(client(me, "acm-pca"), root.arn, root.signing).issue().serial_number
        binding = Endpoint(client(me, "acm"), me.client("iam"), root).binding
        printed = me.run("user remove dave --yes").decode()
        assert re.search(f"^issued certificate +{root.arn}/certificate/0*{serial:x}", printed, re.MULTILINE), printed
        assert re.search(f"^ACME credentials +{binding}", printed, re.MULTILINE), printed
        [command] = re.findall("were examined.* `strongroom (audit list .*)`", printed)
        assert b"CreateAcmeEndpoint" in me.run(command.replace("REGION", "us-east-1"))


@pytest.mark.long
def test_unused_lists_a_partly_used_permission_that_ends_without_a_lasting_replacement(me: Workstation) -> None:
    me.run("secret put shop/db", b"a")
    me.run("allow dave --secret shop/* --write --for 300d")
    since = start_period()
    me.run("secret get shop/db", **settings(me))
    [finding] = me.json(f"access dave --unused {since}")["Findings"]
    assert (finding["Finding"].startswith("only partly used"), finding["Commands"]) == (True, [])


@pytest.mark.parametrize("actions", [["*"], ["secretsmanager:DescribeSecret", "secretsmanager:GetSecretValue"]])
@pytest.mark.long
def test_unused_lists_a_written_statement_that_no_command_can_narrow(me: Workstation, actions: list[str]) -> None:
    me.run("secret put shop/db", b"a")
    # A statement that may allow the use of any key gets no advice.
    give(me, allow(*actions, Resource="arn:aws:secretsmanager:*:*:secret:*" if actions == ["*"] else "*"))
    since = start_period()
    client(me, "secretsmanager").describe_secret(SecretId="shop/db")
    if actions == ["*"]:
        client(me, "secretsmanager").create_secret(Name="shop/new", SecretString="a")
    answer = me.json(f"access dave --unused {since}")
    assert len(answer["Findings"]) == 1 and "policy written" in str(answer["Undetermined"])
