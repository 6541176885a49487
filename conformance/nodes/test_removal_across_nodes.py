"""The role sessions of a removed user end on every node, and a restore of a later backup does not revive them."""

import json
import pathlib
import re

from access_api import AccessApi
from clients import refused
from deployment import eventually
from nodes import running

TRUST = {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sts:AssumeRole"}


def test_removing_a_user_ends_its_role_sessions_for_good(folder: pathlib.Path) -> None:
    with running(folder, "ab") as nodes:
        [follower], backup = nodes.followers(), str(folder / "backup")
        iam, trust = follower.connect("iam"), json.dumps({"Version": "2012-10-17", "Statement": TRUST})
        role = iam.create_role(RoleName="reader", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
        sessions = []
        for name in ["dave", "erin", "finn"]:
            iam.create_user(UserName=name)
            sts = follower.connect("sts", iam.create_access_key(UserName=name)["AccessKey"])
            sessions.append(sts.assume_role(RoleArn=role, RoleSessionName="same")["Credentials"])
        dave, erin, finn = sessions
        # Each node caches that the session has not ended.
        for node in nodes:
            node.connect("sts", finn).get_caller_identity()

        api = AccessApi(follower.endpoint, nodes.root)
        assert api.revoke_sessions("user", "finn") == []
        for node in nodes:
            refused(node.connect("sts", finn).get_caller_identity, "InvalidClientTokenId")
            node.connect("sts", dave).get_caller_identity()

        assert api.remove_principal("dave")["Notes"] == []
        for node in nodes:
            refused(node.connect("sts", dave).get_caller_identity, "InvalidClientTokenId")
            node.connect("sts", erin).get_caller_identity()

        follower.command("backup", backup)
        for node in nodes:
            node.stop()
        follower.data.rename(follower.folder / "old")
        follower.settings["cluster"] = {}
        follower.configure()
        [made] = re.findall(r"--backup (\S+)", follower.command("restore", backup))
        follower.spawn()
        eventually(follower.awaits_acceptance)
        follower.command("anchor", "accept", "--backup", made)
        follower.wait_until_ready()
        for session in (dave, finn):
            refused(follower.connect("sts", session).get_caller_identity, "InvalidClientTokenId")
        follower.connect("sts", erin).get_caller_identity()
