"""Reads the key report, and builds an account that has one finding of each kind."""

import contextlib
import json
import os
from collections.abc import Iterator
from pathlib import Path

import console_server
import pytest
from access_api import AccessApi
from console_server import Account, Json, allow, policy
from moved_clock import MovedClock

AGE_DAYS = 400
PARTNER = "111122223333"
HOSTILE = '=HYPERLINK("x"),"a"\r\n</dd><script>document.title = 1</script> & é'


def render(account: Account, caller: Json, **request: object) -> str:
    api, content = AccessApi(account.server.endpoint, caller), ""
    while True:
        page = api.get_key_report(**request)
        content += page["Content"]
        if "NextMarker" not in page:
            return str(content)
        request["Marker"] = page["NextMarker"]


def report(account: Account, caller: Json, **request: object) -> Json:
    return dict(json.loads(render(account, caller, Format="json", **request)))


def auditor(account: Account, name: str = "auditor", *statements: Json) -> Json:
    user = account.user(name, *statements)
    account.iam.attach_user_policy(UserName=name, PolicyArn="arn:aws:iam::aws:policy/SecurityAudit")
    return user


def key_policy(account: Account, *statements: Json) -> str:
    return policy(allow("kms:*", Principal={"AWS": account.id}), *statements)


def environment(account: Account, caller: Json) -> dict[str, str]:
    return {
        **os.environ,
        "AWS_ENDPOINT_URL": account.server.endpoint,
        "AWS_ACCESS_KEY_ID": caller["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": caller["SecretAccessKey"],
        "AWS_EC2_METADATA_DISABLED": "true",
    }


def add_recent_keys(account: Account) -> None:
    """Each alias says what is wrong with its key."""
    alice, bob = account.user("alice"), account.user("bob", allow("sts:AssumeRole"))
    operator = account.role("operator")
    with_context = {"StringEquals": {"kms:EncryptionContext:app": "orders"}}
    statements = {
        "sound": [allow("kms:Decrypt", Principal={"AWS": alice["Arn"]}, Condition=with_context)],
        "public": [allow("kms:Decrypt", Principal="*")],
        "shared": [allow("kms:Encrypt", Principal={"AWS": PARTNER})],
        "both-duties": [
            allow("kms:Decrypt", Principal={"AWS": [alice["Arn"], bob["Arn"]]}),
            allow("kms:PutKeyPolicy", Principal={"AWS": [alice["Arn"], operator]}),
        ],
    }
    for alias, own in statements.items():
        account.kms.enable_key_rotation(KeyId=account.key(alias, Policy=key_policy(account, *own)))
    account.key("unrotated", Description=HOSTILE, Tags=[{"TagKey": "@SUM", "TagValue": "+1"}])
    for alias in ("retired", "still-called"):
        account.kms.schedule_key_deletion(KeyId=account.key(alias))
    with pytest.raises(account.kms.exceptions.KMSInvalidStateException):
        account.kms.encrypt(KeyId="alias/still-called", Plaintext=b"a")


@contextlib.contextmanager
def aged_account(folder: Path) -> Iterator[Account]:
    """Also has keys and users that were created `AGE_DAYS` ago, a secret, and an access key of the root."""
    clock = MovedClock(folder)
    clock.set_ahead(-AGE_DAYS * 86_400)
    with contextlib.ExitStack() as stack:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("STRONGROOM", clock.program)
            clock.sign_requests(patch)
            account = Account(stack.enter_context(console_server.running(folder)))
            account.key("forgotten", KeySpec="HMAC_256", KeyUsage="GENERATE_VERIFY_MAC")
            account.key("old", KeySpec="HMAC_256", KeyUsage="GENERATE_VERIFY_MAC")
            veteran, leaver, blocked = (account.user(name) for name in ("veteran", "leaver", "blocked"))
            account.client("sts", leaver).get_caller_identity()
            account.iam.update_access_key(UserName="blocked", AccessKeyId=blocked["AccessKeyId"], Status="Inactive")
        clock.set_ahead(0)
        account.client("sts", veteran).get_caller_identity()
        account.kms.generate_mac(KeyId="alias/old", Message=b"a", MacAlgorithm="HMAC_SHA_256")
        account.client("sts", account.iam.create_access_key()["AccessKey"]).get_caller_identity()
        account.client("secretsmanager").create_secret(Name="database", SecretString="a")
        add_recent_keys(account)
        yield account
