"""An account with something to show in every view of the console."""

import contextlib
import datetime
import json
import math
import subprocess

import importing
from botocore.exceptions import ClientError
from cluster import ZONES, Cluster
from console_server import DEVELOPMENT_ACCOUNT, TOPIC, Account, ConsoleServer, allow, deny, policy
from key_stores import Store, add_kmsuser, cluster_settings

MARKUP = """<img src=x onerror=alert(1)><b class="injected">&amp;'</b>"""
# Tags cannot contain angle brackets, quotes or ampersands, but they can be URLs.
TAG = "javascript:alert/1/"


class Example(Account):
    """`markup` is appended to every name, description and other free text that the APIs accept it in."""

    def __init__(self, server: ConsoleServer, markup: str = MARKUP) -> None:
        super().__init__(server, DEVELOPMENT_ACCOUNT)
        self.markup = markup
        self.create_identities()
        self.create_keys()
        self.create_key_store()
        self.create_secrets_and_buckets()
        self.create_parameter()
        self.create_authority()
        self.import_certificate()
        self.create_monitoring()
        self.client("cloudtrail").create_trail(Name="evidence", S3BucketName="invoices")
        self.iam.create_open_id_connect_provider(Url="https://login.example.com", ClientIDList=["shop-clients"])
        self.access.allow("alice", "secret", "orders/*")

    def create_identities(self) -> None:
        self.administrator = self.user("alice", allow("*"))
        self.reader = self.user("bob", allow("kms:ListKeys", "kms:DescribeKey", "secretsmanager:GetSecretValue"))
        self.nobody = self.user("carol")
        condition = {"StringNotEquals": {"kms:EncryptionContext:app": f"orders{self.markup}"}}
        self.contractor = self.user("dave", allow("kms:*"), deny("kms:Decrypt", Sid="OnlyOrders", Condition=condition))
        self.application = self.role("orders-api", allow("kms:Encrypt"), description=f"Order service{self.markup}")
        self.backup = self.role("nightly-backup", description="Backup job")
        self.iam.create_group(GroupName="auditors")
        self.iam.put_group_policy(GroupName="auditors", PolicyName="audit", PolicyDocument=policy(allow("iam:Get*")))
        self.iam.add_user_to_group(GroupName="auditors", UserName="alice")
        document = policy(allow("kms:Encrypt"))
        self.iam.create_policy(PolicyName="orders", Description=f"Order keys{self.markup}", PolicyDocument=document)
        self.iam.tag_user(UserName="alice", Tags=[{"Key": "team", "Value": TAG}])

    def create_keys(self) -> None:
        statements = [
            allow("kms:*", Sid="Enable IAM User Permissions", Principal={"AWS": self.id}),
            allow("kms:Decrypt", Sid=f"Analytics{self.markup}", Principal={"AWS": "210987654321"}),
        ]
        self.client("kms", {"AccessKeyId": "210987654321", "SecretAccessKey": "test"}).list_keys()
        tags = [{"TagKey": "team", "TagValue": "payments"}, {"TagKey": "link", "TagValue": TAG}]
        description = f"Customer orders and invoices{self.markup}"
        self.orders = self.key("orders", Description=description, Tags=tags, Policy=policy(*statements))
        self.kms.enable_key_rotation(KeyId=self.orders, RotationPeriodInDays=180)
        self.kms.rotate_key_on_demand(KeyId=self.orders)
        self.kms.create_grant(KeyId=self.orders, Name="backup", GranteePrincipal=self.backup, Operations=["Decrypt"])
        subset = {"EncryptionContextSubset": {"app": f"orders{self.markup}"}}
        self.kms.create_grant(
            KeyId=self.orders, GranteePrincipal=self.application, Operations=["GenerateDataKey"], Constraints=subset
        )
        self.signing = self.key("release-signing", KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")
        self.key("session-tokens", KeySpec="HMAC_256", KeyUsage="GENERATE_VERIFY_MAC")
        disk = {"strongroom:disk": "web-1", "strongroom:disk-networks": "192.0.2.0/24"}
        tags = [{"TagKey": name, "TagValue": value} for name, value in disk.items()]
        self.key("disks/web-1", KeySpec="ECC_NIST_P521", KeyUsage="KEY_AGREEMENT", Tags=tags)
        self.backups = self.key("backups", MultiRegion=True)
        self.kms.replicate_key(KeyId=self.backups, ReplicaRegion="eu-west-1")
        self.kms.disable_key(KeyId=self.key("legacy-reports"))
        self.doomed = self.key("staging-2025")
        self.kms.schedule_key_deletion(KeyId=self.doomed)
        self.unfilled = self.key("partner-import", Origin="EXTERNAL")
        self.imported = self.key("archive", Origin="EXTERNAL")
        expiry = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=20)
        importing.fill(self.kms, self.imported, bytes(range(32)), "RSAES_OAEP_SHA_256", valid_to=expiry)
        self.kms.sign(KeyId=self.signing, Message=b"release", SigningAlgorithm="ECDSA_SHA_256")
        context = {"app": f"billing{self.markup}"}
        encrypted = self.client("kms", self.administrator).encrypt(
            KeyId=self.orders, Plaintext=b"order", EncryptionContext=context
        )
        with contextlib.suppress(ClientError):
            self.client("kms", self.contractor).decrypt(
                CiphertextBlob=encrypted["CiphertextBlob"], EncryptionContext=context
            )
        lookup = [{"AttributeKey": "EventName", "AttributeValue": "Decrypt"}]
        [self.denial] = self.client("cloudtrail").lookup_events(LookupAttributes=lookup)["Events"]

    def create_key_store(self) -> None:
        self.cluster = Cluster(self.server)
        self.cluster.begin(ZONES)
        add_kmsuser(self.cluster)
        self.store = Store(self.kms, **cluster_settings(self.cluster, CustomKeyStoreName=f"vault{self.markup}"))
        self.store.connect()

    def create_secrets_and_buckets(self) -> None:
        secrets = self.client("secretsmanager")
        secrets.create_secret(
            Name="orders/database",
            Description=f"PostgreSQL password{self.markup}",
            KmsKeyId="alias/orders",
            SecretString=f"correct horse{self.markup}",
            Tags=[{"Key": "link", "Value": TAG}],
        )
        secrets.create_secret(Name="ci/deploy-token", SecretBinary=b"\x00\xff")
        s3 = self.client("s3")
        s3.create_bucket(Bucket="invoices")
        rule = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": self.describe(self.orders)["Arn"]}
        rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": rule}]}
        s3.put_bucket_encryption(Bucket="invoices", ServerSideEncryptionConfiguration=rules)
        s3 = self.client("s3", region="eu-west-1")
        s3.create_bucket(Bucket="downloads", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})
        s3.delete_public_access_block(Bucket="downloads")
        public = allow("s3:GetObject", Principal="*", Resource="arn:aws:s3:::downloads/*")
        s3.put_bucket_policy(Bucket="downloads", Policy=policy(public))

    def create_parameter(self) -> None:
        self.client("ssm").put_parameter(
            Name="/orders/api-key",
            Description=f"Payment provider{self.markup}",
            Type="SecureString",
            KeyId="alias/orders",
            Value=f"battery staple{self.markup}",
        )

    def create_authority(self) -> None:
        pca = self.client("acm-pca")
        subject = {"CommonName": f"Root{self.markup}", "Organization": "Example"}
        configuration = {"KeyAlgorithm": "EC_prime256v1", "SigningAlgorithm": "SHA256WITHECDSA", "Subject": subject}
        created = pca.create_certificate_authority(
            CertificateAuthorityConfiguration=configuration, CertificateAuthorityType="ROOT"
        )
        ca = {"CertificateAuthorityArn": created["CertificateAuthorityArn"]}
        issued = pca.issue_certificate(
            **ca,
            Csr=pca.get_certificate_authority_csr(**ca)["Csr"].encode(),
            SigningAlgorithm="SHA256WITHECDSA",
            TemplateArn="arn:aws:acm-pca:::template/RootCACertificate/V1",
            Validity={"Type": "DAYS", "Value": 45},
        )
        certificate = pca.get_certificate(**ca, CertificateArn=issued["CertificateArn"])["Certificate"]
        pca.import_certificate_authority_certificate(**ca, Certificate=certificate.encode())
        self.authority = ca["CertificateAuthorityArn"].split("/")[1]

    def import_certificate(self) -> None:
        command = (
            "openssl req -x509 -newkey ec -pkeyopt group:P-256 -noenc -keyout - -days 90 -subj /CN=shop.example.com"
        )
        printed = subprocess.run(command.split(), capture_output=True, check=True).stdout
        start = printed.index(b"-----BEGIN CERTIFICATE")
        self.client("acm").import_certificate(PrivateKey=printed[:start], Certificate=printed[start:])

    def create_monitoring(self) -> None:
        cloudwatch = self.client("cloudwatch")
        now = datetime.datetime.now(datetime.UTC)
        samples = [
            {
                "MetricName": "Orders",
                "Dimensions": [{"Name": "Shop", "Value": shop}],
                "Timestamp": now - datetime.timedelta(minutes=5 * age),
                "Value": round(scale * (3 + math.sin(age / 4 + scale) + age % 3 / 4)),
            }
            for shop, scale in [("web", 40), ("app", 15)]
            for age in range(36)
        ]
        cloudwatch.put_metric_data(Namespace="Shop", MetricData=samples)
        self.alarm = f"many-orders{self.markup}"
        cloudwatch.put_metric_alarm(
            AlarmName=self.alarm,
            AlarmDescription=f"The shop is busy{self.markup}",
            Namespace="Shop",
            MetricName="Orders",
            Dimensions=[{"Name": "Shop", "Value": "web"}],
            Statistic="Average",
            Period=300,
            EvaluationPeriods=3,
            DatapointsToAlarm=2,
            ComparisonOperator="GreaterThanThreshold",
            Threshold=70,
            AlarmActions=[TOPIC],
        )
        alarm = f"arn:aws:cloudwatch:us-east-1:{self.id}:alarm:{self.alarm}"
        rows = [["Shop", "Orders", "Shop", "web", {"label": f"Web{self.markup}"}], ["...", "app", {"label": "App"}]]
        total = [["Shop", "Orders", "Shop", "web", {"id": "web"}], [{"expression": "web * 2", "label": "Twice"}]]
        text = f"# Shop{self.markup}\nSee the **runbook**, not [this](javascript:alert(1))."
        metric = {"region": "us-east-1", "stat": "Sum"}
        widgets = [
            ("text", 24, 2, {"markdown": text}),
            ("metric", 12, 6, {**metric, "title": f"Orders{self.markup}", "metrics": rows}),
            ("metric", 12, 6, {**metric, "title": "All orders", "metrics": rows, "stacked": True}),
            ("metric", 12, 3, {**metric, "title": "Now", "metrics": total, "view": "singleValue"}),
            ("alarm", 12, 3, {"title": "Alarms", "alarms": [alarm]}),
        ]
        body = [{"type": kind, "width": w, "height": h, "properties": settings} for kind, w, h, settings in widgets]
        cloudwatch.put_dashboard(DashboardName="shop", DashboardBody=json.dumps({"widgets": body}))
