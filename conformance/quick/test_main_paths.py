"""One main path of each AWS service. `cargo xtask test` installs only boto3, the AWS CLI and pytest for them."""

import datetime
import json
import pathlib
import subprocess
import time
from collections.abc import Callable
from typing import TypeVar

import pytest
from clients import ENDPOINT, fresh_account, refused
from dev_server import Client, client

T = TypeVar("T")


@pytest.fixture
def account() -> str:
    return str(fresh_account())


@pytest.fixture
def kms(account: str) -> Client:
    return client(ENDPOINT, "kms", account)


@pytest.fixture
def key(kms: Client) -> str:
    return str(kms.create_key()["KeyMetadata"]["Arn"])


def eventually(read: Callable[[], T]) -> T:
    deadline = time.monotonic() + 120
    while not (value := read()):
        assert time.monotonic() < deadline
        time.sleep(0.2)
    return value


def allow(**statement: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})


def test_kms_decrypts_a_data_key_with_its_context_until_the_key_is_disabled(kms: Client, key: str) -> None:
    context = {"order": "7"}
    data_key = kms.generate_data_key(KeyId=key, KeySpec="AES_256", EncryptionContext=context)
    blob = data_key["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=blob, EncryptionContext=context)["Plaintext"] == data_key["Plaintext"]
    refused(kms.decrypt, "InvalidCiphertextException", CiphertextBlob=blob)
    kms.disable_key(KeyId=key)
    refused(kms.decrypt, "DisabledException", CiphertextBlob=blob, EncryptionContext=context)


def test_iam_and_sts_give_a_user_only_the_permissions_of_its_role(account: str, key: str) -> None:
    iam = client(ENDPOINT, "iam", account)
    user = iam.create_user(UserName="app")["User"]["Arn"]
    trust = allow(Principal={"AWS": user}, Action="sts:AssumeRole")
    role = iam.create_role(RoleName="writer", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    iam.put_role_policy(RoleName="writer", PolicyName="write", PolicyDocument=allow(Action="kms:Encrypt", Resource=key))
    sts = client(ENDPOINT, "sts", iam.create_access_key(UserName="app")["AccessKey"])
    writer = client(ENDPOINT, "kms", sts.assume_role(RoleArn=role, RoleSessionName="job")["Credentials"])
    blob = writer.encrypt(KeyId=key, Plaintext=b"text")["CiphertextBlob"]
    refused(writer.decrypt, "AccessDeniedException", CiphertextBlob=blob)


def test_secrets_manager_keeps_the_current_and_the_previous_value(account: str, key: str) -> None:
    secrets = client(ENDPOINT, "secretsmanager", account)
    secrets.create_secret(Name="password", SecretString="first", KmsKeyId=key)
    secrets.put_secret_value(SecretId="password", SecretString="second")
    assert secrets.get_secret_value(SecretId="password")["SecretString"] == "second"
    assert secrets.get_secret_value(SecretId="password", VersionStage="AWSPREVIOUS")["SecretString"] == "first"


def test_parameter_store_decrypts_a_path_and_an_earlier_version(account: str, key: str) -> None:
    ssm = client(ENDPOINT, "ssm", account)
    for text in ("first", "second"):
        ssm.put_parameter(Name="/shop/password", Value=text, Type="SecureString", KeyId=key, Overwrite=True)
    [found] = ssm.get_parameters_by_path(Path="/shop", WithDecryption=True)["Parameters"]
    assert found["Value"] == "second"
    assert ssm.get_parameter(Name="/shop/password:1", WithDecryption=True)["Parameter"]["Value"] == "first"


def test_s3_serves_an_object_until_its_key_is_disabled(account: str, kms: Client, key: str) -> None:
    s3, place = client(ENDPOINT, "s3", account), {"Bucket": "orders", "Key": "note"}
    s3.create_bucket(Bucket="orders")
    s3.put_object(**place, Body=b"text", ServerSideEncryption="aws:kms", SSEKMSKeyId=key)
    assert s3.get_object(**place)["Body"].read() == b"text"
    kms.disable_key(KeyId=key)
    refused(s3.get_object, "KMS.DisabledException", **place)


def test_a_private_ca_issues_a_certificate_through_acm(account: str, tmp_path: pathlib.Path) -> None:
    pca, acm = client(ENDPOINT, "acm-pca", account), client(ENDPOINT, "acm", account)
    signing = {"SigningAlgorithm": "SHA256WITHECDSA"}
    settings = {"KeyAlgorithm": "EC_prime256v1", "Subject": {"CommonName": "Root"}, **signing}
    made = pca.create_certificate_authority(CertificateAuthorityType="ROOT", CertificateAuthorityConfiguration=settings)
    ca = {"CertificateAuthorityArn": made["CertificateAuthorityArn"]}
    issued = pca.issue_certificate(
        **ca,
        **signing,
        Csr=pca.get_certificate_authority_csr(**ca)["Csr"],
        TemplateArn="arn:aws:acm-pca:::template/RootCACertificate/V1",
        Validity={"Type": "YEARS", "Value": 10},
    )
    root = pca.get_certificate(**ca, CertificateArn=issued["CertificateArn"])["Certificate"]
    pca.import_certificate_authority_certificate(**ca, Certificate=root)
    leaf = acm.request_certificate(**ca, DomainName="web.example.com", KeyAlgorithm="EC_prime256v1")["CertificateArn"]
    (tmp_path / "root").write_text(root)
    (tmp_path / "leaf").write_text(acm.get_certificate(CertificateArn=leaf)["Certificate"])
    verify = ["openssl", "verify", "-CAfile", "root", "-verify_hostname", "web.example.com", "leaf"]
    assert subprocess.check_output(verify, cwd=tmp_path) == b"leaf: OK\n"


def test_cloudhsm_starts_an_hsm_that_requests_the_certificate_of_its_cluster(account: str) -> None:
    api = client(ENDPOINT, "cloudhsmv2", account)
    cluster = api.create_cluster(HsmType="hsm2m.medium", Mode="NON_FIPS", SubnetIds=["subnet-0123abcd"])["Cluster"]
    [zone] = cluster["SubnetMapping"]
    eventually(lambda: api.describe_clusters()["Clusters"][0]["State"] == "UNINITIALIZED")
    api.create_hsm(ClusterId=cluster["ClusterId"], AvailabilityZone=zone)
    request = eventually(lambda: api.describe_clusters()["Clusters"][0].get("Certificates", {}).get("ClusterCsr"))
    verified = subprocess.run(["openssl", "req", "-verify", "-noout"], input=request, text=True, capture_output=True)
    assert "verify OK" in verified.stdout + verified.stderr


def test_cloudtrail_finds_a_call(account: str, kms: Client, key: str) -> None:
    request = kms.disable_key(KeyId=key)["ResponseMetadata"]["RequestId"]
    trail = client(ENDPOINT, "cloudtrail", account)
    by_name = [{"AttributeKey": "EventName", "AttributeValue": "DisableKey"}]
    [event] = eventually(lambda: trail.lookup_events(LookupAttributes=by_name)["Events"])
    assert json.loads(event["CloudTrailEvent"])["requestID"] == request


def test_cloudwatch_adds_up_a_metric(account: str) -> None:
    watch = client(ENDPOINT, "cloudwatch", account)
    now, hour = datetime.datetime.now(datetime.UTC), datetime.timedelta(hours=1)
    watch.put_metric_data(Namespace="Shop", MetricData=[{"MetricName": "Orders", "Values": [3, 4]}])
    query = {"Namespace": "Shop", "MetricName": "Orders", "StartTime": now - hour, "EndTime": now + hour}
    [point] = eventually(lambda: watch.get_metric_statistics(**query, Period=60, Statistics=["Sum"])["Datapoints"])
    assert point["Sum"] == 7


def test_the_tagging_api_tags_and_finds_a_key(account: str, kms: Client, key: str) -> None:
    tagging = client(ENDPOINT, "resourcegroupstaggingapi", account)
    tagging.tag_resources(ResourceARNList=[key], Tags={"team": "shop"})
    assert kms.list_resource_tags(KeyId=key)["Tags"] == [{"TagKey": "team", "TagValue": "shop"}]
    [found] = tagging.get_resources(TagFilters=[{"Key": "team"}])["ResourceTagMappingList"]
    assert found["ResourceARN"] == key
