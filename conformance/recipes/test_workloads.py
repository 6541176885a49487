"""Workloads that have only a projected token and the variables of the Helm guide. xtask gives them only loopback."""

import os
import pathlib

import clients
import identity_provider
import pytest
import yaml
from authorities import policy
from pages import Shell, block

SUBJECT = "system:serviceaccount:shop:orders"


class Pod:
    """A role for a service account, and the environment of its pods."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.shell = Shell(folder)
        account = self.shell.environment["AWS_ACCESS_KEY_ID"]
        self.iam = clients.iam(account)
        trust = {
            "Principal": {"Federated": f"arn:aws:iam::{account}:oidc-provider/{identity_provider.HOST}"},
            "Action": "sts:AssumeRoleWithWebIdentity",
            "Condition": {"StringEquals": {f"{identity_provider.HOST}:sub": SUBJECT}},
        }
        self.role = self.iam.create_role(RoleName="orders", AssumeRolePolicyDocument=policy(trust))["Role"]["Arn"]
        allowed = policy({"Action": ["kms:*", "secretsmanager:GetSecretValue"], "Resource": "*"})
        self.iam.put_role_policy(RoleName="orders", PolicyName="use", PolicyDocument=allowed)
        self.token = folder / "token"
        self.token.write_text(identity_provider.token(SUBJECT))
        text = block("docs/operations/helm.md", "AWS_WEB_IDENTITY_TOKEN_FILE", "yaml")
        for printed, here in {
            "https://strongroom.kms.svc:4599": os.environ["AWS_ENDPOINT_URL"],
            "/run/strongroom/ca.crt": "/etc/ssl/certs/ca-certificates.crt",
            "/run/strongroom": str(folder),
            "111122223333": account,
        }.items():
            text = text.replace(printed, here)
        self.variables: dict[str, str] = yaml.safe_load(text)["data"]

    def run(self, *commands: str, **changes: str) -> str:
        """Runs commands with the pod's variables. An empty value in `changes` removes one."""
        exports = [f"export {name}='{value}'" for name, value in {**self.variables, **changes}.items() if value]
        return self.shell.run('unset "${!AWS_@}"', "export AWS_EC2_METADATA_DISABLED=true", *exports, *commands)


@pytest.fixture
def pod(tmp_path: pathlib.Path) -> Pod:
    return Pod(tmp_path)


def test_a_go_program_presents_the_token_to_strongroom(pod: Pod) -> None:
    key = pod.shell.run("aws kms create-key --query KeyMetadata.Arn --output text").strip()
    encrypt = f"echo 'password: correct horse' > app.yaml; sops encrypt --in-place --kms {key} app.yaml"
    assert pod.run(encrypt, "sops decrypt app.yaml") == "password: correct horse\n"
