"""Calls on resources and by people, with the names under which a search must find each of them."""

import collections
import contextlib
import csv
import io
import json
import os
import subprocess
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import identity_provider
from access_api import AccessApi
from alarms import refused
from authorities import Authority, csr, new_key, pem
from console_server import Account, Json, allow, policy
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from dev_server import Client

EMAIL, SESSION, SUBJECT = "o'brien@example.com", "o-brien@example.com", "00u1abcd"
LOCAL = "--data=data"
TENANT = "0b9f6c1e-5d0a-4c57-9d1b-3f2a7e8c4d60"


def search(api: AccessApi, **filters: object) -> list[Json]:
    """Returns the CloudTrail events of all pages, none of which may be incomplete."""
    pages = [api.search_events(**filters)]
    while "NextMarker" in pages[-1]:
        pages.append(api.search_events(**filters, Marker=pages[-1]["NextMarker"]))
    assert not any(page.get("Incomplete") for page in pages), filters
    return [json.loads(event["CloudTrailEvent"]) for page in pages for event in page["Events"]]


class NamedEvents:
    """`expected` has the request IDs for each member of SearchEvents and name."""

    def __init__(self, account: Account) -> None:
        self.account = account
        self.requests: list[str] = []
        self.expected: dict[tuple[str, str], set[str]] = collections.defaultdict(set)
        self.repeatable: list[tuple[str, Callable[[], object]]] = []
        # The requests that have only the ARN of an imported certificate.
        self.unnamed: set[str] = set()

    def client(self, service: str, caller: Json | None = None) -> Client:
        def note(parsed: dict[str, Any], **_: object) -> None:
            self.requests.append(parsed["ResponseMetadata"]["RequestId"])

        client = self.account.client(service, caller)
        client.meta.events.register("after-call", note)
        return client

    @contextlib.contextmanager
    def named(self, member: str, *known: str) -> Iterator[list[str]]:
        """The block's calls belong to these names, and to those that it adds."""
        first, names = len(self.requests), list(known)
        yield names
        for name in names:
            self.expected[member, name].update(self.requests[first:])

    def repeatably(self, call: Callable[[], object]) -> None:
        """Makes one call now, and again in `repeat`."""
        call()
        self.repeatable.append((self.requests[-1], call))

    def repeat(self) -> None:
        """Forgets all calls, as pruning does, and makes the repeatable ones again."""
        repeated = {}
        for request, call in self.repeatable:
            call()
            repeated[request] = self.requests[-1]
        for name, requests in self.expected.items():
            self.expected[name] = {repeated[request] for request in requests & repeated.keys()}

    def use_keys(self) -> None:
        kms, stranger = self.client("kms"), self.client("kms", self.account.user("stranger"))
        kms.create_alias(AliasName="alias/backorders", TargetKeyId=kms.create_key()["KeyMetadata"]["Arn"])
        arn = f"arn:aws:kms:us-east-1:{self.account.id}:alias/orders"
        with self.named("Resource", "orders", "alias/orders", arn):
            for point in (kms.create_alias, kms.update_alias):
                key = kms.create_key(Description='=1+1,"<b>"\n')["KeyMetadata"]["KeyId"]
                point(AliasName="alias/orders", TargetKeyId=key)
                ciphertext = kms.encrypt(KeyId=key, Plaintext=b"a")["CiphertextBlob"]
                kms.decrypt(CiphertextBlob=ciphertext)
                refused(stranger.decrypt, "AccessDeniedException", CiphertextBlob=ciphertext)
            kms.re_encrypt(CiphertextBlob=ciphertext, DestinationKeyId="alias/backorders")
            self.repeatably(partial(kms.describe_key, KeyId=key))
            kms.delete_alias(AliasName="alias/orders")
            refused(kms.encrypt, "NotFoundException", KeyId="alias/orders", Plaintext=b"a")
        with self.named("Resource", "db-1", "disks/db-1") as names:
            key = kms.create_key()["KeyMetadata"]["KeyId"]
            kms.create_alias(AliasName="alias/disks/db-1", TargetKeyId=key)
            self.repeatably(partial(kms.describe_key, KeyId=key))
            names += [key, f"key/{key}"]
        for alias in (TENANT, "team/Payroll", "Orders", "staging/orders"):
            with self.named("Resource", alias):
                key = kms.create_key()["KeyMetadata"]["KeyId"]
                kms.create_alias(AliasName=f"alias/{alias}", TargetKeyId=key)
                self.repeatably(partial(kms.describe_key, KeyId=key))
        key, grantee = self.account.key("granted"), self.account.role("grantee")
        with self.named("Resource", "nightly") as names:
            grant = kms.create_grant(KeyId=key, Name="nightly", GranteePrincipal=grantee, Operations=["Decrypt"])
            self.repeatably(partial(kms.list_grants, KeyId=key, GrantId=grant["GrantId"]))
            names.append(grant["GrantId"])

    def sign_in(self) -> None:
        provider = {"Federated": f"arn:aws:iam::{self.account.id}:oidc-provider/{identity_provider.HOST}"}
        condition = {"StringEquals": {f"{identity_provider.HOST}:aud": identity_provider.AUDIENCE}}
        trust = {
            "Effect": "Allow",
            "Principal": provider,
            "Action": "sts:AssumeRoleWithWebIdentity",
            "Condition": condition,
        }
        role = self.account.iam.create_role(RoleName="staff", AssumeRolePolicyDocument=policy(trust))["Role"]
        assume = self.client("sts").assume_role_with_web_identity
        assume(RoleArn=role["Arn"], RoleSessionName="other", WebIdentityToken=identity_provider.token())
        request = {"RoleSessionName": SESSION, "WebIdentityToken": identity_provider.token(SUBJECT, email=EMAIL)}
        shown = f"{provider['Federated']}:{identity_provider.AUDIENCE}:{SUBJECT}"
        with self.named("Principal", EMAIL, SESSION.upper(), SUBJECT, shown):
            refused(assume, "AccessDenied", RoleArn=self.account.role("closed"), **request)
            with self.named("Principal", f"assumed-role/staff/{SESSION}"):
                session = assume(RoleArn=role["Arn"], **request)["Credentials"]
                with self.named("Principal", "staff", "role/staff", role["RoleId"], session["AccessKeyId"]):
                    self.repeatably(self.client("sts", session).get_caller_identity)

    def rename_user(self) -> None:
        user, iam = self.account.user("ann", allow("kms:ListKeys")), self.client("iam")
        kms, user_id = self.client("kms", user), self.account.iam.get_user(UserName="ann")["User"]["UserId"]
        for old, new in [("ann", "anna"), ("anna", "anne"), ("anne", "annie")]:
            with self.named("Principal", "ann", "ANN", "user/team/annie", user["AccessKeyId"]):
                self.repeatably(kms.list_keys)
            with self.named("Resource", user["Arn"], "annie", user_id):
                iam.update_user(UserName=old, NewUserName=new, NewPath="/team/")

    def rotate_own_key(self) -> None:
        user = self.account.user("sam", allow("iam:GetUser", "iam:*AccessKey*"))
        iam = self.client("iam", user)
        with self.named("Resource", "sam", user["Arn"]):
            key = iam.create_access_key()["AccessKey"]["AccessKeyId"]
            iam.update_access_key(AccessKeyId=key, Status="Inactive")
            iam.delete_access_key(AccessKeyId=key)
            refused(iam.list_signing_certificates, "AccessDenied")
            self.repeatably(iam.get_user)
        refused(iam.update_access_key, "ValidationError", UserName="other", AccessKeyId=key, Status="Neither")

    def use_storage(self) -> None:
        secrets, s3 = self.client("secretsmanager"), self.client("s3")
        with self.named("Resource", "db/main") as names:
            arn = secrets.create_secret(Name="db/main", SecretString="a")["ARN"]
            self.repeatably(partial(secrets.get_secret_value, SecretId=arn))
            secrets.batch_get_secret_value(SecretIdList=["db/main"])
            names.append(arn)
        for name in ("DB/main", "db/main-backup", "secret/db/main", "staging/db/main"):
            with self.named("Resource", name):
                partial_arn = secrets.create_secret(Name=name, SecretString="a")["ARN"][:-7]
                self.repeatably(partial(secrets.describe_secret, SecretId=partial_arn))
        with self.named("Resource", bucket := f"logs-{self.account.id}"):
            s3.create_bucket(Bucket=bucket)
            self.repeatably(partial(s3.get_bucket_location, Bucket=bucket))

    def use_iam(self) -> None:
        iam = self.client("iam")
        with self.named("Resource", "admins") as names:
            group = iam.create_group(GroupName="admins")["Group"]
            names += [group["Arn"], group["GroupId"]]
            self.repeatably(partial(iam.get_group, GroupName="admins"))
        with self.named("Resource", "readers") as names:
            created = iam.create_policy(PolicyName="readers", PolicyDocument=policy(allow("kms:List*")))["Policy"]
            self.repeatably(partial(iam.get_policy, PolicyArn=created["Arn"]))
            names.append(created["PolicyId"])
        with self.named("Resource", "deployer", self.account.role("deployer")) as names:
            self.repeatably(partial(iam.get_role, RoleName="deployer"))
            names.append(self.account.iam.get_role(RoleName="deployer")["Role"]["RoleId"])
        with self.named("Resource", "builders") as names:
            profile = iam.create_instance_profile(InstanceProfileName="builders")["InstanceProfile"]
            self.repeatably(partial(iam.get_instance_profile, InstanceProfileName="builders"))
            names.append(profile["InstanceProfileId"])
        with self.named("Resource", "phone") as names:
            serial = iam.create_virtual_mfa_device(VirtualMFADeviceName="phone")["VirtualMFADevice"]["SerialNumber"]
            iam.delete_virtual_mfa_device(SerialNumber=serial)
            names.append(serial)

    def use_monitoring(self) -> None:
        cloudwatch, cloudtrail = self.client("cloudwatch"), self.client("cloudtrail")
        with self.named("Resource", "Too many denials"):
            self.repeatably(partial(cloudwatch.disable_alarm_actions, AlarmNames=["Too many denials"]))
        with self.named("Resource", "overview"):
            self.repeatably(
                partial(cloudwatch.put_dashboard, DashboardName="overview", DashboardBody='{"widgets": []}')
            )
        with self.named("Resource", "archive"):
            self.repeatably(partial(cloudtrail.describe_trails, trailNameList=["archive"]))

    def use_certificates(self) -> None:
        acm, key = self.client("acm"), new_key()
        with self.named("Resource", "Root") as names:
            self.authority = Authority.root(self.client("acm-pca"))
            names.append(self.authority.id)
            self.repeatably(self.authority.describe)
            with self.named("Resource", "Web", "CN=Web", "*.example.com", "*.Example.com") as serials:
                certificate = self.authority.issue(csr(names=("*.example.com",), subject="CN=Web"))
                self.authority.revoke(certificate)
                serials.append(certificate.serial_number.to_bytes(16).hex(":"))
            with self.named("Resource", "mail.example.com"):
                certificate = self.authority.issue(csr(names=("mail.example.com",), subject="CN=Mail", key=key))
        with self.named("Resource", "mail.example.com"):
            private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
            imported = acm.import_certificate(Certificate=pem(certificate), PrivateKey=private)["CertificateArn"]
            self.repeatably(partial(acm.describe_certificate, CertificateArn=imported))
            self.unnamed.add(self.requests[-1])

    def use_everything(self) -> None:
        for use in (
            self.use_keys,
            self.sign_in,
            self.rename_user,
            self.rotate_own_key,
            self.use_storage,
            self.use_iam,
            self.use_monitoring,
            self.use_certificates,
        ):
            use()

    def listed(self, *options: str) -> list[Json]:
        server = self.account.server
        printed = server.run(server.program, "audit", "list", "--json", *options, AWS_ACCESS_KEY_ID=self.account.id)
        return [json.loads(line) for line in printed.splitlines()]

    def export(self, *options: str) -> tuple[set[str], str]:
        """Returns the request IDs in a CSV export, and the reason for which it is incomplete, if any."""
        server = self.account.server
        env = os.environ | {"AWS_ENDPOINT_URL": server.endpoint, "AWS_ACCESS_KEY_ID": self.account.id}
        command = [server.program, "audit", "list", "--format=csv", *options]
        done = subprocess.run(command, env=env, cwd=server.folder, capture_output=True, text=True, check=False)
        rows = list(csv.DictReader(io.StringIO(done.stdout)))
        gap = rows.pop()["time"] if rows and rows[-1]["time"].startswith("INCOMPLETE") else ""
        assert done.returncode == int(bool(gap) and LOCAL not in options), done.stderr
        return {row["request_id"] for row in rows} & set(self.requests), gap

    def names_with_gaps(self, *options: str) -> set[str]:
        """Returns the names whose searches are incomplete. Every other name must find exactly its calls."""
        incomplete = set()
        for (member, name), expected in self.expected.items():
            found, gap = self.export(*options, f"--{member.lower()}", name)
            assert found <= expected if gap else found == expected, (options, member, name)
            if gap:
                incomplete.add(name)
        return incomplete

    def check(self) -> None:
        """Each name finds exactly its calls, through the API and in the data folder."""
        assert self.names_with_gaps() == self.names_with_gaps(LOCAL) == set()
