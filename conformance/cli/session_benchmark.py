"""Starts a role session on a development server, and then ends other sources of sessions.

The arguments are a folder that it does not use, the endpoint, and the number of sources to end. It prints a key that
the session can use, and the session's three credentials, one on each line.
"""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

import dev_server
from access_api import AccessApi

ACCOUNT = "000000000000"
USERS = 8


def policy(**statement: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": {"Effect": "Allow", **statement}})


def main(endpoint: str, count: int) -> None:
    iam, access = dev_server.client(endpoint, "iam", ACCOUNT), AccessApi(endpoint, ACCOUNT)
    key = dev_server.client(endpoint, "kms", ACCOUNT).create_key()["KeyMetadata"]["Arn"]
    iam.create_user(UserName="caller")
    trust = policy(Principal={"AWS": "*"}, Action="sts:AssumeRole")
    role = iam.create_role(RoleName="job", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    iam.put_role_policy(RoleName="job", PolicyName="use", PolicyDocument=policy(Action="kms:*", Resource=key))
    sts = dev_server.client(endpoint, "sts", iam.create_access_key(UserName="caller")["AccessKey"])
    session = sts.assume_role(RoleArn=role, RoleSessionName="job")["Credentials"]

    def end_keys(number: int) -> None:
        name = f"user-{number}"
        iam.create_user(UserName=name)
        for _ in range(number, count, USERS):
            assert access.revoke_access_key(name, iam.create_access_key(UserName=name)["AccessKey"]["AccessKeyId"])

    with ThreadPoolExecutor(USERS) as pool:
        list(pool.map(end_keys, range(USERS)))
    lines = [key, *(session[name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken"))]
    sys.stdout.write("".join(f"{line}\n" for line in lines))


if __name__ == "__main__":
    main(sys.argv[2], int(sys.argv[3]))
