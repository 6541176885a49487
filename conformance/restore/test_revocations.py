"""A call that may end access takes effect at once, and is answered when the journal has it."""

import json
import re
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import hvac
import pytest
from botocore.exceptions import ClientError
from cluster import PASSWORD, Cluster
from deployment import Deployment
from deployment import client as s3_client
from faulty_proxy import FaultyProxy
from journal_site import Site, destroy, journal, new_key, wait, wait_for_copy, wait_for_digest_key
from nodes import ACCOUNT, ALLOW_ALL, Node, add_vault_user
from pages import free_ports
from snapshots import key_state
from standbys import create_standby, promote

DENY = {"Effect": "Deny", "Action": "kms:ListKeys", "Resource": "*"}
UNCOPIED = "x-strongroom-uncopied"

# A call that ends access, and a test of whether a server has it.
Revocation = tuple[Callable[[], object], Callable[[Node], bool]]


def is_refused(call: Callable[[], object], code: str) -> bool:
    try:
        call()
    except ClientError as error:
        assert error.response["Error"]["Code"] == code
        return True
    return False


def add_user(node: Node) -> dict[str, str]:
    iam = node.connect("iam")
    iam.create_user(UserName="dave")
    iam.put_user_policy(UserName="dave", PolicyName="all", PolicyDocument=ALLOW_ALL)
    return dict(iam.create_access_key(UserName="dave")["AccessKey"])


def disable_key(node: Node) -> Revocation:
    kms, key = node.connect("kms"), new_key(node)
    return lambda: kms.disable_key(KeyId=key), lambda other: key_state(other, key) == "Disabled"


def tag_key(node: Node) -> Revocation:
    """A policy can deny by a tag."""
    kms, key, tags = node.connect("kms"), new_key(node), [{"TagKey": "quarantine", "TagValue": "yes"}]
    return (
        lambda: kms.tag_resource(KeyId=key, Tags=tags),
        lambda other: other.connect("kms").list_resource_tags(KeyId=key)["Tags"] == tags,
    )


def delete_access_key(node: Node) -> Revocation:
    iam, user = node.connect("iam"), add_user(node)
    return (
        lambda: iam.delete_access_key(UserName="dave", AccessKeyId=user["AccessKeyId"]),
        lambda other: is_refused(other.connect("kms", user).list_keys, "UnrecognizedClientException"),
    )


def add_denial(node: Node) -> Revocation:
    iam, user = node.connect("iam"), add_user(node)
    denial = json.dumps({"Version": "2012-10-17", "Statement": DENY})
    return (
        lambda: iam.put_user_policy(UserName="dave", PolicyName="denial", PolicyDocument=denial),
        lambda other: is_refused(other.connect("kms", user).list_keys, "AccessDeniedException"),
    )


def set_guardrail(node: Node) -> Revocation:
    (node.folder / "guardrail").write_text(json.dumps({"Version": "2012-10-17", "Statement": [DENY]}))
    return (
        lambda: node.command(
            "account", "guardrail", "set", "--account", ACCOUNT, "--allow-everything-else", "guardrail"
        ),
        lambda other: is_refused(other.connect("kms").list_keys, "AccessDeniedException"),
    )


def delete_on_the_vault_port(node: Node) -> Revocation:
    _, token = add_vault_user(node.nodes, "dave")
    secrets = hvac.Client(f"http://{node.settings['vault']['listen']}", token).secrets.kv.v2
    secrets.create_or_update_secret("db", {"password": "kept"})
    return (
        lambda: secrets.delete_metadata_and_all_versions("db"),
        lambda other: not other.connect("secretsmanager").list_secrets()["SecretList"],
    )


def delete_hsm_user(node: Node) -> Revocation:
    (cluster := Cluster(node)).begin(("us-east-1a",))

    def is_deleted(other: Node) -> bool:
        other.client = other.connect("cloudhsmv2")
        (restored := Cluster(other, cluster.id)).wait("ACTIVE", 1)
        return "alice" not in {user["username"] for user in restored.command("user", "list")["data"]["users"]}

    alice = ("--username", "alice", "--role", "crypto-user")
    return lambda: cluster.command("user", "delete", *alice, **cluster.admin), is_deleted


@pytest.mark.parametrize(
    "prepare",
    [
        pytest.param(disable_key, marks=pytest.mark.long),
        pytest.param(tag_key, marks=pytest.mark.long),
        delete_access_key,
        pytest.param(add_denial, marks=pytest.mark.long),
        pytest.param(set_guardrail, marks=pytest.mark.long),
        delete_on_the_vault_port,
        delete_hsm_user,
    ],
)
def test_an_acknowledged_revocation_survives_the_loss_of_the_server(
    site: Site, proxy: FaultyProxy, prepare: Callable[[Node], Revocation]
) -> None:
    main = site.single("a")
    main.settings["vault"] = {"listen": f"127.0.0.1:{free_ports(1)[0]}"}
    main.configure()
    revoke, is_revoked = prepare(site.begin(main))
    wait_for_copy(main)
    revoke_and_destroy(proxy, revoke, main)
    assert is_revoked(site.restored("b"))


@pytest.mark.parametrize("prepare", [disable_key, pytest.param(set_guardrail, marks=pytest.mark.long)])
def test_a_revocation_at_a_follower_survives_the_loss_of_all_nodes(
    site: Site, proxy: FaultyProxy, prepare: Callable[[Node], Revocation]
) -> None:
    site.etcd.start()
    site.begin(site.node("a"))
    site.admit(site.node("b"))
    [follower] = site.followers()
    revoke, is_revoked = prepare(follower)
    revoke_and_destroy(proxy, revoke, *site)
    assert is_revoked(site.restored("c"))


def test_a_revocation_in_an_hsm_survives_the_loss_of_all_nodes(site: Site, proxy: FaultyProxy) -> None:
    site.etcd.start()
    first = site.begin(site.node("a"))
    site.admit(site.node("b"))
    revoke, is_revoked = delete_hsm_user(first)
    wait_for_copy(site.leader())
    revoke_and_destroy(proxy, revoke, *site)
    assert is_revoked(site.restored("c"))


def revoke_and_destroy(proxy: FaultyProxy, revoke: Callable[[], object], *nodes: Node) -> None:
    """Slows each upload down, and drops those that are under way when the call returns."""
    has_returned = threading.Event()
    proxy.choose = lambda line: "closed" if line.startswith("PUT") and has_returned.wait(0.3) else None
    revoke()
    has_returned.set()
    destroy(*nodes)
    proxy.choose = lambda _: None


def test_a_promotion_beside_a_running_server_undoes_no_acknowledged_revocation(site: Site) -> None:
    main = site.begin(site.single("a"))
    kms, key = main.connect("kms"), new_key(main)
    standby = create_standby(site.single("b"))
    acknowledged = [0]

    def revoke_until_refused() -> None:
        with pytest.raises(ClientError, match="standby"):
            while main.is_running:
                number = acknowledged[-1] + 1
                kms.tag_resource(KeyId=key, Tags=[{"TagKey": "revoked-up-to", "TagValue": str(number)}])
                acknowledged.append(number)

    with ThreadPoolExecutor() as pool:
        revoking = pool.submit(revoke_until_refused)
        try:
            wait(main, lambda: acknowledged[-1] or revoking.done())
            promote(standby)
            wait(main, revoking.done)
        finally:
            main.kill()
        revoking.result()
    [tag] = standby.connect("kms").list_resource_tags(KeyId=key)["Tags"]
    assert int(tag["TagValue"]) >= acknowledged[-1]


@pytest.mark.parametrize("site", ["folder", pytest.param("bucket", marks=pytest.mark.long)], indirect=True)
def test_a_target_that_fails_or_hangs_refuses_no_revocation_and_each_is_counted(site: Site) -> None:
    main = site.begin(site.single("a"))
    kms, doomed = main.connect("kms"), [new_key(main), new_key(main)]
    wait_for_digest_key(main)
    wait_for_copy(main)
    with site.outage():
        for key in doomed:
            kms.disable_key(KeyId=key)
            assert key_state(main, key) == "Disabled"
        main.reports("journal_failing", "may undo 2 revocations")
        assert journal(main)["uncopied_revocations"] == 2
    main.ends("journal_failing")
    wait(main, lambda: journal(main)["uncopied_revocations"] == 0)
    destroy(main)
    restored = site.restored("b")
    assert {key_state(restored, key) for key in doomed} == {"Disabled"}


def as_root(node: Node, *words: str, status: int = 0) -> str:
    """Runs a command that calls the API, and returns its standard output and error."""
    root = node.nodes.root
    variables = {
        "AWS_ENDPOINT_URL": node.endpoint,
        "AWS_ACCESS_KEY_ID": root["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": root["SecretAccessKey"],
        "AWS_REGION": node.connect("kms").meta.region_name,
    }
    done = subprocess.run([node.program, *words], env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.mark.parametrize("is_cluster", [False, True])
def test_a_revocation_without_a_copy_takes_effect_but_fails_our_commands(site: Site, is_cluster: bool) -> None:
    if is_cluster:
        site.etcd.start()
    make = site.node if is_cluster else site.single
    for name in "ab" if is_cluster else "a":
        node = make(name)
        node.settings["vault"] = {"listen": f"127.0.0.1:{free_ports(1)[0]}"}
        node.configure()
        (site.begin if name == "a" else site.admit)(node)
    node = site.followers()[0] if is_cluster else node
    kms, (first, second, third) = node.connect("kms"), (new_key(node) for _ in range(3))
    user, (_, token) = add_user(node), add_vault_user(site, "app")
    vault = hvac.Client(f"http://{node.settings['vault']['listen']}", token)
    vault.secrets.kv.v2.create_or_update_secret("db", {"password": "kept"})
    (node.folder / "guardrail").write_text(json.dumps({"Version": "2012-10-17", "Statement": [DENY]}))
    assert UNCOPIED not in kms.disable_key(KeyId=first)["ResponseMetadata"]["HTTPHeaders"]
    with site.outage():
        assert UNCOPIED in kms.disable_key(KeyId=second)["ResponseMetadata"]["HTTPHeaders"]
        assert UNCOPIED in vault.secrets.kv.v2.delete_metadata_and_all_versions("db").headers
        assert UNCOPIED not in kms.describe_key(KeyId=second)["ResponseMetadata"]["HTTPHeaders"]
        assert third.split("/")[-1] in as_root(node, "key", "list")
        assert "could not copy it" in as_root(node, "key", "disable", third, status=1)
        assert "could not copy it" in as_root(node, "user", "remove", "dave", "--yes", status=1)
        guardrail = ["account", "guardrail", "set", "--account", ACCOUNT, "--allow-everything-else", "guardrail"]
        assert key_state(node, third) == "Disabled"
        assert is_refused(node.connect("sts", user).get_caller_identity, "InvalidClientTokenId")
        assert "could not copy it" in node.command(*guardrail, status=1)
        assert is_refused(kms.list_keys, "AccessDeniedException")


@pytest.mark.parametrize("is_cluster", [False, pytest.param(True, marks=pytest.mark.long)])
def test_hsms_and_the_s3_gateway_report_a_revocation_without_a_copy(site: Site, is_cluster: bool) -> None:
    site.more_configuration = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"'
    if is_cluster:
        site.etcd.start()
    node = site.begin(site.node("a") if is_cluster else site.single("a"))
    (cluster := Cluster(node)).begin(("us-east-1a",))
    (node.folder / "cloudhsm-cli").symlink_to(node.program)
    admin, alice = cluster.admin, {"CLOUDHSM_ROLE": "crypto-user", "CLOUDHSM_PIN": f"alice:{PASSWORD}"}

    def hsm(user: dict[str, str], line: str, *, is_copied: bool, script: str = "") -> str:
        program = ["./cloudhsm-cli"] if user is alice else [node.program, "cloudhsm"]
        variables = user | {"STRONGROOM_PKCS11": cluster.configuration}
        command = [*program, *line.split()]
        done = subprocess.run(
            command, input=script, env=variables, cwd=node.folder, capture_output=True, text=True, check=False
        )
        expected = (0, 0) if is_copied else (1, 1)
        assert (done.returncode, done.stderr.count("could not copy it")) == expected, done.stdout + done.stderr
        assert set(re.findall(r'"error_code": (\d+)', done.stdout)) == {"0"}
        return done.stdout

    _, endpoint = site.enter_context(Deployment(node.folder)).gateway("--folder", "objects")
    s3 = s3_client(endpoint, (site.root["AccessKeyId"], site.root["SecretAccessKey"]))
    s3.create_bucket(Bucket="orders")

    def deny(action: str) -> dict[str, str]:
        denial = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": "arn:aws:s3:::orders/*"}
        policy = json.dumps({"Version": "2012-10-17", "Statement": [denial]})
        return dict(s3.put_bucket_policy(Bucket="orders", Policy=policy)["ResponseMetadata"]["HTTPHeaders"])

    assert UNCOPIED not in deny("s3:PutObject")
    hsm(alice, "key generate-symmetric aes --label doomed --key-length-bytes 16", is_copied=True)
    with site.outage():
        assert UNCOPIED in deny("s3:GetObject")
        hsm(alice, "key delete --filter attr.label=doomed", is_copied=False)
        # A login changes the user's record too, but ends no access.
        assert "doomed" not in hsm(alice, "key list", is_copied=True)
        script = "user delete --username alice --role crypto-user\nuser list\n"
        assert '"username": "admin"' in hsm(admin, "interactive", is_copied=False, script=script)
        assert "alice" not in hsm(admin, "user list", is_copied=True)
        hsm(admin, "cluster zeroize --confirm", is_copied=False)


def test_the_removal_of_a_slot_without_a_copy_takes_effect_but_fails(site: Site) -> None:
    main, secret = site.begin(site.single("a")), ("--secret-file", "../new")
    added = main.command("slot", "add", "new", "--shares", "2", "--threshold", "2", "--secret-file", "../secret")
    (site.folder / "new").write_text("\n".join(re.findall(r"srshare1-\w+", added)))
    main.command("slot", "test", "new", *secret)
    with site.outage():
        printed = main.command("slot", "remove", "initial", "--allow-sealed-start", *secret, status=1)
        assert "could not copy it" in printed
        assert "initial" not in main.command("slot", "list")


def test_a_revocation_is_in_force_while_its_call_waits_for_the_copy(site: Site, proxy: FaultyProxy) -> None:
    main = site.begin(site.single("a"))
    kms, key = main.connect("kms"), new_key(main)
    caller, outcomes = main.connect("kms"), []
    wait_for_digest_key(main)
    wait_for_copy(main)

    def encrypt_before_the_upload(line: str) -> None:
        if line.startswith("PUT") and ".journal" in line:
            outcomes.append(is_refused(lambda: caller.encrypt(KeyId=key, Plaintext=b"late"), "DisabledException"))

    proxy.choose = encrypt_before_the_upload
    kms.disable_key(KeyId=key)
    assert any(outcomes)
