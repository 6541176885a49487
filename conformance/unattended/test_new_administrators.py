"""Whatever change makes an administrator sends one message, and a change that makes none sends nothing."""

import concurrent.futures
import dataclasses
from collections.abc import Iterator

import harms
import pytest
from alarms import Json
from botocore.exceptions import ClientError
from console_server import allow, deny, policy
from harms import Call, Site, new_user
from nodes import ACCOUNT, Client

pytestmark = pytest.mark.long

ADMINISTRATOR = "arn:aws:iam::aws:policy/AdministratorAccess"
READ_ONLY = "arn:aws:iam::aws:policy/IAMReadOnlyAccess"
ASSUME = "sts:AssumeRole"


def trust(principal: str = ACCOUNT, **more: object) -> str:
    return policy({"Effect": "Allow", "Principal": {"AWS": principal}, "Action": ASSUME, **more})


def arn(name: str) -> str:
    return f"arn:aws:iam::{ACCOUNT}:{name}"


@dataclasses.dataclass
class Team:
    """The user `app` in the group `staff`, and the role `top`, which administers and trusts the account."""

    site: Site
    iam: Client
    key: Json

    def put(self, holder: str, name: str, *statements: Json) -> Call:
        kind, holder_name = holder.split()
        request = {f"{kind.title()}Name": holder_name, "PolicyName": name, "PolicyDocument": policy(*statements)}
        return lambda: getattr(self.iam, f"put_{kind}_policy")(**request)

    def managed(self, name: str, *statements: Json) -> str:
        return str(self.iam.create_policy(PolicyName=name, PolicyDocument=policy(*statements))["Policy"]["Arn"])

    def version(self, policy_arn: str, *statements: Json) -> Call:
        document = policy(*statements)
        return lambda: self.iam.create_policy_version(PolicyArn=policy_arn, PolicyDocument=document, SetAsDefault=True)

    def administers(self, *chain: str) -> bool:
        credentials, connect = self.key, self.site.server.connect
        try:
            for role in chain:
                session = connect("sts", credentials).assume_role(RoleArn=arn(f"role/{role}"), RoleSessionName="mine")
                credentials = session["Credentials"]
            connect("iam", credentials).attach_group_policy(GroupName="empty", PolicyArn=READ_ONLY)
        except ClientError as error:
            if error.response["Error"]["Code"] != "AccessDenied":
                raise
            return False
        return True

    def promotes(self, text: str, change: Call, *chain: str) -> None:
        """Checks the message of `change` and its undo against real calls through the roles of `chain`."""
        chain = chain or ("top",)
        assert not self.administers(*chain)
        message = self.site.causes("reachable", text, change)
        assert message["Name"] == "administrator_added" and self.administers(*chain)
        self.site.undo(message)
        assert not self.administers(*chain)


@pytest.fixture
def team(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Team]:
    # Each undo takes away a role that `app` has just assumed, which is reported as `unusable`.
    with harms.stopped(tmp_path_factory.mktemp("h"), 'events = ["destroyed", "reachable"]') as site:
        site.server.settings["quotas.iam"] = {"users": 10_000, "roles": 10_000}
        site.server.configure()
        site.server.start()
        iam = site.server.connect("iam")
        team = Team(site, iam, new_user(site, "app"))
        for group in ("staff", "empty"):
            iam.create_group(GroupName=group)
        iam.add_user_to_group(GroupName="staff", UserName="app")
        iam.create_role(RoleName="top", AssumeRolePolicyDocument=trust())
        site.causes("reachable", "role top", lambda: iam.attach_role_policy(RoleName="top", PolicyArn=ADMINISTRATOR))
        yield team
        site.check_silence()


def test_lifting_a_deny_or_a_boundary(team: Team) -> None:
    iam, app, staff = team.iam, {"UserName": "app"}, {"GroupName": "staff"}
    team.put("group staff", "fence", deny(ASSUME))()
    team.put("user app", "roles", allow(ASSUME))()
    team.promotes("user app can now", lambda: iam.delete_group_policy(**staff, PolicyName="fence"))
    team.promotes("user app can now", team.put("group staff", "fence", deny(ASSUME, Resource=arn("role/other"))))
    team.promotes("user app can now", lambda: iam.remove_user_from_group(**staff, **app))

    fence = team.managed("fence", deny(ASSUME))
    iam.attach_group_policy(**staff, PolicyArn=fence)
    iam.delete_group_policy(**staff, PolicyName="fence")
    team.promotes("user app can now", team.version(fence, deny("s3:*")))
    team.promotes("user app can now", lambda: iam.set_default_policy_version(PolicyArn=fence, VersionId="v2"))
    team.promotes("user app can now", lambda: iam.detach_group_policy(**staff, PolicyArn=fence))

    boundary = team.managed("boundary", allow("kms:*"))
    iam.put_user_permissions_boundary(**app, PermissionsBoundary=boundary)
    iam.detach_group_policy(**staff, PolicyArn=fence)
    team.promotes("user app can now", team.version(boundary, allow("sts:*")))
    team.promotes("user app can now", lambda: iam.delete_user_permissions_boundary(**app))


def test_tags_and_names_that_conditions_test(team: Team) -> None:
    iam, app, top = team.iam, {"UserName": "app"}, {"RoleName": "top"}
    tags = [{"Key": "team", "Value": "ops"}]
    team.put("user app", "roles", allow(ASSUME, Condition={"StringEquals": {"aws:PrincipalTag/team": "ops"}}))()
    iam.tag_user(**app, Tags=[{"Key": "team", "Value": "sales"}])
    team.promotes("user app can now", lambda: iam.tag_user(**app, Tags=[*tags, {"Key": "a b", "Value": ""}]))
    assert iam.list_user_tags(**app)["Tags"] == [{"Key": "team", "Value": "sales"}]
    team.put("user app", "roles", allow(ASSUME, Condition={"StringEquals": {"aws:ResourceTag/team": "ops"}}))()
    team.promotes("user app can now", lambda: iam.tag_role(**top, Tags=tags))
    team.put("user app", "roles", allow(ASSUME, Condition={"ArnLike": {"aws:PrincipalArn": arn("user/ops/*")}}))()
    team.promotes("user app2 can now", lambda: iam.update_user(**app, NewPath="/ops/", NewUserName="app2"))


def test_a_condition_that_changes(team: Team) -> None:
    def only_from(network: str) -> Call:
        return team.put("user app", "roles", allow(ASSUME, Condition={"IpAddress": {"aws:SourceIp": network}}))

    team.site.causes("reachable", "user app can now", only_from("192.0.2.0/24"))
    only_from("192.0.2.0/24")()
    team.put("user app", "more", allow(ASSUME, Resource=arn("role/other")))()
    team.iam.tag_user(UserName="app", Tags=[{"Key": "a", "Value": "b"}])
    team.promotes("user app can now", only_from("127.0.0.0/8"))
    team.site.causes("reachable", "user app can now", lambda: None)


def test_a_chain_of_roles(team: Team) -> None:
    iam, top = team.iam, {"RoleName": "top"}
    for role in ("hop", "middle"):
        iam.create_role(RoleName=role, AssumeRolePolicyDocument=trust())
    session = trust(f"arn:aws:sts::{ACCOUNT}:assumed-role/middle/mine")
    team.site.causes("reachable", "trust more", lambda: iam.update_assume_role_policy(**top, PolicyDocument=session))
    iam.update_assume_role_policy(**top, PolicyDocument=session)
    to_hop, to_middle = (allow(ASSUME, Resource=arn(f"role/{role}")) for role in ("hop", "middle"))
    team.put("user app", "roles", to_hop)()
    team.promotes("role hop can now", team.put("role hop", "roles", to_middle), "hop", "middle", "top")
    naming = {"RoleName": "middle", "PolicyDocument": trust(arn("user/app"))}
    team.promotes("role middle, which", lambda: iam.update_assume_role_policy(**naming), "middle", "top")
    team.site.causes("reachable", "role middle, which", lambda: None)


@pytest.mark.parametrize("holder", ["user app", "group empty"])
def test_a_policy_administers_if_it_can_extend_permissions(team: Team, holder: str) -> None:
    own = "arn:aws:iam::*:user/${aws:username}"
    for statement, administers in [
        (allow("*"), True),
        (allow("IAM:Put*", Resource=arn("user/a")), True),
        ({"Effect": "Allow", "NotAction": "kms:*", "Resource": "*"}, True),
        ({"Effect": "Allow", "NotAction": ["iam:*", "sts:*"], "Resource": "*"}, False),
        (allow("iam:Get*"), False),
        (allow("*", Resource=f"arn:aws:kms:*:{ACCOUNT}:key/*"), False),
        (allow("iam:CreateAccessKey", Resource="arn:aws:iam::*:user/ceo"), True),
        (allow("iam:UploadSigningCertificate"), True),
        (allow("iam:*AccessKey*", "iam:*SigningCertificate*", Resource=own), False),
        (allow("iam:PutUserPolicy", Resource=own), True),
        (allow("iam:PutRolePolicy", Resource="arn:*:iam::*:role/${aws:username}-*"), True),
    ]:
        team.put(holder, "p", statement)()
        if administers:
            team.site.causes("reachable", f"{holder} can now", lambda: None)
        team.put(holder, "p", statement)()
        team.put(holder, "p", allow("kms:*"))()


def test_a_repeated_or_narrower_version_is_routine(team: Team) -> None:
    everything = team.managed("everything", allow("iam:*", ASSUME))
    team.site.causes("reachable", "user app", lambda: team.iam.attach_user_policy(UserName="app", PolicyArn=everything))
    team.version(everything, allow("iam:*", ASSUME))()
    team.version(everything, allow("iam:*", ASSUME, "kms:*", Sid="Renamed"))()
    team.version(everything, allow("iam:*", Condition={"Bool": {"aws:MultiFactorAuthPresent": "true"}}))()


@pytest.mark.timeout(1800)
def test_one_administrator_is_found_among_10_000_principals(team: Team) -> None:
    iam, staff = team.iam, {"GroupName": "staff"}
    team.put("group staff", "fence", deny(ASSUME, Resource=arn("role/top")))()
    team.put("group staff", "roles", allow(ASSUME, Resource=arn("role/app-*")))()

    def add(number: int) -> None:
        iam.create_user(UserName=f"user-{number}")
        iam.add_user_to_group(**staff, UserName=f"user-{number}")

    def add_role(number: int) -> None:
        iam.create_role(RoleName=f"app-{number}", AssumeRolePolicyDocument=trust())

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(add, range(5000)))
        list(pool.map(add_role, range(5000)))
    team.put("user app", "roles", allow(ASSUME))()
    team.promotes("The user app can now", lambda: iam.delete_group_policy(**staff, PolicyName="fence"))
