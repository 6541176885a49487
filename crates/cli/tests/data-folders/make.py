#!/usr/bin/env python3
"""Makes a data folder with a released strongroom, and writes down what that version answers about it.

make.py NAME BINARY dev|server

`dev` has been closed in order, `server` has been killed. Needs Python 3.11 or newer, openssl and tar.
"""

import base64
import datetime
import hashlib
import hmac
import json
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
ACCOUNT, OTHER = "111122223333", "444455556666"
REGION, AWAY = "us-east-1", "eu-west-1"
PASSPHRASE = "correct horse battery"
CLOUDTRAIL = "com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101"
USERS = f"arn:aws:iam::{ACCOUNT}:user/staff/"
TEXTS = re.compile(r"<(\w+)>([^<]+)")
MESSAGE = base64.b64encode(b"kept by a released version").decode()
SIGNERS = [
    ("RSA_2048", "RSASSA_PSS_SHA_256"),
    ("ECC_NIST_P256", "ECDSA_SHA_256"),
    ("ECC_NIST_EDWARDS25519", "ED25519_SHA_512"),
    ("ML_DSA_44", "ML_DSA_SHAKE_256"),
]
CONFIGURATION = """
data = "data"
listen = "127.0.0.1:0"
[delivery]
folder = "trails"
interval_seconds = 1
digest_seconds = 2
"""

Json = dict[str, Any]


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def until(what: str, holds: Callable[[], bool]) -> None:
    """Waits for something that a server does by itself."""
    for _ in range(300):
        if holds():
            return
        time.sleep(0.1)
    sys.exit(f"not within half a minute: {what}")


class Server:
    """A running server, and what is known of its folder."""

    def __init__(self, words: list[str]) -> None:
        self.words = words
        self.credentials = {"root": (ACCOUNT, "test"), "other": (OTHER, "test")}
        self.questions: list[tuple[Json, tuple[str, ...]]] = []
        self.answers: list[Json] = []
        self.requests: list[str] = []
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(self.words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        assert self.process.stdout
        found = re.search(r"http://([^\"/, ]+)", self.process.stdout.readline())
        assert found, "the server did not start"
        self.host = found[1]

    def end(self) -> None:
        self.process.terminate()
        assert self.process.wait(60) == 0

    def send(self, question: Json) -> tuple[int, str]:
        """One signed request."""
        service, operation, region = question["service"], question["operation"], question["region"]
        stamp = datetime.datetime.now(datetime.UTC).strftime("%Y%m%dT%H%M%SZ")
        headers = {"host": self.host, "x-amz-date": stamp}
        if service in ("iam", "sts"):
            version = {"iam": "2010-05-08", "sts": "2011-06-15"}[service]
            body = urllib.parse.urlencode({"Action": operation, "Version": version, **question["input"]}).encode()
            headers["content-type"] = "application/x-www-form-urlencoded"
        else:
            body = json.dumps(question["input"]).encode()
            headers["content-type"] = "application/x-amz-json-1.1"
            headers["x-amz-target"] = {"kms": "TrentService", "cloudtrail": CLOUDTRAIL}[service] + "." + operation
        key_id, secret = self.credentials[question["by"]]
        names = ";".join(sorted(headers))
        lines = "".join(f"{name}:{headers[name]}\n" for name in sorted(headers))
        scope = f"{stamp[:8]}/{region}/{service}/aws4_request"
        request = sha256(f"POST\n/\n\n{lines}\n{names}\n{sha256(body)}".encode())
        key = b"AWS4" + secret.encode()
        for part in scope.split("/"):
            key = hmac.digest(key, part.encode(), "sha256")
        signature = hmac.digest(key, f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{request}".encode(), "sha256").hex()
        headers["authorization"] = (
            f"AWS4-HMAC-SHA256 Credential={key_id}/{scope}, SignedHeaders={names}, Signature={signature}"
        )
        try:
            reply = urllib.request.urlopen(urllib.request.Request(f"http://{self.host}/", body, headers))
        except urllib.error.HTTPError as refusal:
            reply = refusal
        text = reply.read().decode()
        if "security token" not in text:  # Of whoever is not known there is no record.
            self.requests.append(reply.headers["x-amzn-requestid"])
        return reply.status, text

    def do(self, operation: str, given: Json, by: str = "root", region: str = REGION, service: str = "kms") -> Json:
        """What a call answers that must succeed: JSON, or the text of each element of XML."""
        question = {"by": by, "region": region, "service": service, "operation": operation, "input": given}
        status, text = self.send(question)
        assert status == 200, f"{operation}: {text}"
        return dict(TEXTS.findall(text)) if text.startswith("<") else json.loads(text or "{}")

    def note(
        self,
        operation: str,
        given: Json,
        by: str = "root",
        region: str = REGION,
        service: str = "kms",
        only: tuple[str, ...] = (),
    ) -> None:
        """Has `answer` ask this; `only` these members of the reply stay the same."""
        question = {"by": by, "region": region, "service": service, "operation": operation, "input": given}
        self.questions.append((question, only))

    def answer(self) -> None:
        """Asks all questions: what is answered now is what every later version must answer."""
        for question, only in self.questions:
            status, text = self.send(question)
            self.answers.append({**question, "status": status, "reply": read(text, only)})


def read(text: str, only: tuple[str, ...]) -> Json | list[str]:
    """JSON, or the texts of XML in their order, without what differs from call to call."""

    def is_kept(name: str) -> bool:
        return name in only if only else name != "RequestId"

    if text.startswith("<"):
        return [f"<{name}>{value}" for name, value in TEXTS.findall(text) if is_kept(name)]
    return {name: value for name, value in json.loads(text or "{}").items() if is_kept(name)}


def create(server: Server, **given: object) -> str:
    arn: str = server.do("CreateKey", given)["KeyMetadata"]["Arn"]
    return arn


def encrypted(server: Server, key: str, **given: object) -> str:
    blob: str = server.do("Encrypt", {"KeyId": key, "Plaintext": MESSAGE, **given})["CiphertextBlob"]
    return blob


def import_material(server: Server, key: str, material: bytes, **given: object) -> None:
    asked = {"KeyId": key, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"}
    wrapping = server.do("GetParametersForImport", asked)
    with tempfile.NamedTemporaryFile() as public:
        public.write(base64.b64decode(wrapping["PublicKey"]))
        public.flush()
        words = ["openssl", "pkeyutl", "-encrypt", "-pubin", "-keyform", "DER", "-inkey", public.name]
        words += ["-pkeyopt", "rsa_padding_mode:oaep", "-pkeyopt", "rsa_oaep_md:sha256"]
        wrapped = subprocess.run(words, input=material, capture_output=True, check=True).stdout
    usual = {"ExpirationModel": "KEY_MATERIAL_DOES_NOT_EXPIRE", "ImportType": "NEW_KEY_MATERIAL"}
    sent = {"ImportToken": wrapping["ImportToken"], "EncryptedKeyMaterial": base64.b64encode(wrapped).decode()}
    server.do("ImportKeyMaterial", {"KeyId": key, **sent, **usual, **given})


def keys_of_every_kind(server: Server) -> None:
    for spec, algorithm in SIGNERS:
        key = create(server, KeySpec=spec, KeyUsage="SIGN_VERIFY", Description=spec)
        signing = {"KeyId": key, "Message": MESSAGE, "SigningAlgorithm": algorithm}
        server.note("Verify", {**signing, "Signature": server.do("Sign", signing)["Signature"]})
        server.note("GetPublicKey", {"KeyId": key})
    key = create(server, KeySpec="HMAC_256", KeyUsage="GENERATE_VERIFY_MAC")
    server.note("GenerateMac", {"KeyId": key, "Message": MESSAGE, "MacAlgorithm": "HMAC_SHA_256"})
    key = create(server, KeySpec="RSA_2048", KeyUsage="ENCRYPT_DECRYPT")
    oaep = {"EncryptionAlgorithm": "RSAES_OAEP_SHA_256"}
    server.note("Decrypt", {"KeyId": key, "CiphertextBlob": encrypted(server, key, **oaep), **oaep})
    own, peer = (create(server, KeySpec="ECC_NIST_P256", KeyUsage="KEY_AGREEMENT") for _ in range(2))
    public = server.do("GetPublicKey", {"KeyId": peer})["PublicKey"]
    server.note("DeriveSharedSecret", {"KeyId": own, "KeyAgreementAlgorithm": "ECDH", "PublicKey": public})


def rotated_and_imported_keys(server: Server) -> None:
    key = create(server, Description="rotated")
    server.do("EnableKeyRotation", {"KeyId": key, "RotationPeriodInDays": 90})
    blobs = [encrypted(server, key)]
    server.do("RotateKeyOnDemand", {"KeyId": key})
    imported = create(server, Origin="EXTERNAL", Description="imported")
    import_material(server, imported, bytes(range(32)), KeyMaterialDescription="first")
    blobs += [encrypted(server, key), encrypted(server, imported)]
    import_material(server, imported, bytes(range(1, 33)), KeyMaterialDescription="second")
    server.do("RotateKeyOnDemand", {"KeyId": imported})
    for blob in [*blobs, encrypted(server, imported)]:
        server.note("Decrypt", {"CiphertextBlob": blob})
    for one in (key, imported):
        server.note("ListKeyRotations", {"KeyId": one, "IncludeKeyMaterial": "ALL_KEY_MATERIAL"})
    server.note("GetKeyRotationStatus", {"KeyId": key})


def keys_in_two_regions(server: Server) -> None:
    key = create(server, MultiRegion=True)
    server.do("ReplicateKey", {"KeyId": key, "ReplicaRegion": AWAY, "Description": "away"})
    sealed = {"KeyId": key.replace(REGION, AWAY), "CiphertextBlob": encrypted(server, key)}
    server.note("Decrypt", sealed, region=AWAY)


def allow(action: str) -> str:
    statement = {"Effect": "Allow", "Action": action, "Resource": "*"}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def people(server: Server) -> str:
    """Users, groups and policies, and a role, whose ARN it tells."""

    def iam(action: str, **given: object) -> Json:
        return server.do(action, given, service="iam")

    iam("CreateGroup", GroupName="readers")
    iam("PutGroupPolicy", GroupName="readers", PolicyName="decrypt", PolicyDocument=allow("kms:Decrypt"))
    policy = iam("CreatePolicy", PolicyName="keys", PolicyDocument=allow("kms:*"))["Arn"]
    iam("CreatePolicyVersion", PolicyArn=policy, PolicyDocument=allow("kms:Describe*"), SetAsDefault="true")
    for name in ("ann", "bob", "gone"):
        iam("CreateUser", UserName=name, Path="/staff/", **{"Tags.member.1.Key": "name", "Tags.member.1.Value": name})
        iam("AddUserToGroup", UserName=name, GroupName="readers")
        made = iam("CreateAccessKey", UserName=name)
        server.credentials[name] = (made["AccessKeyId"], made["SecretAccessKey"])
    iam("AttachUserPolicy", UserName="ann", PolicyArn=policy)
    iam("PutUserPermissionsBoundary", UserName="bob", PermissionsBoundary=policy)
    iam("UpdateAccessKey", UserName="gone", AccessKeyId=server.credentials["gone"][0], Status="Inactive")
    trust = {"Effect": "Allow", "Principal": {"AWS": USERS + "ann"}, "Action": "sts:AssumeRole"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [trust]})
    role: str = iam("CreateRole", RoleName="auditor", AssumeRolePolicyDocument=document)["Arn"]
    iam("PutRolePolicy", RoleName="auditor", PolicyName="list", PolicyDocument=allow("kms:List*"))
    server.note("GetAccountAuthorizationDetails", {}, service="iam")
    return role


def rights(server: Server, role: str) -> None:
    """A key with a policy and grants; who may use it, and who may not."""
    key = create(server, Description="orders", Tags=[{"TagKey": "team", "TagValue": "orders"}])
    server.do("CreateAlias", {"AliasName": "alias/orders", "TargetKeyId": key})
    document = json.loads(server.do("GetKeyPolicy", {"KeyId": key})["Policy"])
    denied = {"Effect": "Deny", "Principal": {"AWS": USERS + "bob"}, "Action": "kms:ListGrants", "Resource": "*"}
    document["Statement"].append(denied)
    server.do("PutKeyPolicy", {"KeyId": key, "Policy": json.dumps(document)})
    context, root = {"tenant": "7"}, f"arn:aws:iam::{OTHER}:root"
    terms = {"Constraints": {"EncryptionContextSubset": context}, "Name": "decrypt", "RetiringPrincipal": root}
    grant = {"KeyId": key, "GranteePrincipal": root, "Operations": ["Decrypt"], **terms}
    token = server.do("CreateGrant", grant)["GrantToken"]
    server.do("CreateGrant", {"KeyId": key, "GranteePrincipal": USERS + "bob", "Operations": ["Encrypt"]})

    sealed = {"CiphertextBlob": encrypted(server, key, EncryptionContext=context), "EncryptionContext": context}
    session = {"RoleArn": role, "RoleSessionName": "session"}
    for by in ("root", "ann", "bob", "other"):
        server.note("Decrypt", {"KeyId": key, **sealed}, by=by)
        server.note("DescribeKey", {"KeyId": key}, by=by, only=("__type",))
        server.note("Encrypt", {"KeyId": key, "Plaintext": MESSAGE}, by=by, only=("__type",))
        server.note("AssumeRole", session, by=by, service="sts", only=("Arn", "Code"))
    server.note("Decrypt", {"KeyId": key, **sealed}, by="gone")
    server.note("Decrypt", {"KeyId": key, **sealed, "GrantTokens": [token]}, by="other")
    for operation in ("GetKeyPolicy", "ListResourceTags", "ListGrants"):
        server.note(operation, {"KeyId": key})
    server.note("ListRetirableGrants", {"RetiringPrincipal": root}, by="other")


def lists(server: Server) -> None:
    """What there is, after everything else was made."""
    for region in (REGION, AWAY):
        listed = server.do("ListKeys", {}, region=region)["Keys"]
        for key in (one["KeyArn"] for one in listed):
            server.note("DescribeKey", {"KeyId": key}, region=region)
        server.note("ListKeys", {}, region=region)
        server.note("ListAliases", {}, region=region)


def fill(server: Server) -> None:
    keys_of_every_kind(server)
    rotated_and_imported_keys(server)
    keys_in_two_regions(server)
    rights(server, people(server))
    for state, operation in (("disabled", "DisableKey"), ("dying", "ScheduleKeyDeletion")):
        server.do(operation, {"KeyId": create(server, Description=state)})
    lists(server)


def make_dev(binary: str, folder: Path) -> Server:
    """A development server whose clock went ahead: a key was deleted, one rotated by itself, and material expired."""
    server = Server([binary, "dev", "--listen", "127.0.0.1:0", "--json", "--data", str(folder / "data")])
    rotated_and_imported_keys(server)
    deleted, expired = create(server), create(server, Origin="EXTERNAL")
    server.do("ScheduleKeyDeletion", {"KeyId": deleted, "PendingWindowInDays": 7})
    import_material(server, expired, bytes(32), ExpirationModel="KEY_MATERIAL_EXPIRES", ValidTo=time.time() + 8 * 86400)
    words = ["curl", "--silent", "--fail", "--aws-sigv4", f"aws:amz:{REGION}:kms", "--user", f"{ACCOUNT}:test"]
    words += ["--data", '{"advance": "100d"}', f"http://{server.host}/_strongroom/clock"]
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)
    server.note("DescribeKey", {"KeyId": deleted})
    server.note("DescribeKey", {"KeyId": "alias/aws/ebs"})
    fill(server)
    server.end()
    # Another life begins another segment of the audit log.
    server.start()
    server.answer()
    server.end()
    return server


def make_server(binary: str, folder: Path) -> Server:
    """A production server with a trail, two domain keys and a limited account, killed right after a change."""
    config, secret = folder / "c.toml", folder / "passphrase"
    config.write_text(CONFIGURATION)
    secret.write_text(PASSPHRASE)
    (folder / "trails" / "audit").mkdir(parents=True)

    def run(*words: str) -> str:
        command = [binary, *words, "--config", str(config)]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout

    def root(printed: str) -> tuple[str, str]:
        key_id, secret = re.findall(r"AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY)=(\S+)", printed)
        return key_id, secret

    first = run("init", "--passphrase-file", str(secret), "--account", ACCOUNT)
    server = Server([binary, "serve", "--config", str(config)])
    run("unseal", "--secret-file", str(secret))
    server.credentials = {"root": root(first), "other": root(run("account", "create", "--id", OTHER))}
    expired = create(server, Origin="EXTERNAL")
    import_material(server, expired, bytes(32), ExpirationModel="KEY_MATERIAL_EXPIRES", ValidTo=time.time() + 3)
    until("material expires", lambda: state_of(server, expired) == "PendingImport")
    trail(server)
    fill(server)
    run("domain", "rotate")
    limit(server, folder / "guardrail.json", run)
    server.end()
    server.start()
    run("unseal", "--secret-file", str(secret))
    server.answer()
    last = server.do("CreateKey", {"Description": "made last"})
    server.process.kill()
    server.process.wait()
    asked = {"by": "root", "region": REGION, "service": "kms", "operation": "DescribeKey"}
    key = {"KeyId": last["KeyMetadata"]["Arn"]}
    server.answers.append({**asked, "input": key, "status": 200, "reply": last})
    return server


def state_of(server: Server, key: str) -> str:
    state: str = server.do("DescribeKey", {"KeyId": key})["KeyMetadata"]["KeyState"]
    return state


def limit(server: Server, guardrail: Path, run: Callable[..., str]) -> None:
    """Limits the other account, and has its replies wait for the disk."""
    guardrail.write_text(allow("kms:*Key*"))
    run("account", "guardrail", "set", "--account", OTHER, str(guardrail))
    run("account", "audit", OTHER, "--strict", "true")
    key = server.do("CreateKey", {}, by="other")["KeyMetadata"]["Arn"]
    server.note("DescribeKey", {"KeyId": key}, by="other")
    server.note("CreateAlias", {"AliasName": "alias/limited", "TargetKeyId": key}, by="other")


def trail(server: Server) -> None:
    def cloudtrail(operation: str, **given: object) -> Json:
        return server.do(operation, given, service="cloudtrail")

    cloudtrail("CreateTrail", Name="main", S3BucketName="audit", IsMultiRegionTrail=True, EnableLogFileValidation=True)
    selector = {"ReadWriteType": "WriteOnly", "IncludeManagementEvents": True}
    cloudtrail("PutEventSelectors", TrailName="main", EventSelectors=[selector])
    cloudtrail("StartLogging", Name="main")
    until("a digest", lambda: "LatestDigestDeliveryTime" in cloudtrail("GetTrailStatus", Name="main"))
    server.note("GetTrail", {"Name": "main"}, service="cloudtrail")
    server.note("GetEventSelectors", {"TrailName": "main"}, service="cloudtrail")
    server.note("GetTrailStatus", {"Name": "main"}, service="cloudtrail", only=("IsLogging", "StartLoggingTime"))


def write(name: str, kind: str, server: Server, folder: Path) -> None:
    """Packs the data folder, and puts what is known of it beside it."""
    known = {"kind": kind, "credentials": server.credentials, "requests": server.requests}
    lines = ",\n".join(json.dumps(answer) for answer in server.answers)
    (HERE / f"{name}.json").write_text(f'{json.dumps(known)[:-1]}, "questions": [\n{lines}\n]}}\n')
    # The reserve is empty room on the disk; the next start takes it again.
    (folder / "data" / "audit" / "reserve").unlink(missing_ok=True)
    (folder / "data" / "audit" / "pruning-reserve").unlink(missing_ok=True)
    packed = HERE / f"{name}.tar.gz"
    left_out = ["--exclude=*.sock", "--exclude=*-shm", "--owner=0", "--group=0", "--sort=name"]
    subprocess.run(["tar", "-czf", packed, *left_out, "-C", folder, "data"], check=True)
    print(f"{name}: {len(server.answers)} answers, {packed.stat().st_size} bytes")


def main(name: str, binary: str, kind: str) -> None:
    with tempfile.TemporaryDirectory() as place:
        server = {"dev": make_dev, "server": make_server}[kind](binary, Path(place))
        write(name, kind, server, Path(place))


if __name__ == "__main__":
    main(*sys.argv[1:])
