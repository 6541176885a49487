"""The console and the commands give the same answers about a removal. `test_status_page.py` and
`test_identity_providers.py` compare the others."""

import random
import re
from itertools import takewhile
from pathlib import Path

import pytest
from access_api import AccessApi
from clients import refused
from console_page import Console
from console_page import check_accessible_in_light_and_dark_and_narrow as check_accessible
from console_server import Account, Json, allow, deny, policy
from playwright.sync_api import expect
from workstation import Workstation

ADMINISTRATOR = "arn:aws:iam::aws:policy/AdministratorAccess"
DENY_ALL = "arn:aws:iam::aws:policy/AWSDenyAll"
PARTNER = "arn:aws:iam::111122223333:root"
REGIONS = ["us-east-1", "eu-west-1", "ap-south-1"]
FAIL_NEXT_DRY_RUN = """() => {
  const post = MessagePort.prototype.postMessage;
  MessagePort.prototype.postMessage = function (message) {
    const { operation, input } = message.request;
    if (operation !== "strongroom:ApplyIamChange" || !input.DryRun) return post.call(this, message);
    MessagePort.prototype.postMessage = post;
    const error = { code: "NetworkError", message: "The server did not respond.", operation };
    this.onmessage({ data: { id: message.id, error } });
  };
}"""
Rows = list[tuple[str, ...]]


def workstation(folder: Path, account: Account, caller: Json) -> Workstation:
    me = Workstation(folder, account.server.endpoint)
    me.environment |= {"AWS_ACCESS_KEY_ID": caller["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": caller["SecretAccessKey"]}
    return me


def work_as(account: Account, name: str, choices: random.Random) -> tuple[Rows, Rows]:
    """Adds a user who works directly and in a role. Returns the values that it knows, and what it gave."""
    role, user = account.role(f"{name}-role", allow("*")), account.user(name, allow("*"))
    session = account.client("sts", user).assume_role(RoleArn=role, RoleSessionName="job")["Credentials"]
    values, gifts = set[tuple[str, ...]](), set[tuple[str, ...]]()
    for number in range(4):
        caller, region, item = choices.choice([user, session]), choices.choice(REGIONS), f"{name}-{number}"
        secrets, iam = account.client("secretsmanager", region=region), account.client("iam", caller)
        secrets.create_secret(Name=f"{item}-unread", SecretString="x")
        if choices.random() < 0.5:
            secrets.create_secret(Name=item, SecretString="x")
            account.client("secretsmanager", caller, region).get_secret_value(SecretId=item)
            values.add(("secret", item, region))
        else:
            account.client("ssm", caller, region).put_parameter(Name=f"/{item}", Value="x", Type="String")
            values.add(("parameter", f"/{item}", region))
        account.iam.create_user(UserName=item)
        gifts.add((f"access key {iam.create_access_key(UserName=item)['AccessKey']['AccessKeyId']}", item))
        if choices.random() < 0.5:
            key = account.client("kms", region=region).create_key()["KeyMetadata"]["Arn"]
            kms = account.client("kms", caller, region)
            kms.create_grant(KeyId=key, GranteePrincipal=PARTNER, Operations=["Decrypt"])
            gifts.add((f"grant for {PARTNER}", key))
    return sorted(values), sorted(gifts)


def printed_lists(printed: bytes) -> tuple[Rows, Rows]:
    def rows(heading: str) -> Rows:
        lines = printed.decode().split(heading)[1].splitlines()[2:]
        return sorted(tuple(re.split("  +", line)[:-1]) for line in takewhile(lambda line: "  " in line, lines))

    return rows("Rotate these"), rows("Review these")


def shown_lists(console: Console) -> tuple[Rows, Rows]:
    def rows(table: str) -> Rows:
        expect(console.rows(table).first).to_be_visible()
        return sorted(tuple(row.locator("td").all_inner_texts()[:-1]) for row in console.rows(table).all())

    return rows("Values to rotate"), rows("Access to review")


@pytest.mark.parametrize("seed", [1, pytest.param(2, marks=pytest.mark.long)])
@pytest.mark.long
def test_both_list_what_a_user_left_behind_at_once_and_later(
    console: Console, account: Account, tmp_path: Path, seed: int
) -> None:
    me, choices = workstation(tmp_path, account, account.root), random.Random(seed)
    of_dave, of_erin = work_as(account, "dave", choices), work_as(account, "erin", choices)
    console.sign_in(account.root, "users/dave")
    console.click("Delete user")
    [holdings] = re.findall("holds:\n((?:  .*\n)+)", me.refused("user remove dave"))
    expect(console.rows("Attachments")).to_have_text(holdings.splitlines())
    console.field("Confirm the name").fill("dave")
    console.click("Delete user")
    assert shown_lists(console) == of_dave
    expect(console.main).not_to_contain_text("incomplete")
    console.page.screenshot(path=tmp_path / "left-behind.png", full_page=True)
    check_accessible(console)
    [advice] = re.findall("already removed, run: strongroom (.*)", me.refused("user remove dave --yes"))
    assert printed_lists(me.run(advice)) == of_dave

    assert printed_lists(me.run("user remove erin --yes")) == of_erin
    # A deleted access key needs no review.
    key, owner = of_erin[1].pop(0)
    account.iam.delete_access_key(UserName=owner, AccessKeyId=key.split()[-1])
    console.open("users")
    console.click("Review a removed user")
    console.field("User name").fill("erin")
    console.click("Review")
    assert shown_lists(console) == printed_lists(me.run("user left-behind erin")) == of_erin

    status, printed, _ = me.attempt("user left-behind eirn")
    [warning] = re.findall(".*Check the spelling.*", printed.decode())
    assert status == 1
    console.open("users/eirn/left-behind")
    expect(console.main).to_contain_text(warning)


@pytest.mark.long
def test_the_lists_name_a_region_that_the_caller_may_not_search(account: Account, tmp_path: Path) -> None:
    dave = account.user("dave", allow("*"))
    account.client("secretsmanager", dave, "eu-west-1").create_secret(Name="far", SecretString="x")
    away = deny("cloudtrail:LookupEvents", Condition={"StringEquals": {"aws:RequestedRegion": "eu-west-1"}})
    me = workstation(tmp_path, account, account.user("ann", allow("*"), away))
    status, printed, _ = me.attempt("user left-behind dave")
    assert (status, b"The lists omit eu-west-1" in printed, b"far" in printed) == (1, True, False)


def test_every_lockout_gets_the_refusal_of_the_command(console: Console, account: Account, tmp_path: Path) -> None:
    def check_refused(*buttons: str, expected: str = "") -> None:
        console.click(*buttons)
        expect(console.alert).to_contain_text(expected or refusal)

    ann, iam = account.user("ann"), account.iam
    iam.attach_user_policy(UserName="ann", PolicyArn=ADMINISTRATOR)
    iam.create_group(GroupName="suspended")
    iam.attach_group_policy(GroupName="suspended", PolicyArn=DENY_ALL)
    me = workstation(tmp_path, account, ann)
    [refusal] = re.findall("This could lock out.*", me.refused("user remove ann --yes"))
    assert refusal in me.refused("group join suspended ann")

    console.sign_in(ann, "users/ann")
    check_refused("Detach AdministratorAccess", "Detach policy")
    check_refused("Cancel", "Delete user")
    console.open("users/ann?tab=groups")
    console.click("Add to group")
    console.field("Group name").fill("suspended")
    check_refused("Add to group")
    for verb in ("Deactivate", "Delete"):
        console.open("users/ann?tab=credentials")
        console.click(f"{verb} {ann['AccessKeyId']}")
        check_refused(verb, expected="If the key has leaked, say so above")
        console.field("End the sessions that it started").uncheck()
        check_refused(verb, expected="First create another access key")

    # Ann now administers only through a role.
    role = account.role("admin", allow("*"))
    iam.put_user_policy(UserName="ann", PolicyName="own", PolicyDocument=policy(allow("iam:*Role*", "sts:*")))
    iam.detach_user_policy(UserName="ann", PolicyArn=ADMINISTRATOR)
    console.open("roles/admin")
    check_refused("Delete inline", "Delete inline policy")
    check_refused("Cancel", "Delete role")
    console.open("roles/admin/trust")
    trust = {"Effect": "Allow", "Principal": {"Service": "ec2.amazonaws.com"}, "Action": "sts:AssumeRole"}
    console.field("Trust policy").fill(policy(trust))
    check_refused("Review changes", "Save changes")
    account.client("sts", ann).assume_role(RoleArn=role, RoleSessionName="still")

    [remedy] = re.findall("to add one: strongroom (.*)", me.refused("role remove admin --yes"))
    workstation(tmp_path, account, account.root).run(remedy.replace("NAME", "bob"))
    console.click("Save changes")
    refused(account.client("sts", ann).assume_role, "AccessDenied", RoleArn=role, RoleSessionName="ended")


@pytest.mark.long
def test_the_last_administrator_revokes_a_key_only_by_saying_that_it_has_leaked(
    console: Console, account: Account
) -> None:
    ann = account.user("ann", allow("*"))
    console.sign_in(ann, "users/ann?tab=credentials")
    console.choose_from_account_menu("Switch role")
    console.field("Role").fill(account.role("admin", allow("*")))
    console.button("Switch role").click()
    expect(console.page.locator(".identity")).to_have_text("admin")
    console.click(f"Delete {ann['AccessKeyId']}")
    expect(console.dialog).to_contain_text("This is your own access key")
    console.click("Cancel")
    console.choose_from_account_menu("Switch back to ann")
    expect(console.page.locator(".identity")).to_have_text("ann")

    console.page.evaluate(FAIL_NEXT_DRY_RUN)
    console.click(f"Delete {ann['AccessKeyId']}", "Delete")
    expect(console.dialog).to_contain_text("This is your own access key")
    expect(console.alert).to_contain_text("It is unknown whether an administrator would remain")
    expect(console.dialog.get_by_role("checkbox", name="This key has leaked")).to_be_visible()
    console.click("Delete")
    expect(console.alert).to_contain_text("This could lock out the last administrator")
    assert len(account.iam.list_access_keys(UserName="ann")["AccessKeyMetadata"]) == 1
    console.dialog.get_by_role("checkbox", name="This key has leaked").check()
    console.button("Delete").click()
    expect(console.heading).to_have_text("Sign in")
    assert account.iam.list_access_keys(UserName="ann")["AccessKeyMetadata"] == []


@pytest.mark.parametrize(
    ("command", "view", "buttons"),
    [
        ("group leave leads lead", "users/lead?tab=groups", ["Remove leads", "Remove from group"]),
        ("role remove lead --yes", "roles/lead", ["Delete role"]),
        pytest.param("group remove leads --yes", "groups/leads", ["Delete group"], marks=pytest.mark.long),
    ],
)
@pytest.mark.long
def test_both_ask_what_becomes_of_an_owner_s_shares(
    console: Console, account: Account, tmp_path: Path, command: str, view: str, buttons: list[str]
) -> None:
    me, owner = workstation(tmp_path, account, account.root), account.user("lead", allow("sts:*"))
    read = account.client("secretsmanager", account.user("erin")).get_secret_value
    account.client("secretsmanager").create_secret(Name="billing/db", SecretString="x")
    if command.startswith("role"):
        holder, sts = "role/lead", account.client("sts", owner)
        owner = sts.assume_role(RoleArn=account.role("lead"), RoleSessionName="job")["Credentials"]
    else:
        holder = "leads"
        account.iam.create_group(GroupName=holder)
        account.iam.add_user_to_group(GroupName=holder, UserName="lead")
    me.run(f"allow {holder} --secret billing/* --read --share")
    AccessApi(account.server.endpoint, owner).allow("erin", "secret", "billing/db")
    assert re.search("(?s)billing/db.*--revoke-shared", me.refused(command))

    console.sign_in(account.root, view)
    console.click(*buttons)
    expect(console.dialog).to_contain_text("user/erin: secret billing/db (read)")
    read(SecretId="billing/db")
    console.field("Shared permissions").select_option(label="Revoke them")
    if "remove" in command:
        console.field("Confirm the name").fill(view.split("/")[1])
    console.click(buttons[-1])
    expect(console.flash).to_contain_text(re.compile("Deleted|Removed"))
    refused(read, "AccessDeniedException", SecretId="billing/db")
