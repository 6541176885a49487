"""The KMS slot through the C interface. The package `cryptography` checks every result."""

import concurrent.futures
import hashlib
import json
import os
import pathlib
import socket
import subprocess
from typing import Any

import dev_server
import hsm
import pytest
from authorities import policy
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, utils
from cryptoki import (
    OFFICER,
    USER,
    Application,
    Buffer,
    CryptokiError,
    Rv,
    Session,
    Template,
    fails,
    mechanism,
    structure,
)
from kms_slot import ONLY_KMS, Account, Program
from moved_clock import MovedClock
from pages import free_ports
from pkcs11 import MGF, Attribute, Mechanism, ObjectClass
from workload import Pod

MODULE = hsm.module()
MESSAGE = b"a release"
DIGEST = hashlib.sha256(MESSAGE).digest()
SHA1_INFO = bytes.fromhex("3021300906052b0e03021a05000414")
DIGEST_INFO = {
    "sha256": bytes.fromhex("3031300d060960864801650304020105000420"),
    "sha384": bytes.fromhex("3041300d060960864801650304020205000430"),
    "sha512": bytes.fromhex("3051300d060960864801650304020305000440"),
}


def public_key(account: Account, alias: str) -> Any:  # noqa: ANN401
    return serialization.load_der_public_key(account.kms.get_public_key(KeyId=f"alias/{alias}")["PublicKey"])


def as_der(signature: bytes) -> bytes:
    half = len(signature) // 2
    return utils.encode_dss_signature(int.from_bytes(signature[:half]), int.from_bytes(signature[half:]))


def sign(program: Program, key: int) -> bytes:
    return as_der(program.session.run("Sign", mechanism(Mechanism.ECDSA), key, DIGEST))


def check(public: ec.EllipticCurvePublicKey, signature: bytes) -> None:
    public.verify(signature, MESSAGE, ec.ECDSA(hashes.SHA256()))


def pss(number: int, digest: int, mask: int, salt: int) -> Buffer:
    return mechanism(number, structure(digest, mask, salt))


def oaep(digest: int, mask: int, label: bytes = b"") -> Buffer:
    return mechanism(Mechanism.RSA_PKCS_OAEP, structure(digest, mask, 1, label or 0, len(label)))


def signer(account: Account) -> tuple[Program, int]:
    account.key("release")
    account.command("allow ci --key release --sign")
    program = Program(account, account.ci)
    return program, program.key("release")


@pytest.mark.parametrize(
    "spec",
    [
        "ECC_NIST_P256",
        pytest.param("ECC_NIST_P384", marks=pytest.mark.long),
        pytest.param("ECC_NIST_P521", marks=pytest.mark.long),
        pytest.param("ECC_SECG_P256K1", marks=pytest.mark.long),
    ],
)
def test_ecdsa_signs_a_digest_of_any_hash(account: Account, spec: str) -> None:
    account.key("key", spec)
    program, public = Program(account, account.root), public_key(account, "key")
    for algorithm in (hashes.SHA256(), hashes.SHA384(), hashes.SHA512()):
        named = mechanism(Mechanism[f"ECDSA_{algorithm.name.upper()}"])
        digest = hashlib.new(algorithm.name, MESSAGE).digest()
        for how, data in [(named, MESSAGE), (mechanism(Mechanism.ECDSA), digest)]:
            signature = program.session.run("Sign", how, program.key("key"), data)
            public.verify(as_der(signature), MESSAGE, ec.ECDSA(algorithm))
            program.session.call("VerifyInit", how, program.key("key", ObjectClass.PUBLIC_KEY))
            program.session.call("Verify", data, signature)


def test_rsa_signs_with_both_paddings(account: Account) -> None:
    account.key("key", "RSA_2048")
    program, public = Program(account, account.root), public_key(account, "key")
    for algorithm in (hashes.SHA256(), hashes.SHA384(), hashes.SHA512()):
        name, digest = algorithm.name.upper(), hashlib.new(algorithm.name, MESSAGE).digest()
        salted = (Mechanism[name], MGF[name], len(digest))
        expected = padding.PSS(padding.MGF1(algorithm), len(digest))
        for how, data, scheme in [
            (mechanism(Mechanism[f"{name}_RSA_PKCS"]), MESSAGE, padding.PKCS1v15()),
            (mechanism(Mechanism.RSA_PKCS), DIGEST_INFO[algorithm.name] + digest, padding.PKCS1v15()),
            (pss(Mechanism[f"{name}_RSA_PKCS_PSS"], *salted), MESSAGE, expected),
            (pss(Mechanism.RSA_PKCS_PSS, *salted), digest, expected),
        ]:
            public.verify(program.session.run("Sign", how, program.key("key"), data), MESSAGE, scheme, algorithm)


def test_ed25519_signs_messages_and_prehashes(account: Account) -> None:
    account.key("key", "ECC_NIST_EDWARDS25519")
    program, longest = Program(account, account.root), bytes(4096)
    signature = program.session.run("Sign", mechanism(Mechanism.EDDSA), program.key("key"), longest)
    public_key(account, "key").verify(signature, longest)
    # `cryptography` lacks Ed25519ph. Its signatures are deterministic, and KMS hashes a RAW message itself.
    prehashed = program.session.run("Sign", mechanism(Mechanism.EDDSA, structure(1, 0, 0)), program.key("key"), MESSAGE)
    expected = account.kms.sign(KeyId="alias/key", Message=MESSAGE, SigningAlgorithm="ED25519_PH_SHA_512")
    assert prehashed == expected["Signature"]


def test_oaep_decrypts(account: Account) -> None:
    account.key("key", "RSA_2048", "ENCRYPT_DECRYPT")
    account.command("allow ci --key key")
    program, public = Program(account, account.ci), public_key(account, "key")
    assert program.labels({Attribute.DECRYPT: True}) == ["key"]
    key = program.key("key")
    sha256 = oaep(Mechanism.SHA256, MGF.SHA256)
    for algorithm, how in [(hashes.SHA1(), oaep(Mechanism.SHA_1, MGF.SHA1)), (hashes.SHA256(), sha256)]:
        ciphertext = public.encrypt(MESSAGE, padding.OAEP(padding.MGF1(algorithm), algorithm, None))
        assert program.session.run("Decrypt", how, key, ciphertext) == MESSAGE
    for how, data, rv in [
        (sha256, bytes(256), Rv.ENCRYPTED_DATA_INVALID),
        (sha256, ciphertext[1:], Rv.ENCRYPTED_DATA_LEN_RANGE),
        (oaep(Mechanism.SHA256, MGF.SHA1), ciphertext, Rv.MECHANISM_PARAM_INVALID),
        (oaep(Mechanism.SHA384, MGF.SHA384), ciphertext, Rv.MECHANISM_PARAM_INVALID),
        (oaep(Mechanism.SHA256, MGF.SHA256, b"label"), ciphertext, Rv.MECHANISM_PARAM_INVALID),
        (mechanism(Mechanism.RSA_PKCS), ciphertext, Rv.MECHANISM_INVALID),
    ]:
        with fails(rv):
            program.session.run("Decrypt", how, key, data)
    with fails(Rv.KEY_FUNCTION_NOT_PERMITTED):
        program.session.run("Sign", mechanism(Mechanism.SHA256_RSA_PKCS), key, MESSAGE)


def test_what_kms_cannot_honour_is_refused_without_a_signature(account: Account) -> None:
    for alias, spec in [("rsa", "RSA_2048"), ("p521", "ECC_NIST_P521"), ("ed", "ECC_NIST_EDWARDS25519")]:
        account.key(alias, spec)
    program, raw = Program(account, account.root), mechanism(Mechanism.RSA_PKCS)
    for alias, how, data, rv in [
        ("rsa", raw, DIGEST, Rv.DATA_INVALID),
        ("rsa", raw, SHA1_INFO + bytes(20), Rv.DATA_INVALID),
        ("rsa", raw, DIGEST_INFO["sha256"] + DIGEST + b"!", Rv.DATA_INVALID),
        ("rsa", mechanism(Mechanism.SHA1_RSA_PKCS), MESSAGE, Rv.MECHANISM_INVALID),
        ("rsa", mechanism(Mechanism.RSA_X_509), bytes(256), Rv.MECHANISM_INVALID),
        ("rsa", pss(Mechanism.RSA_PKCS_PSS, Mechanism.SHA256, MGF.SHA256, 20), DIGEST, Rv.MECHANISM_PARAM_INVALID),
        ("rsa", pss(Mechanism.RSA_PKCS_PSS, Mechanism.SHA256, MGF.SHA1, 32), DIGEST, Rv.MECHANISM_PARAM_INVALID),
        ("rsa", pss(Mechanism.RSA_PKCS_PSS, Mechanism.SHA384, MGF.SHA384, 48), DIGEST, Rv.DATA_LEN_RANGE),
        ("p521", mechanism(Mechanism.ECDSA), b"\xff" * 66, Rv.DATA_LEN_RANGE),
        ("p521", mechanism(Mechanism.ECDSA), b"", Rv.DATA_LEN_RANGE),
        ("ed", mechanism(Mechanism.EDDSA), bytes(4097), Rv.DATA_LEN_RANGE),
        ("ed", mechanism(Mechanism.EDDSA), bytes(100_000), Rv.DATA_LEN_RANGE),
        ("ed", mechanism(Mechanism.EDDSA, structure(0, 7, b"context")), MESSAGE, Rv.MECHANISM_PARAM_INVALID),
    ]:
        with fails(rv):
            program.session.run("Sign", how, program.key(alias), data)
    assert not account.events("--operation Sign")
    assert "a salt as long as the digest" in account.log.read_text()


def test_the_slot_changes_nothing_and_reveals_no_key(account: Account) -> None:
    program, key = signer(account)
    with fails(Rv.USER_TYPE_INVALID):
        program.session.call("Login", OFFICER, b"1234")
    program.session.call("Login", USER, b"anything")
    for name, *arguments in [
        ("DestroyObject", key),
        ("SetAttributeValue", key, {Attribute.LABEL: b"other"}),
        ("SetPIN", b"old", b"new"),
    ]:
        with fails(Rv.TOKEN_WRITE_PROTECTED):
            program.session.call(str(name), *arguments)
    with fails(Rv.TOKEN_WRITE_PROTECTED):
        program.session.import_key(bytes(32))
    with fails(Rv.ATTRIBUTE_SENSITIVE):
        program.session.get(key, Attribute.VALUE)
    program.session.call("Logout")
    check(public_key(account, "release"), sign(program, key))


@pytest.mark.long
def test_a_listing_has_exactly_the_keys_that_the_caller_may_use(account: Account) -> None:
    ids = {alias: account.key(alias) for alias in ("given", "verified", "by-policy", "withheld")}
    account.key("symmetric", "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
    account.key("agreement", usage="KEY_AGREEMENT")
    account.command("allow ci --key given --key symmetric --key agreement")
    account.command("allow ci --key verified --verify")
    assert Program(account, account.ci).labels() == ["given"]
    assert not account.events("--principal ci --outcome failed")
    assert Program(account, account.ci).labels({Attribute.LABEL: b"withheld"}) == []
    assert "AccessDeniedException" in account.log.read_text()

    use = {"Action": ["kms:Sign", "kms:GetPublicKey"], "Resource": f"arn:aws:kms:*:*:key/{ids['by-policy']}"}
    account.iam.put_user_policy(UserName="ci", PolicyName="use", PolicyDocument=policy(use))
    assert Program(account, account.ci).labels({Attribute.LABEL: b"by-policy"}) == ["by-policy"]
    named = Program(account, account.ci | {"STRONGROOM_KMS_KEYS": "alias/by-policy, missing"})
    assert named.labels() == ["by-policy"]
    assert named.labels({Attribute.LABEL: b"given"}) == []

    account.kms.create_alias(AliasName="alias/also", TargetKeyId=ids["given"])
    twice = Program(account, account.ci | {"STRONGROOM_KMS_KEYS": "also,given,given"})
    assert twice.labels() == ["also", "given"]
    assert len(twice.labels({Attribute.ID: ids["given"].encode()})) == 1
    account.kms.delete_alias(AliasName="alias/also")

    read = {"Action": ["kms:List*", "kms:DescribeKey", "kms:GetPublicKey"], "Resource": "*"}
    account.iam.put_user_policy(UserName="ci", PolicyName="read", PolicyDocument=policy(read))
    assert Program(account, account.ci).labels() == ["by-policy", "given"]
    for alias in ("by-policy", "given"):
        assert Program(account, account.ci).labels({Attribute.ID: ids[alias].encode()}) == [alias]


@pytest.mark.parametrize("count", [201, pytest.param(10_000, marks=[pytest.mark.long, pytest.mark.timeout(900)])])
@pytest.mark.long
def test_the_calls_to_find_a_key_do_not_grow_with_the_account(account: Account, count: int) -> None:
    for _ in range(count - 1):
        account.kms.create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")
    key_id = account.key("release")
    account.command("allow ci --key release --sign")
    reader = account.add_user("reader")
    account.iam.attach_user_policy(UserName="reader", PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
    assert Program(account, account.ci).labels() == ["release"]
    assert len(account.events("--principal ci")) == 4
    assert Program(account, reader).labels({Attribute.LABEL: b"release"}) == ["release"]
    assert len(account.events("--principal reader")) == 1
    assert Program(account, reader).labels({Attribute.ID: key_id.encode()}) == ["release"]
    assert Program(account, reader).labels() == []
    assert len(account.events("--principal reader")) == 6
    assert "too many asymmetric keys" in account.log.read_text()


def test_revoking_or_disabling_stops_the_next_signature(account: Account) -> None:
    program, key = signer(account)
    for stop, cause, resume in [
        ("revoke ci --key release", "strongroom explain --request", "allow ci --key release --sign"),
        ("key disable release", "DisabledException", "key enable release"),
    ]:
        account.command(stop)
        with fails(Rv.FUNCTION_REJECTED):
            sign(program, key)
        assert cause in account.log.read_text().splitlines()[-1]
        account.command(resume)
        check(public_key(account, "release"), sign(program, key))
    assert account.signers("release") == ["user/ci"] * 2


def test_a_handle_keeps_its_key_when_the_alias_moves(account: Account) -> None:
    account.key("release")
    program, former = Program(account, account.root), public_key(account, "release")
    key = program.key("release")
    account.kms.update_alias(AliasName="alias/release", TargetKeyId=account.key("next"))
    check(public_key(account, "next"), sign(program, program.key("release")))
    check(former, sign(program, key))


def test_a_listed_label_finds_its_own_key(account: Account) -> None:
    ids = [account.key("release")]
    ids += [account.key(alias) for alias in (ids[0], "alias/release", "team/alias/release")]
    labels = Program(account, account.root).labels()
    programs = [Program(account, account.root) for _ in labels]
    found = [one.session.get(one.key(label), Attribute.ID) for one, label in zip(programs, labels, strict=True)]
    assert sorted(found) == sorted(key_id.encode() for key_id in ids)


@pytest.mark.long
def test_a_key_is_listed_under_each_of_its_aliases(account: Account) -> None:
    key_id, public = account.key("release"), public_key(account, "release")
    account.command("allow ci --key release --sign")
    account.kms.create_alias(AliasName="alias/also", TargetKeyId=key_id)
    for caller in (account.ci, account.root):
        program = Program(account, caller)
        listed = program.find({Attribute.CLASS: ObjectClass.PRIVATE_KEY})
        ids = {program.session.get(key, Attribute.LABEL): program.session.get(key, Attribute.ID) for key in listed}
        assert ids == {b"also": key_id.encode(), b"release": f"{key_id}/release".encode()}
        for key in listed:
            check(public, sign(program, key))
        for label, own in ids.items():
            assert Program(account, caller).labels({Attribute.ID: own}) == [label.decode()]
        both: Template = {Attribute.ID: key_id.encode(), Attribute.LABEL: b"release"}
        assert Program(account, caller).labels(both) == ["release"]
    named = Program(account, account.ci | {"STRONGROOM_KMS_KEYS": "also"})
    check(public, sign(named, named.key("release")))


@pytest.mark.long
def test_an_arn_finds_its_key_from_another_region(account: Account) -> None:
    key_id, public = account.key("release"), public_key(account, "release")
    account.command("allow ci --key release --sign")
    prefix, elsewhere = f"arn:aws:kms:us-east-1:{account.id}", account.ci | {"AWS_REGION": "eu-west-1"}
    for arn, short in [(f"{prefix}:key/{key_id}", key_id), (f"{prefix}:alias/release", "release")]:
        program = Program(account, elsewhere)
        check(public, sign(program, program.key(arn)))
        assert program.labels({Attribute.LABEL: b"release"}) == []
        named = Program(account, elsewhere | {"STRONGROOM_KMS_KEYS": arn})
        assert named.labels() == [short, arn]
        check(public, sign(named, named.key(arn)))


def test_a_pod_signs_as_its_role(tmp_path: pathlib.Path) -> None:
    (tmp_path / "pod").mkdir()
    pod, account = Pod(tmp_path / "pod"), Account(tmp_path)
    kms = dev_server.client(os.environ["AWS_ENDPOINT_URL"], "kms", pod.account)
    key = kms.create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")["KeyMetadata"]["KeyId"]
    program = Program(account, pod.variables)
    assert program.labels() == [key]
    public = serialization.load_der_public_key(kms.get_public_key(KeyId=key)["PublicKey"])
    assert isinstance(public, ec.EllipticCurvePublicKey)
    check(public, sign(program, program.key(key)))
    trail = dev_server.client(os.environ["AWS_ENDPOINT_URL"], "cloudtrail", pod.account)
    [event] = trail.lookup_events(LookupAttributes=[{"AttributeKey": "EventName", "AttributeValue": "Sign"}])["Events"]
    assert ":assumed-role/orders/" in json.loads(event["CloudTrailEvent"])["userIdentity"]["arn"]


@pytest.mark.long
def test_a_restart_or_an_ended_session_needs_no_restart_of_the_program(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    [port], clock = free_ports(1), MovedClock(tmp_path)
    monkeypatch.setenv("STRONGROOM", clock.program)
    (tmp_path / hsm.LIBRARY).symlink_to(MODULE)

    def create_role() -> str:
        trust = policy({"Principal": {"AWS": f"arn:aws:iam::{account.id}:user/ci"}, "Action": "sts:AssumeRole"})
        arn = account.iam.create_role(RoleName="job", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
        account.command("allow job --key release --sign")
        return str(arn)

    def save_session() -> None:
        """Saves a session that expires in 200 seconds, and sets the server's clock right."""
        own = {"AccessKeyId": account.ci["AWS_ACCESS_KEY_ID"], "SecretAccessKey": account.ci["AWS_SECRET_ACCESS_KEY"]}
        clock.set_ahead(-700)
        with monkeypatch.context() as patch:
            clock.sign_requests(patch)
            sts = dev_server.client(endpoint, "sts", own)
            session = sts.assume_role(RoleArn=role, RoleSessionName="saved", DurationSeconds=900)["Credentials"]
        clock.set_ahead(0)
        del session["Expiration"]
        (tmp_path / "session").write_text(json.dumps({"Version": 1, **session}))

    with dev_server.running(tmp_path, port=port) as endpoint:
        account = Account(tmp_path, endpoint)
        account.key("release")
        role = create_role()
        common = f"endpoint_url = {endpoint}\nregion = us-east-1\n"
        (tmp_path / "config").write_text(
            f"[profile role]\n{common}role_arn = {role}\nsource_profile = role\n"
            f"aws_access_key_id = {account.ci['AWS_ACCESS_KEY_ID']}\n"
            f"aws_secret_access_key = {account.ci['AWS_SECRET_ACCESS_KEY']}\n"
            f"[profile process]\n{common}credential_process = /bin/cat {tmp_path}/session\n"
        )
        save_session()
        files = {"AWS_CONFIG_FILE": str(tmp_path / "config")}
        of_role, of_process = (Program(account, files | {"AWS_PROFILE": name}) for name in ("role", "process"))
        public, key = public_key(account, "release"), of_role.key("release")
        assert of_process.key("release") == key

    with fails(Rv.DEVICE_ERROR):
        sign(of_role, key)
    assert f"cannot reach {endpoint}" in account.log.read_text()
    with dev_server.running(tmp_path, port=port):
        check(public, sign(of_role, key))
        check(public, sign(of_process, key))
        clock.set_ahead(250)
        with fails(Rv.DEVICE_ERROR):
            sign(of_process, key)
        assert "ExpiredTokenException" in account.log.read_text()
        # A new role of the same name ends the session that the library holds.
        account.command("revoke job --key release")
        account.iam.delete_role(RoleName="job")
        create_role()
        save_session()
        check(public, sign(of_role, key))
        check(public, sign(of_process, key))


@pytest.mark.long
def test_a_silent_server_does_not_hang_the_program(account: Account) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        program = Program(account, account.ci | {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{silent.getsockname()[1]}"})
        with fails(Rv.DEVICE_ERROR):
            program.labels()
    assert "timed out" in account.log.read_text()


@pytest.mark.long
def test_a_stuck_credential_process_does_not_hang_the_program(account: Account) -> None:
    config = account.folder / "config"
    config.write_text("[profile stuck]\ncredential_process = /bin/sleep 600\n")
    server = {name: account.ci[name] for name in ("AWS_ENDPOINT_URL", "AWS_REGION")}
    with fails(Rv.DEVICE_ERROR):
        Program(account, server | {"AWS_CONFIG_FILE": str(config), "AWS_PROFILE": "stuck"}).labels()
    assert "did not end within 15 seconds" in account.log.read_text()


@pytest.mark.long
def test_a_program_that_ignores_its_children_can_use_a_credential_process(account: Account) -> None:
    account.key("release")
    output = {"Version": 1, "AccessKeyId": account.id, "SecretAccessKey": "test"}
    (account.folder / "output").write_text(json.dumps(output))
    (account.folder / "config").write_text("[profile process]\ncredential_process = cat output\n")
    printed = account.shell.run(
        "unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY",
        f"env --ignore-signal=CHLD ssh-keygen -D {MODULE}",
        AWS_CONFIG_FILE="config",
        AWS_PROFILE="process",
        **ONLY_KMS,
    )
    assert printed.endswith(" release\n")


@pytest.mark.filterwarnings("ignore:.*fork")
def test_parent_and_child_sign_after_fork(account: Account) -> None:
    program, key = signer(account)
    public = public_key(account, "release")
    check(public, sign(program, key))
    if (child := os.fork()) == 0:
        status = 1
        try:
            program.start()
            check(public, sign(program, key))
            program.call("Finalize", 0)
            status = 0
        finally:
            os._exit(status)
    assert os.waitpid(child, 0)[1] == 0
    check(public, sign(program, key))
    assert account.signers("release") == ["user/ci"] * 3


@pytest.mark.long
def test_threads_sign_at_once(account: Account, monkeypatch: pytest.MonkeyPatch) -> None:
    program, key = signer(account)
    public = public_key(account, "release")
    # The credentials are loaded, and threads must not change the environment.
    monkeypatch.setattr(Program, "call", Application.call)

    def work(session: Session) -> None:
        for _ in range(10):
            check(public, as_der(session.run("Sign", mechanism(Mechanism.ECDSA), key, DIGEST)))

    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        list(pool.map(work, [Session(program) for _ in range(20)]))
    assert len(account.signers("release")) == 200


@pytest.mark.long
def test_an_hsm_keeps_its_slot_and_calls_no_api_unless_asked(token: hsm.Hsm, account: Account) -> None:
    def run(*options: str, **variables: str) -> str:
        command = ["pkcs11-tool", "--module", token.module, *options]
        return subprocess.check_output(command, env=token.environment() | account.ci | variables, text=True)

    account.key("release")
    account.command("allow ci --key release --sign")
    assert "kms" not in run("--list-slots", "--list-objects")
    slots = run("--list-slots", STRONGROOM_KMS_KEYS="*")
    assert "Slot 0 (0x0): Cluster development" in slots
    assert "Slot 1 (0x1): KMS keys" in slots
    assert "release" in run("--token-label", "kms", "--list-objects", STRONGROOM_KMS_KEYS="*")
    assert len(account.events("--principal ci")) == 4, "only the last run lists the keys"


@pytest.mark.long
def test_a_missing_server_or_certificate_file_is_explained(account: Account) -> None:
    with pytest.raises(CryptokiError, match="C_Initialize"):
        Program(account, {})
    assert "set AWS_ENDPOINT_URL" in account.log.read_text()
    program = Program(account, account.root | {"STRONGROOM_KMS_CERTIFICATES": "/nonexistent/chain.pem"})
    with fails(Rv.DEVICE_ERROR):
        program.find({Attribute.CLASS: ObjectClass.CERTIFICATE})
    assert "STRONGROOM_KMS_CERTIFICATES: /nonexistent/chain.pem" in account.log.read_text()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its group")
def test_a_privileged_program_takes_no_credentials_from_its_environment(account: Account) -> None:
    def slots(*prefix: str) -> str:
        command = [*prefix, "pkcs11-tool", "--module", MODULE, "--list-slots"]
        environment = os.environ | ONLY_KMS | account.ci
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False).stdout

    assert "KMS keys" in slots()
    # The kernel treats an effective group other than the real one like a set-group-ID start.
    assert slots("setpriv", "--egid", "65534", "--keep-groups").strip() == "Available slots:"
