"""A real OpenID Connect provider, with the people and roles of the single sign-on tests."""

import contextlib
import json
import subprocess
import urllib.request
from collections.abc import Iterator
from pathlib import Path

from console_server import DEVELOPMENT_ACCOUNT, Account, allow, policy

HOST = "sso.example.com"
CLIENT_ID = "strongroom"
MARKUP = "<img src=x onerror=alert(1)>"
LABEL = f"Staff {MARKUP}"
PEOPLE = {
    "alice": {"email": "alice@example.com", "groups": ["admins", "staff"]},
    # Another person whose sessions have the same ARN.
    "namesake": {"email": "alice@example.com", "groups": ["admins", "staff"]},
    "bob": {"email": "bob@example.com", "groups": ["staff"]},
    "guest": {"email": MARKUP, "groups": []},
}
# The group and the permissions of each role.
ROLES = {"viewer": ("staff", "kms:List*"), "admin": ("admins", "*")}


class Provider:
    def __init__(self, url: str, config: Path) -> None:
        self.url, self.config = url, config

    @contextlib.contextmanager
    def fault(self, **fault: object) -> Iterator[None]:
        self.control(fault)
        try:
            yield
        finally:
            self.control({})

    def control(self, fault: dict[str, object]) -> None:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        opener.open(f"{self.url}/control", json.dumps(fault).encode()).close()


@contextlib.contextmanager
def running(folder: Path) -> Iterator[Provider]:
    """Starts the provider, and writes a file for `strongroom dev --oidc`."""
    script = Path(__file__).with_suffix(".mjs")
    command = ["node", str(script), f"https://{HOST}", CLIENT_ID, json.dumps(PEOPLE)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            ready = json.loads(next(line for line in process.stdout if line.startswith("{")))
            (folder / "keys.json").write_text(json.dumps({"keys": ready["keys"]}))
            roles = ", ".join(
                f'{{ arn = "arn:aws:iam::{DEVELOPMENT_ACCOUNT}:role/{name}", groups = ["{group}"] }}'
                for name, (group, _) in ROLES.items()
            )
            (folder / "oidc.toml").write_text(f"""
                [[oidc]]
                issuer = "https://{HOST}"
                keys = "keys.json"
                audiences = ["{CLIENT_ID}"]
                [oidc.sign_in]
                client_id = "{CLIENT_ID}"
                label = "{LABEL}"
                discovery_url = "{ready["url"]}/.well-known/openid-configuration"
                roles = [{roles}]
            """)
            yield Provider(ready["url"], folder / "oidc.toml")
        finally:
            process.terminate()


def create_roles(account: Account) -> None:
    for name, (group, action) in ROLES.items():
        trust = {
            "Effect": "Allow",
            "Principal": {"Federated": f"arn:aws:iam::{account.id}:oidc-provider/{HOST}"},
            "Action": "sts:AssumeRoleWithWebIdentity",
            "Condition": {
                "ForAnyValue:StringEquals": {f"{HOST}:groups": group},
                "StringEquals": {f"{HOST}:aud": CLIENT_ID, "sts:RoleSessionName": f"${{{HOST}:email}}"},
            },
        }
        account.iam.create_role(RoleName=name, AssumeRolePolicyDocument=policy(trust))
        account.iam.put_role_policy(RoleName=name, PolicyName="inline", PolicyDocument=policy(allow(action)))
