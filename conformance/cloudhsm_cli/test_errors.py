"""Token files as officers make them, and errors that name their cause."""

import json
from collections.abc import Iterator

import pytest
from ceremony import Ceremony
from command_line import PASSWORD, Shell
from cryptoki import Application, Session, Template
from pkcs11 import Attribute, Mechanism, UserType

ADMIN, USER, BOB = f"admin admin:{PASSWORD}", f"crypto-user user:{PASSWORD}", "crypto-user bob:password"
AES = "key generate-symmetric aes --key-length-bytes 16 --label"
PAIR = "key generate-asymmetric-pair rsa --public-label a --private-label b --public-exponent 65537"
APPROVED = "quorum token-sign set-quorum-value --service cluster --value 0 --approval file.token\n"


@pytest.fixture(scope="module")
def hsm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ceremony]:
    hsm = Ceremony(tmp_path_factory.mktemp("errors"))
    hsm.start()
    for name, role in (("ann", "admin"), ("ben", "admin"), ("bob", "crypto-user")):
        hsm.admin(f"user create --username {name} --role {role} --password password")
        hsm.register(name, role, "password")
    hsm.admin("quorum token-sign set-quorum-value --service quorum --value 2")
    hsm.answer(f"{AES} shared --share-crypto-users bob")
    hsm.answer(f"{AES} fixed --attributes destroyable=false modifiable=false")
    yield hsm
    hsm.stop()


@pytest.fixture
def shell(hsm: Ceremony) -> Iterator[Shell]:
    """An admin's shell that has written `file.token`."""
    with hsm.typing() as shell:
        shell.send(f"login --username admin --role admin --password {PASSWORD}\n")
        shell.send("quorum token-sign generate --service quorum --token file.token\n")
        yield shell


@pytest.mark.parametrize(
    ("user", "command", "cause"),
    [
        (ADMIN, "cluster activate --password password", "already activated"),
        (ADMIN, "user create --username BOB --role crypto-user --password password", "already exists"),
        (ADMIN, "user create --username a.b --role crypto-user --password password", "A username must"),
        (ADMIN, "user delete --username admin --role admin", "cannot delete yourself"),
        (ADMIN, "user delete --username user --role crypto-user", "still owns keys"),
        (ADMIN, "user delete --username ann --role crypto-user", "no such user with this role"),
        (ADMIN, "quorum token-sign set-quorum-value --service user --value 9", "at most 8"),
        (ADMIN, "key delete --filter attr.label=shared", "log in as a crypto user"),
        (ADMIN, "logout", "not logged in"),
        (USER, "user delete --username bob --role crypto-user", "log in as an admin"),
        (USER, "key delete --filter attr.label=fixed", "destroyable=false"),
        (USER, "key set-attribute --filter attr.label=fixed --name label --value x", "modifiable=false"),
        (USER, "key share --filter attr.label=shared --username eve --role crypto-user", "eve is not a crypto user"),
        (USER, "key share --filter attr.label=shared --username user --role crypto-user", "owns the key"),
        (USER, "key generate-symmetric aes --label x --key-length-bytes 20", "16, 24 or 32"),
        (USER, f"{PAIR} --modulus-size-bits 1024", "2048 to 4096"),
        (USER, f"{AES} x --share-crypto-users eve", "eve is not a crypto user"),
        (USER, f"{AES} x --share-crypto-users bob --session", "Session keys cannot be shared"),
        (USER, f"{AES} x --manage-key-quorum-value 2 --use-key-quorum-value 2", "--share-crypto-users"),
        (USER, f"{AES} x --manage-key-quorum-value 9 --use-key-quorum-value 2", "at most 8"),
        (
            USER,
            "key wrap aes-no-pad --payload-filter attr.label=shared --wrapping-filter attr.label=fixed",
            "wrap=true",
        ),
        (USER, "quorum token-sign generate --service key-usage --token t --filter attr.label=fixed", "no quorum"),
        (BOB, "key delete --filter attr.label=shared", "owner, user,"),
        (BOB, "user change-quorum token-sign register --public-key bob.key --signed-token bob.registration", "-pubout"),
        (BOB, "user change-quorum token-sign register --public-key bob.pub --signed-token bob.registration", "login"),
    ],
)
def test_a_refusal_names_its_cause(hsm: Ceremony, user: str, command: str, cause: str) -> None:
    assert cause in hsm.answer(command, user, status=1)


def test_wrapping_errors_name_the_restriction_of_the_key(hsm: Ceremony) -> None:
    application = Application(hsm)
    session = Session(application)
    session.call("Login", UserType.USER, PASSWORD.encode())
    restrictions: dict[bytes, Template] = {
        b"gcm": {Attribute.ALLOWED_MECHANISMS: [Mechanism.AES_GCM]},
        b"protective": {Attribute.UNWRAP_TEMPLATE: {Attribute.EXTRACTABLE: False}},
    }
    for label, restriction in restrictions.items():
        session.import_key(bytes(16), {Attribute.TOKEN: True, Attribute.LABEL: label, **restriction})
    application.call("Finalize", 0)

    wrap = "key wrap aes-no-pad --payload-filter attr.label=shared --wrapping-filter attr.label="
    wrapped = hsm.answer(f"{wrap}protective")["wrapped_key_data"]
    unwrap = f"key unwrap aes-no-pad --data {wrapped} --key-type-class aes --label x --filter attr.label="
    for command in f"{wrap}gcm", f"{unwrap}gcm":
        assert "not among the key's allowed mechanisms" in hsm.answer(command, status=1)
    assert "requires extractable=false:" in hsm.answer(f"{unwrap}protective", status=1)


def test_a_refused_password_leaves_the_key_registered(hsm: Ceremony) -> None:
    hsm.admin("user change-password --username bob --role crypto-user --password x --deregister-quorum", status=1)
    assert next(user for user in hsm.answer("user list")["users"] if user["username"] == "bob")["quorum"]


@pytest.mark.parametrize(("line_break", "encoding"), [("\\n", "utf-8"), ("\n\t  ", "utf-8-sig"), ("\r\n", "utf-16")])
def test_files_as_officers_make_them(hsm: Ceremony, shell: Shell, line_break: str, encoding: str) -> None:
    path = hsm.folder / "file.token"
    token = json.loads(path.read_text())
    for name in ("ann", "ben"):
        hsm.sign(name, token["token"])
        wrapped = hsm.run("openssl", "base64", "-in", "token.sig")
        token["signatures"] += 5 * [{"username": name.title(), "signature": wrapped}]
    token["signatures"].append({"username": "admin", "signature": ""})
    path.write_text(json.dumps(token, indent=2).replace("\\n", line_break), encoding=encoding)
    shell.send(APPROVED)


def test_a_rejected_file_names_the_signer_and_the_cause(hsm: Ceremony, shell: Shell) -> None:
    path = hsm.folder / "file.token"
    hsm.approve("file.token", "ann")
    token = json.loads(path.read_text())
    (valid,) = token["signatures"]
    for change, cause in (
        ({"username": "eve"}, "there is no admin eve"),
        ({"username": "admin"}, "admin has not registered a key"),
        ({"username": "ben"}, "signature of ben does not match"),
        ({"username": "bob", "role": "crypto-user"}, "must have the role admin"),
        ({"signature": valid["signature"][:64]}, "48 bytes instead of 256"),
        ({"signature": "<signature>"}, "signature of ann is not valid base64"),
        ({}, "currently 1 approvals"),
    ):
        path.write_text(json.dumps(token | {"signatures": [valid, valid | change]}))
        assert cause in shell.refused(APPROVED)
    assert "another login" in hsm.admin(APPROVED, status=1)
    shell.send("quorum token-sign generate --service quorum --token newer.token\n")
    assert "newer token" in shell.refused(APPROVED)
    assert "not an approval token file" in shell.refused(APPROVED.replace("file.token", "ann.registration"))
    path.write_text('{"token": "a\nb",\n}')
    assert "trailing comma at line 3" in shell.refused(APPROVED)


def test_a_missing_approval_names_the_service(hsm: Ceremony) -> None:
    lines = f"""login --username admin --role admin --password {PASSWORD}
        quorum token-sign generate --service cluster --token wrong.token
        user create --username eve --role admin --password password
    """
    assert "token of the service user" in hsm.run(str(hsm.cli), "interactive", status=1, standard_input=lines.encode())
