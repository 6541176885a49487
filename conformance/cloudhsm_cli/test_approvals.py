"""What several people approve, and logins with two factors: with openssl, as AWS's guide signs."""

import json
from collections.abc import Iterator

import pytest
from ceremony import Ceremony
from command_line import PASSWORD
from cryptoki import Application, Rv, Session, fails
from pkcs11 import UserType

PEOPLE = ("admin2", "admin3")


@pytest.fixture(scope="module")
def hsm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ceremony]:
    hsm = Ceremony(tmp_path_factory.mktemp("cloudhsm"))
    hsm.start()
    for name in PEOPLE:
        hsm.admin(f"user create --username {name} --role admin --password password")
        hsm.register(name, "admin", "password")
    yield hsm
    hsm.stop()


def test_two_admins_approve_a_new_user(hsm: Ceremony) -> None:
    assert hsm.answer("quorum token-sign list-quorum-values") == {"user": 1, "quorum": 1, "cluster": 1}
    refused = hsm.admin("quorum token-sign set-quorum-value --service user --value 2", status=1)
    assert refused == "The value of quorum must be at least that of user"
    done = hsm.admin("quorum token-sign set-quorum-value --service quorum --value 2")
    assert done == "Set Quorum Value successful"
    with hsm.typing() as shell:
        shell.send(f"login --username admin --role admin --password {PASSWORD}\n")

        def approved(service: str, *people: str) -> str:
            shell.send(f"quorum token-sign generate --service {service} --token admin.token\n")
            hsm.approve("admin.token", *people)
            return "--approval admin.token"

        lower = "quorum token-sign set-quorum-value --service user --value 2"
        assert shell.refused(f"{lower}\n") == "Quorum approval is required for this operation"
        shell.send(f"{lower} {approved('quorum', *PEOPLE)}\n")
        create = "user create --username user1 --role crypto-user --password password"
        assert shell.refused(f"{create}\n") == "Quorum approval is required for this operation"
        few = "Too few quorum approvals: currently 1 approvals, but 2 approvals required"
        assert shell.refused(f"{create} {approved('user', PEOPLE[0])}\n") == few
        (waiting,) = shell.send("quorum token-sign list\n")["data"]["tokens"]
        assert 0 < waiting.pop("token-timeout-seconds") <= 600
        assert waiting == {
            "username": "admin",
            "service": "user",
            "approvals-required": 2,
            "number-of-approvals": 1,
            "cluster-coverage": "full",
        }
        approval = approved("user", *PEOPLE)
        done = shell.send(f"{create} {approval}\n")
        assert done["data"] == {"username": "user1", "role": "crypto-user"}
        # A token is good for one command, and for its service.
        delete = "user delete --username user1 --role crypto-user"
        assert shell.refused(f"{delete} {approval}\n") == "Invalid username-signature pair for quorum authorization"
        assert shell.send("quorum token-sign list\n")["data"] == {"tokens": []}
        other = approved("quorum", *PEOPLE)
        assert shell.refused(f"{delete} {other}\n") == "Quorum approval is required for this operation"
        shell.send(f"{delete} {approved('user', *PEOPLE)}\n")
        for service in ("user", "quorum"):
            lower = f"quorum token-sign set-quorum-value --service {service} --value 0"
            shell.send(f"{lower} {approved('quorum', *PEOPLE)}\n")


def test_users_of_a_key_approve_its_uses(hsm: Ceremony) -> None:
    people = ("cu1", "cu2", "cu3")
    for name in people:
        hsm.admin(f"user create --username {name} --role crypto-user --password password")
        hsm.register(name, "crypto-user", "password")
    make = """key generate-asymmetric-pair ec --curve prime256v1 --public-label quorum --private-label quorum \\
        --private-attributes sign=true --share-crypto-users cu2 cu3 \\
        --manage-private-key-quorum-value 3 --use-private-key-quorum-value 2"""
    made = hsm.answer(make, "crypto-user cu1:password")["private_key"]
    shared = [{"username": name, "key-coverage": "full"} for name in people]
    assert made["key-info"] == {
        "key-owners": shared[:1],
        "shared-users": shared[1:],
        "key-quorum-values": {"manage-key-quorum-value": 3, "use-key-quorum-value": 2},
        "cluster-coverage": "full",
    }
    key = "attr.label=quorum attr.class=private-key"
    sign = f"crypto sign ecdsa --key-filter {key} --hash-function sha256 --data YWJjMTIz"
    with hsm.typing() as shell:
        shell.send("login --username cu2 --role crypto-user --password password\n")
        assert shell.refused(f"{sign}\n") == "Quorum Failed"
        shell.send(f"quorum token-sign generate --service key-usage --token cu2.token --filter {key}\n")
        token = json.loads((hsm.folder / "cu2.token").read_text())
        assert list(token) == ["version", "service", "key_reference", "approval_data", "token", "signatures"]
        assert (token["service"], token["key_reference"]) == ("key-usage", made["key-reference"])
        waiting = {"username": "cu2", "service": "key-usage", "key-reference": made["key-reference"]}
        listed = shell.send("quorum token-sign list\n")["data"]
        assert listed == {"tokens": [waiting | {"minimum-token-count": 1}]}
        assert shell.refused(f"{sign} --approval cu2.token\n") == "No token signatures provided"
        hsm.approve("cu2.token", "cu2", "cu3", role="crypto-user")
        assert shell.send(f"{sign} --approval cu2.token\n")["data"]["key-reference"] == made["key-reference"]
        shell.refused(f"{sign} --approval cu2.token\n")


def test_no_single_person_deletes_a_key_with_a_quorum(hsm: Ceremony) -> None:
    people, owner = ("keeper1", "keeper2", "keeper3"), "crypto-user keeper1:password"
    for name in people:
        hsm.admin(f"user create --username {name} --role crypto-user --password password")
        hsm.register(name, "crypto-user", "password")
    make = """key generate-symmetric aes --label guarded --key-length-bytes 32 --share-crypto-users keeper2 keeper3 \\
        --manage-key-quorum-value 2 --use-key-quorum-value 2"""
    third = "--username admin3 --role admin"
    reset = "user change-password --username keeper2 --role crypto-user --password password"
    for name, role, password, approvers, refusal in [
        ("keeper1", "crypto-user", "password", people[1:], "Quorum Failed"),
        ("admin", "admin", PASSWORD, PEOPLE, "two admins with registered keys must approve"),
    ]:
        reference = hsm.answer(make, owner)["key"]["key-reference"]
        key = f"--filter key-reference={reference}"
        assert "could defeat the quorum of a key" in hsm.admin(reset, status=1)
        assert "keep the policy lock" in hsm.admin("cluster lockout-policy --set zeroize", status=1)
        # The two changes of this command must be refused together.
        hsm.admin(f"user change-password {third} --password password --deregister-quorum", status=1)
        assert next(user for user in hsm.answer("user list")["users"] if user["username"] == "admin3")["quorum"]
        application = Application(hsm)
        session = Session(application)
        session.call("Login", UserType.USER, b"keeper1:password")
        with fails(Rv.FUNCTION_REJECTED):
            session.call("DestroyObject", int(reference, 16))
        application.call("Finalize", 0)
        with hsm.typing() as shell:
            shell.send(f"login --username {name} --role {role} --password {password}\n")
            assert refusal in shell.refused(f"key delete {key}\n")
            shell.send(f"quorum token-sign generate --service key-management --token delete.token {key}\n")
            hsm.approve("delete.token", approvers[0])
            assert "currently 1 approvals, but 2" in shell.refused(f"key delete {key} --approval delete.token\n")
            hsm.approve("delete.token", *approvers)
            shell.send(f"key delete {key} --approval delete.token\n")
        assert hsm.answer(f"key list {key}", owner)["total_key_count"] == 0
    hsm.admin(reset)


def test_a_shared_key_is_used_and_not_changed(hsm: Ceremony) -> None:
    hsm.admin("user create --username sharer --role crypto-user --password password")
    hsm.answer("key generate-symmetric aes --label shared --key-length-bytes 16")
    share = "--filter attr.label=shared --username sharer --role crypto-user"
    assert hsm.answer(f"key share {share}") == {"message": "Key shared successfully"}
    sharer = "crypto-user sharer:password"
    (found,) = hsm.answer("key list --filter attr.label=shared --verbose", sharer)["matched_keys"]
    assert [user["username"] for user in found["key-info"]["shared-users"]] == ["sharer"]
    hsm.answer("key delete --filter attr.label=shared", sharer, status=1)
    # Admins see references, and say which keys to trust.
    reference = found["key-reference"]
    trust = f"key set-attribute --filter key-reference={reference} --name trusted --value true"
    hsm.answer(trust, status=1)
    assert hsm.admin(trust) == {"message": "Attribute set successfully"}
    (seen,) = hsm.admin(f"key list --filter key-reference={reference}")["matched_keys"]
    assert seen == {"key-reference": reference, "attributes": {"trusted": True}}
    assert hsm.answer(f"key unshare {share}") == {"message": "Key unshared successfully"}
    assert hsm.answer("key list --filter attr.label=shared", sharer)["total_key_count"] == 0


def test_a_login_with_two_factors(hsm: Ceremony) -> None:
    hsm.admin("user create --username careful --role crypto-user --password password")
    hsm.make_key("careful")
    who = "--username careful --role crypto-user"
    log_in = f"login {who} --password password"
    with hsm.typing() as shell:
        shell.send(f"{log_in}\n")
        shell.type(f"user change-mfa token-sign {who} --token careful.token\n")
        hsm.wait_for("careful.token")
        hsm.sign_own("careful", "careful.token")
        done = shell.send("\ncareful.pub\n")
        assert done["data"] == {"username": "careful", "role": "crypto-user"}
    users = {user["username"]: user for user in hsm.answer("user list")["users"]}
    enabled = [{"strategy": "token-sign", "status": "enabled"}]
    assert (users["careful"]["mfa"], users["careful"]["quorum"]) == (enabled, enabled)
    with hsm.typing() as shell:
        assert "requires MFA" in shell.refused(f"{log_in}\n")
        for signer, is_right in (("admin2", False), ("careful", True)):
            shell.type(f"{log_in} mfa-token-sign --token login.token\n")
            hsm.wait_for("login.token")
            hsm.sign_own(signer, "login.token")
            (hsm.folder / "login.token").rename(hsm.folder / "signed.token")
            if is_right:
                assert shell.send("signed.token\n")["data"] == {"username": "careful", "role": "crypto-user"}
            else:
                assert shell.refused("signed.token\n") == "Signature verification failed"
        shell.send("key list\n")
