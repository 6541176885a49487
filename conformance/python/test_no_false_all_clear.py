"""Searches and inventories find what has happened, or say what they cannot know."""

import json
import subprocess
from collections.abc import Callable, Iterator

import kmip_service
import pytest
from access_api import AccessApi
from authorities import Authority
from cluster import SUBNETS, Cluster, until
from console_server import DEVELOPMENT_ACCOUNT, Account, ConsoleServer, Json, allow, policy, running
from key_report import environment, report
from named_events import LOCAL, search


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ConsoleServer]:
    socket = f"--service={DEVELOPMENT_ACCOUNT}.kmip.amazonaws.com={kmip_service.SOCKET}"
    with running(tmp_path_factory.mktemp("clear"), socket) as started:
        yield started


def command(account: Account, *words: str, caller: Json | None = None) -> str:
    server, variables = account.server, environment(account, caller or account.root)
    done = subprocess.run([server.program, *words], env=variables, cwd=server.folder, capture_output=True, text=True)
    return done.stdout + done.stderr


def assume(account: Account, caller: Json, role: str) -> Json:
    return dict(account.client("sts", caller).assume_role(RoleArn=role, RoleSessionName="s-1")["Credentials"])


def test_a_use_of_each_service_is_found_by_person_and_by_resource(server: ConsoleServer) -> None:
    account = Account(server)
    user = account.user("ines", allow("sts:AssumeRole"))
    first, second = account.role("first", allow("*")), account.role("second", allow("*"))
    session = assume(account, assume(account, user, first), second)
    key = account.describe(account.key("orders"))["Arn"]
    account.client("secretsmanager").create_secret(Name="database", SecretString="a")
    account.client("ssm").put_parameter(Name="/app/token", Value="a", Type="SecureString")
    s3, bucket = account.client("s3"), f"invoices-{account.id}"
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="2027/01.pdf", Body=b"a", ServerSideEncryption="aws:kms", SSEKMSKeyId=key)
    account.client("cloudtrail").create_trail(Name="main", S3BucketName="logs")
    authority = Authority.root(account.client("acm-pca"))
    request = {"DomainName": "www.example.com", "CertificateAuthorityArn": authority.arn}
    certificate = account.client("acm").request_certificate(**request)["CertificateArn"]
    cluster = account.client("cloudhsmv2").create_cluster(HsmType="hsm2m.medium", SubnetIds=SUBNETS)
    cluster_id = cluster["Cluster"]["ClusterId"]

    def call(service: str, operation: str, **request: object) -> Callable[[], object]:
        return lambda: getattr(account.client(service, session), operation)(**request)

    api = AccessApi(server.endpoint, account.id)
    uses = [
        ("orders", "Encrypt", call("kms", "encrypt", KeyId=key, Plaintext=b"a")),
        ("database", "GetSecretValue", call("secretsmanager", "get_secret_value", SecretId="database")),
        ("/app/token", "GetParameter", call("ssm", "get_parameter", Name="/app/token", WithDecryption=True)),
        (bucket, "Decrypt", call("s3", "get_object", Bucket=bucket, Key="2027/01.pdf")),
        ("second", "GetRole", call("iam", "get_role", RoleName="second")),
        ("first", "AssumeRole", call("sts", "assume_role", RoleArn=first, RoleSessionName="s-2")),
        ("main", "GetTrailStatus", call("cloudtrail", "get_trail_status", Name="main")),
        (
            "overview",
            "PutDashboard",
            call("cloudwatch", "put_dashboard", DashboardName="overview", DashboardBody='{"widgets": []}'),
        ),
        (
            "Root",
            "GetCertificateAuthorityCertificate",
            call("acm-pca", "get_certificate_authority_certificate", CertificateAuthorityArn=authority.arn),
        ),
        ("www.example.com", "DescribeCertificate", call("acm", "describe_certificate", CertificateArn=certificate)),
        (cluster_id, "ListTags", call("cloudhsmv2", "list_tags", ResourceId=cluster_id)),
        (
            "orders",
            "TagResources",
            call("resourcegroupstaggingapi", "tag_resources", ResourceARNList=[key], Tags={"a": "b"}),
        ),
        ("orders", "ListKeyDependents", lambda: AccessApi(server.endpoint, session).list_key_dependents(key)),
    ]
    for resource, operation, use in uses:
        use()
        event, *_ = search(api, Principal="ines", Resource=resource, Operations=[operation])
        assert event["userIdentity"]["sessionContext"]["startedBy"] == user["Arn"], operation
    for options in ([], ["--format=csv"], [LOCAL]):
        listed = command(account, "audit", "list", "--principal=ines", f"--key={bucket}", *options)
        assert "Decrypt" in listed and user["Arn"] in listed, listed


def test_a_kmip_client_is_found_by_its_name_and_its_object(server: ConsoleServer) -> None:
    account = Account(server, DEVELOPMENT_ACCOUNT)
    client = kmip_service.Client.enroll(account.iam, server.data / kmip_service.SOCKET, "db")
    client.call("Get", UniqueIdentifier=client.create("master"))
    assert search(AccessApi(server.endpoint, account.id), Principal="db", Resource="master", Operations=["Get"])


def test_an_empty_search_says_which_uses_are_not_recorded(server: ConsoleServer) -> None:
    account = Account(server, DEVELOPMENT_ACCOUNT)
    reader, s3 = account.user("reader", allow("s3:*", "kms:ListKeys")), account.client("s3")
    s3.create_bucket(Bucket="plain")
    s3.put_object(Bucket="plain", Key="a", Body=b"a")
    account.client("s3", reader).get_object(Bucket="plain", Key="a")
    account.client("kms", reader).list_keys()
    cluster = Cluster(server)
    cluster.begin(("us-east-1a",))
    for resource in ("plain", cluster.id):
        for options in ([], [LOCAL]):
            printed = command(account, "audit", "list", "--principal=reader", f"--key={resource}", *options)
            assert "are not recorded" in printed, (resource, printed)
    assert "are not recorded" in command(account, "audit", "list", "--principal=reader", "--operation=GetObject")
    assert search(AccessApi(server.endpoint, account.id), Resource="plain", Operations=["DeleteBucket"]) == []


def test_another_account_learns_only_the_ids_behind_a_session(server: ConsoleServer) -> None:
    home, other = Account(server), Account(server)
    role = other.role("guest", allow("kms:ListKeys"))
    trust = policy({"Effect": "Allow", "Principal": {"AWS": home.id}, "Action": "sts:AssumeRole"})
    other.iam.update_assume_role_policy(RoleName="guest", PolicyDocument=trust)
    other.client("kms", assume(home, home.user("erin", allow("sts:*")), role)).list_keys()
    [event] = search(AccessApi(server.endpoint, other.id), Operations=["ListKeys"])
    user_id = home.iam.get_user(UserName="erin")["User"]["UserId"]
    assert event["userIdentity"]["sessionContext"]["startedBy"] == f"{home.id}:{user_id}"
    assert "erin" not in json.dumps(event)


@pytest.mark.parametrize(
    ("context", "name"),
    [({"strongroom:volume": "1"}, "volumes"), ({"strongroom:domain": "1"}, "auto-unseal secret")],
)
def test_the_data_of_a_client_keeps_its_key_needed(server: ConsoleServer, context: Json, name: str) -> None:
    account = Account(server)
    key, api = account.key("disk"), AccessApi(server.endpoint, account.id)
    kms = account.client("kms", account.user("host", allow("kms:*")))
    for value in "123":
        kms.generate_data_key_without_plaintext(
            KeyId=key, NumberOfBytes=32, EncryptionContext=dict.fromkeys(context, value)
        )
    [group] = api.list_key_dependents(key)["Dependents"]
    [resource] = group["Resources"]
    assert f"{name} of user/host" in command(account, "key", "delete", key, "--yes")
    until(api.describe_health, lambda found: any(key in one.get("Cause", "") for one in found))
    command(account, "key", "dismiss", key, resource["Arn"])
    assert api.list_key_dependents(key)["Dependents"] == []


def test_deleting_a_key_shows_its_files_and_its_recent_users(server: ConsoleServer) -> None:
    account = Account(server)
    key, application = account.key("files"), account.user("application", allow("kms:*"))
    assert "no use found" in (unused := command(account, "key", "delete", key)) and "Not checked" in unused
    account.client("kms", application).encrypt(KeyId=key, Plaintext=b"a")
    (server.folder / "notes").write_text("a")
    command(account, "encrypt", "notes", "--key", key)
    printed = command(account, "key", "delete", key)
    assert f"{application['Arn']}, last Encrypt at" in printed and "files of root" in printed
    assert "Not checked" not in printed


def test_inventories_show_the_rotation_of_managed_keys_and_no_signer_for_a_ca(server: ConsoleServer) -> None:
    account = Account(server)
    account.client("secretsmanager").create_secret(Name="a", SecretString="a")
    api, managed = AccessApi(server.endpoint, account.id), account.describe("alias/aws/secretsmanager")["KeyId"]
    [row] = api.search_keys("rotation=on")["Keys"]
    assert (row["KeyId"], row["RotationEnabled"], api.search_keys("rotation=off")["Keys"]) == (managed, True, [])

    signer = account.user("signer", allow("kms:Sign"))
    plain = account.describe(account.key("plain", KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY"))["Arn"]
    Authority.root(account.client("acm-pca"))
    keys = [key for key in report(account, account.root)["keys"] if not key["arn"].endswith(managed)]
    assert {key["arn"] == plain: signer["Arn"] in json.dumps(key["access"]) for key in keys} == {
        True: True,
        False: False,
    }
    for key in keys:
        listed = command(account, "access", "--key", key["arn"])
        assert ("signer" in listed) == (key["arn"] == plain), listed
