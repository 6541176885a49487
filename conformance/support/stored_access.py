"""The data from stored version 3 on: permissions of `allow`, ended sessions and imported transit keys.

The server must have a Vault port.
"""

import base64
import os
import shlex
import subprocess

import hvac
import openbao
from authorities import policy, refused
from nodes import ACCOUNT, REGION, Client
from stored_folder import MESSAGE
from stored_services import Api, Json
from vault_port import send

TEXT = base64.b64encode(MESSAGE).decode()
TRANSIT_KEYS: dict[str, Json] = {
    "ledger": {},
    "receipts": {"type": "ecdsa-p256"},
    "cookies": {"type": "hmac", "key_size": 32},
}
VERSIONS = 3
# Dave reads the first secret by his own permission, the second through his group, and the third for `HOURS`.
OWN, OF_GROUP, TEMPORARY, UNSHARED = "team/own", "team/group/db", "team/temporary", "team/unshared"
HOURS = 8


def command(api: Api, line: str, caller: str = "root", status: int = 0, **variables: str) -> str:
    """Returns the standard output of a command that must succeed, and the standard error of one that must fail."""
    keys, node = api.credentials[caller], api.node
    variables |= {"AWS_ACCESS_KEY_ID": keys["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": keys["SecretAccessKey"]}
    environment = os.environ | {"AWS_ENDPOINT_URL": node.endpoint} | variables
    words = [node.program, *shlex.split(line)]
    done = subprocess.run(words, env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stderr if status else done.stdout


def add_user(api: Api, name: str) -> None:
    iam = api.client("iam")
    iam.create_user(UserName=name)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    api.credentials[name] = {member: key[member] for member in ("AccessKeyId", "SecretAccessKey")}


def write_permissions(api: Api) -> None:
    """Dave and Erin each assume the role `deploy`, and Erin is removed."""
    for name in (OWN, OF_GROUP, TEMPORARY, UNSHARED):
        api.client("secretsmanager").create_secret(Name=name, SecretString=name)
    api.client("ssm").put_parameter(Name="/team/token", Value="token", Type="SecureString")
    iam, users = api.client("iam"), ("dave", "erin")
    for name in users:
        add_user(api, name)
    command(api, "group add staff")
    iam.add_user_to_group(GroupName="staff", UserName="dave")
    trusted = {"AWS": [f"arn:aws:iam::{ACCOUNT}:user/{name}" for name in users]}
    trust = policy({"Principal": trusted, "Action": "sts:AssumeRole"})
    role = iam.create_role(RoleName="deploy", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    command(api, f"allow dave --secret {OWN} --parameter /team/token")
    command(api, f"allow dave --secret {TEMPORARY} --for {HOURS}h")
    command(api, "allow staff --secret 'team/group/*' --write")
    command(api, f"allow deploy --secret {OWN}")
    for name in users:
        session = api.client("sts", caller=name).assume_role(RoleArn=role, RoleSessionName=name)["Credentials"]
        api.credentials[f"session of {name}"] = {key: value for key, value in session.items() if key != "Expiration"}
    assert readable(api, "session of erin") == {OWN}
    command(api, "user remove erin --yes")


def write_transit_keys(api: Api) -> Json:
    """Returns Dave's Vault token, and requests about what OpenBao made with each version, with their responses."""
    requests = []
    with openbao.running(api.node.folder) as bao:
        bao.sys.enable_secrets_engine("transit")
        for version in range(VERSIONS):
            for name, options in TRANSIT_KEYS.items():
                post(bao, f"keys/{name}/rotate", {}) if version else post(bao, f"keys/{name}", options)
            ciphertext = post(bao, "encrypt/ledger", {"plaintext": TEXT})["ciphertext"]
            signature = post(bao, "sign/receipts", {"input": TEXT})["signature"]
            mac = post(bao, "hmac/cookies", {"input": TEXT})["hmac"]
            requests += [
                ("decrypt/ledger", {"ciphertext": ciphertext}, {"plaintext": TEXT}),
                ("verify/receipts", {"input": TEXT, "signature": signature}, {"valid": True}),
                ("verify/cookies", {"input": TEXT, "hmac": mac}, {"valid": True}),
            ]
        command(api, "key import-transit transit --yes", "root", 0, **openbao.variables(bao))
    aliases = [alias["AliasName"] for alias in api.client("kms").list_aliases()["Aliases"]]
    imported = [alias for alias in aliases if alias.split("/")[1] in TRANSIT_KEYS]
    command(api, "allow dave" + "".join(f" --key {alias}" for alias in imported))
    token = command(api, f"vault-token --region {REGION}", "dave").strip()
    return {"token": token, "requests": requests}


def post(client: Client, path: str, body: Json) -> Json:
    status, found = send(client, f"POST transit/{path}", body)
    assert status == 200, (path, found)
    return dict(found)


def vault_client(api: Api, transit: Json) -> Client:
    return hvac.Client(f"http://{api.node.settings['vault']['listen']}", transit["token"])


def readable(api: Api, caller: str) -> set[str]:
    secrets, found = api.client("secretsmanager", caller=caller), set()
    for name in (OWN, OF_GROUP, TEMPORARY, UNSHARED):
        try:
            found.add(secrets.get_secret_value(SecretId=name)["SecretString"])
        except secrets.exceptions.ClientError as error:
            assert error.response["Error"]["Code"] == "AccessDeniedException", error
    return found


def check_access(api: Api, transit: Json) -> None:
    """Changes nothing."""
    assert readable(api, "dave") == {OWN, OF_GROUP, TEMPORARY}
    parameter = api.client("ssm", caller="dave").get_parameter(Name="/team/token", WithDecryption=True)
    assert parameter["Parameter"]["Value"] == "token"
    assert readable(api, "session of dave") == {OWN}
    with refused("UnrecognizedClient"):
        api.client("secretsmanager", caller="session of erin").get_secret_value(SecretId=OWN)
    dave = vault_client(api, transit)
    for path, body, response in transit["requests"]:
        assert post(dave, path, body) == response, path


def check_revoking(api: Api) -> None:
    """Revokes a stored permission of a user, a group and a role, and gives each again."""
    for holder, secret, level, caller, rest in [
        ("dave", OWN, "", "dave", {OF_GROUP, TEMPORARY}),
        ("staff", "team/group/*", "--write", "dave", {OWN, TEMPORARY}),
        ("deploy", OWN, "", "session of dave", set()),
    ]:
        command(api, f"revoke {holder} --secret {secret} --keep-others")
        assert readable(api, caller) == rest
        command(api, f"allow {holder} --secret {secret} {level}")


def check_sharing(api: Api) -> None:
    add_user(api, "frank")
    command(api, f"allow frank --secret {OWN}", "dave", status=1)
    command(api, f"allow dave --secret {OWN} --share")
    command(api, f"allow frank --secret {OWN}", "dave")
    assert readable(api, "frank") == {OWN}


def check_transit_changes(api: Api, transit: Json) -> None:
    """Each imported key continues with its next version, and a stored permission on a key can be revoked."""
    add_user(api, "operator")
    everything = policy({"Action": "kms:*", "Resource": "*"})
    api.client("iam").put_user_policy(UserName="operator", PolicyName="keys", PolicyDocument=everything)
    operator = vault_client(api, {"token": command(api, f"vault-token --region {REGION}", "operator").strip()})
    for name in TRANSIT_KEYS:
        assert post(operator, f"keys/{name}/rotate", {})["latest_version"] == VERSIONS + 1
    check_access(api, transit)
    command(api, "revoke dave --key ledger")
    path, body, _ = transit["requests"][0]
    assert send(vault_client(api, transit), f"POST transit/{path}", body)[0] == 403
