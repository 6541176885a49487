"""An application whose last uses tests record and read back."""

import contextlib
import sqlite3

import dev_server
from cluster import until
from console_server import allow, policy
from journal_site import new_key
from nodes import REGION, Node

KEY_USAGE, CREDENTIAL_USAGE = 15, 101


class Application:
    """A user, a role, a key and a secret."""

    def __init__(self, node: Node, name: str) -> None:
        iam, self.name, self.key = node.connect("iam"), name, new_key(node)
        user = iam.create_user(UserName=name)["User"]["Arn"]
        self.access_key = iam.create_access_key(UserName=name)["AccessKey"]
        trust = policy({"Effect": "Allow", "Principal": {"AWS": user}, "Action": "sts:AssumeRole"})
        self.role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"]
        iam.put_role_policy(RoleName=name, PolicyName="all", PolicyDocument=policy(allow("*")))
        node.connect("secretsmanager").create_secret(Name=name, SecretString="text")

    def use(self, node: Node) -> None:
        sts = dev_server.client(node.endpoint, "sts", self.access_key, REGION)
        session = sts.assume_role(RoleArn=self.role, RoleSessionName="job")["Credentials"]
        dev_server.client(node.endpoint, "secretsmanager", session, REGION).get_secret_value(SecretId=self.name)
        dev_server.client(node.endpoint, "kms", session, REGION).encrypt(KeyId=self.key, Plaintext=b"text")

    def last_uses(self, node: Node) -> list[object]:
        iam = node.connect("iam")
        signed = iam.get_access_key_last_used(AccessKeyId=self.access_key["AccessKeyId"])["AccessKeyLastUsed"]
        return [
            signed.get("LastUsedDate"),
            iam.get_role(RoleName=self.name)["Role"]["RoleLastUsed"].get("LastUsedDate"),
            node.connect("kms").get_key_last_usage(KeyId=self.key)["KeyLastUsage"].get("Timestamp"),
            node.connect("secretsmanager").describe_secret(SecretId=self.name).get("LastAccessedDate"),
        ]


def wait_for_rows(node: Node, table: int, count: int) -> None:
    with contextlib.closing(sqlite3.connect(f"file:{node.data}/store.db?mode=ro", uri=True)) as store:
        query = "SELECT count(*) FROM kv WHERE substr(key, 1, 1) = ?"
        until(lambda: store.execute(query, [bytes([table])]).fetchone()[0], lambda rows: rows == count)


def wait_for_first_uses(node: Node) -> None:
    """Waits for the rows of one application, of the root's access key and of the secret's key."""
    wait_for_rows(node, CREDENTIAL_USAGE, 3)
    wait_for_rows(node, KEY_USAGE, 2)
