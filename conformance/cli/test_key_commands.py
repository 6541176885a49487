"""The commands for keys, encrypted files and signatures, checked with boto3 and OpenSSL."""

import base64
import contextlib
import hashlib
import hmac
import json
import os
import re
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA87PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_public_key
from workstation import Workstation

CONTENT = os.urandom(700_000)
DGST = "dgst -verify key.pem -signature file.sig"
PKEYUTL = "pkeyutl -verify -pubin -inkey key.pem -sigfile file.sig -rawin"


@pytest.fixture
def me(tmp_path: Path) -> Workstation:
    return Workstation(tmp_path)


def openssl(me: Workstation, command: str) -> bytes:
    return subprocess.check_output(["openssl", *command.split()], cwd=me.folder)


def encrypted(me: Workstation, options: str = "") -> Path:
    me.run("key create --alias old")
    me.run("key create --alias new")
    me.run(f"encrypt - -k old -c tenant=7 -o file {options}", CONTENT)
    return me.folder / "file"


def test_an_interrupted_pipeline_never_replaces_a_file(me: Workstation) -> None:
    me.run("key create --alias files")
    # On a disk, the time of fsync would hide the race.
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        (file := Path(folder, "file")).write_bytes(b"before")
        for _ in range(10):
            with me.start(f"encrypt - -k files -o {file} --force") as process:
                assert process.stdin
                process.stdin.write(CONTENT)
                process.stdin.flush()
                # Ctrl-C also ends the writer, so the signal and the end of the input arrive together.
                process.send_signal(signal.SIGINT)
                process.stdin.close()
            assert (process.returncode, file.read_bytes()) == (130, b"before")


def test_empty_input_never_replaces_a_file(me: Workstation) -> None:
    file = encrypted(me)
    before = file.read_bytes()
    me.run("key create --alias signer --spec ECC_NIST_P256 --usage SIGN_VERIFY")
    for command in [
        "encrypt - -k new",
        "encrypt /dev/stdin -k new",
        "sign - -k signer",
        "decrypt -",
        "sign file -k signer",
    ]:
        me.refused(f"{command} -o file --force")
        assert file.read_bytes() == before
    assert list(me.folder.iterdir()) == [file]
    me.run("encrypt - -k new -o empty --force")
    assert me.run("decrypt empty -o -") == b""


@pytest.mark.long
def test_commands_follow_the_region_of_each_key(me: Workstation) -> None:
    far, near = me.json("key create --region eu-west-1")["Arn"], me.json("key create --alias near")["Arn"]
    assert me.json(f"encrypt - -k {far} -k near -o file")["keyArns"] == [far, near]
    for command in ["encrypt - -k", "key rotate", "key policy", "alias create far", "key disable"]:
        me.run(f"{command} {far}", AWS_REGION="")
    assert me.json("decrypt file", AWS_REGION="")["keyArn"] == near
    assert "remove --region" in me.refused(f"key describe {far} --region us-east-1")
    assert "same key" in me.refused(f"encrypt - -k near -k {near}")
    assert me.json(f"explain --principal {me.account} --action kms:Encrypt --resource near")["allowed"]


def test_a_refused_command_leaves_no_key(me: Workstation) -> None:
    for alias in ["my.key", "aws/mine", "alias/", "a:b", "x" * 251]:
        assert "no key was created" in me.refused(f"key create --alias {alias}")
    assert "needs 32" in me.refused("key import -", bytes(31))
    assert "--encoding" in me.refused("key import - --spec HMAC_256", b"ab" * 32)
    assert "365 days" in me.refused("key import - --expires 2001-01-01", bytes(32))
    assert me.json("key list") == []
    assert "is scheduled for deletion" in me.refused("key create --alias a", **me.user("kms:*Key*"))
    assert [key["KeyState"] for key in me.json("key list")] == ["PendingDeletion"]


@pytest.mark.long
def test_a_file_named_like_a_format_is_reported(me: Workstation) -> None:
    for command in ["key list", "audit list", "report"]:
        notes = me.notes(f"{command} --output json --force")
        assert notes.count("wrote json") == 1
        assert "--json" in notes


def test_setup_asks_again_for_a_mistyped_passphrase(me: Workstation) -> None:
    ask, good = "will unseal the server: ", "correct horse battery\n"
    status, shown = me.converse(
        "setup --folder kms --name localhost --listen 4599 --backup-folder backups --auto-unseal",
        *[("[none]: ", "\n"), ("[none]: ", "\n")],
        *[(ask, "short\n"), (ask, good), ("Again: ", "typo\n"), (ask, good), ("Again: ", good)],
    )
    assert status == 0, shown
    assert "passphrases differ" in shown


def test_rotation_and_policy(me: Workstation) -> None:
    key, kms = me.json("key create --alias k")["Arn"], me.client("kms")
    me.run("key rotate k")
    me.run("key rotate k --every 100")
    assert kms.get_key_rotation_status(KeyId=key)["RotationPeriodInDays"] == 100
    me.run("key rotate k --off")
    assert not kms.get_key_rotation_status(KeyId=key)["KeyRotationEnabled"]
    assert len(kms.list_key_rotations(KeyId=key)["Rotations"]) == 1
    policy = me.json("key policy k") | {"Id": "mine"}
    me.run("key policy k --set -", json.dumps(policy).encode("utf-16"))
    me.refused("key policy k --set -")
    assert json.loads(kms.get_key_policy(KeyId=key)["Policy"]) == policy


def test_deletion_shows_dependents_and_the_last_use_and_asks(me: Workstation) -> None:
    me.run("key create --alias k")
    me.run("secret put shop/password --key k", b"x")
    refusal = me.refused("key delete k", b"y\n")
    assert "alias/k" in refusal
    assert "shop/password" in refusal
    assert re.search(r"last use +\w+ at 2", refusal)
    assert re.search(
        "aliases +could not.*last use +could not.*ListSecrets",
        me.refused("key delete k", **me.user("kms:DescribeKey")),
        re.DOTALL,
    )
    for answer, state in [("\n", "Enabled"), ("y\n", "PendingDeletion")]:
        me.converse("key delete k", ("[y/N]", answer))
        assert me.json("key describe k")["KeyState"] == state


def test_an_alias_moves_and_names_its_former_key(me: Workstation) -> None:
    old, new = (me.json(f"key create --alias {name}")["Arn"] for name in ("shop", "new"))
    assert f"stays under {old}" in me.notes("alias move shop new")
    assert me.json("key describe shop")["Arn"] == new
    assert "already names" in me.notes("alias move shop new")
    me.refused("alias move absent new")


def test_a_secret_changes_its_key_and_reports_the_versions_that_stay_behind(me: Workstation) -> None:
    old, new = (me.json(f"key create --alias {name}")["Arn"] for name in ("old", "new"))
    for value in (b"first", b"second", b"third"):
        me.run("secret put s --key old", value)
    first = me.json("secret versions s")[-1]["VersionId"]
    me.run("key disable old")
    assert "still needs a former key" in me.refused("secret change-key s --key new")
    me.run("key enable old")
    assert me.json("secret change-key s --key new")["VersionsUnderFormerKeys"] == [first]
    assert [version["KmsKeyIds"] for version in me.json("secret versions s")] == [[new, old], [new, old], [old]]
    me.run("key disable old")
    assert me.run("secret get s") == b"third"
    assert "2 of the 3" in me.notes("secret change-key s --key aws/secretsmanager")


def test_secret_keys_are_imported(me: Workstation) -> None:
    material, kms = os.urandom(32), me.client("kms")
    me.run("key import - --encoding hex --spec hmac-256 --alias mac", f"{material.hex()}\r\n".encode())
    mac = kms.generate_mac(KeyId="alias/mac", Message=b"m", MacAlgorithm="HMAC_SHA_256")["Mac"]
    assert mac == hmac.digest(material, b"m", "sha256")
    key = json.loads(me.run("key import - --alias aes --json", material))["Arn"]
    message = me.run("encrypt - -k aes", b"text")
    kms.delete_imported_key_material(KeyId=key)
    end = int(time.time()) + 86400
    assert json.loads(me.run(f"key import - --key aes --expires @{end} --json", material))["ValidTo"] == end
    me.run("key import - --key aes --new-material", os.urandom(32))
    me.run("key rotate aes")
    assert me.run("decrypt -", message) == b"text"


@pytest.mark.long
@pytest.mark.parametrize(
    "generate",
    [
        pytest.param("genrsa -traditional 2048", marks=pytest.mark.long),
        "ecparam -genkey -name secp521r1",
        pytest.param("genpkey -algorithm ed25519 -outform DER", marks=pytest.mark.long),
    ],
)
def test_private_keys_are_imported(me: Workstation, generate: str) -> None:
    me.write("private", openssl(me, generate))
    me.run("key import private --alias k")
    assert me.run("key public k") == openssl(me, "pkey -in private -pubout")


def sign(me: Workstation, spec: str, content: bytes, options: str = "") -> bytes:
    """Signs `file`, checks `verify` both ways, and returns the signature."""
    me.run(f"key create --alias k --spec {spec} --usage SIGN_VERIFY")
    me.write("file", content)
    me.run(f"sign file -k k {options}")
    me.run("key public k -o key.pem")
    assert me.json(f"verify file -k k {options}")["valid"]
    assert "not a valid" in me.refused(f"verify - -s file.sig -k k {options}", content + b"x")
    return (me.folder / "file.sig").read_bytes()


@pytest.mark.parametrize(
    ("spec", "length", "options", "check"),
    [
        pytest.param("RSA_2048", len(CONTENT), "", f"{DGST} -sha256", marks=pytest.mark.long),
        ("RSA_2048", 1, "--algorithm rsassa-pss-sha-512", f"{DGST} -sha512 -sigopt rsa_padding_mode:pss"),
        ("ECC_NIST_P256", 0, "", f"{DGST} -sha256"),
        pytest.param("ECC_NIST_P384", 4097, "", f"{DGST} -sha384", marks=pytest.mark.long),
        ("ECC_NIST_EDWARDS25519", 4096, "", f"{PKEYUTL} -in"),
        pytest.param(
            "SM2",
            len(CONTENT),
            "",
            f"{PKEYUTL} -digest sm3 -pkeyopt distid:1234567812345678 -in",
            marks=pytest.mark.long,
        ),
    ],
)
def test_openssl_verifies_signatures(me: Workstation, spec: str, length: int, options: str, check: str) -> None:
    if spec == "SM2":
        me.environment["AWS_REGION"] = "cn-north-1"
    sign(me, spec, CONTENT[:length], options)
    assert b"Verified" in openssl(me, f"{check} file")


def test_a_long_file_gets_a_standard_ml_dsa_signature(me: Workstation) -> None:
    signature = sign(me, "ML_DSA_87", CONTENT)
    me.run("verify file -k k -s -", base64.encodebytes(signature))
    key = load_pem_public_key(me.run("key public k"))
    assert isinstance(key, MLDSA87PublicKey)
    key.verify(signature, CONTENT)


def test_a_long_file_gets_an_ed25519ph_signature(me: Workstation) -> None:
    signature = sign(me, "ECC_NIST_EDWARDS25519", CONTENT)
    message = {"Message": hashlib.sha512(CONTENT).digest(), "MessageType": "PRE_HASH"}
    verified = me.client("kms").verify(
        KeyId="alias/k", SigningAlgorithm="ED25519_PH_SHA_512", Signature=signature, **message
    )
    assert verified["SignatureValid"]


@pytest.mark.parametrize("options", ["", pytest.param("--unsigned", marks=pytest.mark.long)])
def test_reencrypt_replaces_only_a_whole_and_readable_file(me: Workstation, options: str) -> None:
    file = encrypted(me, options)
    good = file.read_bytes()
    for damaged in [good[:-1], good[:400_000], good[:-1] + bytes([good[-1] ^ 1]), good + b"x", b""]:
        file.write_bytes(damaged)
        assert "1 of 1 files" in me.refused("reencrypt file -k new")
        assert (file.read_bytes(), list(me.folder.iterdir())) == (damaged, [file])
    file.write_bytes(good)
    user = me.user("kms:GenerateDataKey")
    grant = {"GranteePrincipal": me.json("whoami", **user)["Arn"], "Operations": ["Decrypt"]}
    me.client("kms").create_grant(KeyId=me.json("key describe old")["Arn"], **grant)
    assert "could not decrypt the new file" in me.refused("reencrypt file -k new", **user)
    file.chmod(0o640)
    (me.folder / "link").symlink_to(file)
    assert "1 of 2 files" in me.refused("reencrypt absent link -k new")
    me.run("key disable old")
    assert me.run("decrypt file -c tenant=7 -o -") == CONTENT
    assert (file.stat().st_mode & 0o777, file.read_bytes()[:3]) == (0o640, good[:3])


def test_a_killed_reencrypt_leaves_a_whole_file_and_no_plaintext(me: Workstation) -> None:
    encrypted(me)
    me.run("encrypt - -k old -o file --force", CONTENT * 60)

    def has_begun() -> bool:
        with contextlib.suppress(FileNotFoundError):
            return any(draft.stat().st_size > len(CONTENT) for draft in me.folder.glob(".strongroom-*"))
        return True

    with me.start("reencrypt file -k new") as process:
        while process.poll() is None and not has_begun():
            time.sleep(0.001)
        process.send_signal(signal.SIGKILL)
    assert me.run("decrypt file -o -") == CONTENT * 60
    assert not any(CONTENT[:32] in file.read_bytes() for file in me.folder.iterdir())


def test_a_command_under_nohup_survives_a_hangup(me: Workstation) -> None:
    me.run("key create --alias k")
    command = ["nohup", me.program, "encrypt", "-", "-k", "k", "-o", "file"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, cwd=me.folder, env=me.environment) as process:
        assert process.stdin
        process.stdin.write(CONTENT)
        process.send_signal(signal.SIGHUP)
        process.communicate(CONTENT)
    assert me.run("decrypt file -o -") == CONTENT * 2


def test_a_stream_that_breaks_off_loses_no_file(me: Workstation) -> None:
    encrypted(me)
    for number, source in enumerate(["-", "/dev/stdin"], 1):
        status, _, notes = me.attempt(f"encrypt {source} -k new -o file --force", CONTENT[:1000])
        assert status == 0 and f"file.~{number}~" in notes and "reencrypt" in notes
    me.run("encrypt - -k new -o file --force --no-backup", b"new")
    contents = [me.run(f"decrypt {file} -o -") for file in sorted(me.folder.iterdir())]
    assert contents == [b"new", CONTENT, CONTENT[:1000]]


def test_a_replica_opens_the_files_of_a_disabled_key(me: Workstation) -> None:
    kms = me.client("kms")
    primary = kms.create_key(MultiRegion=True)["KeyMetadata"]["Arn"]
    replica = kms.replicate_key(KeyId=primary, ReplicaRegion="eu-west-1")["ReplicaKeyMetadata"]["Arn"]
    me.run(f"encrypt - -k {primary} -o file", b"text")
    kms.disable_key(KeyId=primary)
    assert "disabled" in me.refused("decrypt file")
    assert me.json("decrypt file --region eu-west-1")["keyArn"] == replica
    assert me.run(f"decrypt file -o - -k {primary} --region eu-west-1") == b"text"
    assert me.run("decrypt file -o -", AWS_REGION="eu-west-1") == b"text"
    assert me.json(f"reencrypt file -k {replica} --region eu-west-1")[0]["keyArn"] == replica


@pytest.mark.parametrize(
    ("spec", "length", "options"),
    [
        ("RSA_2048", 5000, ""),
        pytest.param("RSA_2048", 5000, "--algorithm RSASSA_PSS_SHA_384", marks=pytest.mark.long),
        ("ECC_NIST_EDWARDS25519", 100, ""),
        *[
            pytest.param(f"ECC_NIST_{curve}", 5000, "", marks=pytest.mark.long)
            for curve in ["P256", "P384", "P521", "EDWARDS25519"]
        ],
        *[pytest.param(spec, 5000, "", marks=pytest.mark.long) for spec in ["ECC_SECG_P256K1", "ML_DSA_44", "SM2"]],
    ],
)
def test_a_public_key_verifies_without_a_server(me: Workstation, spec: str, length: int, options: str) -> None:
    if spec == "SM2":
        me.environment["AWS_REGION"] = "cn-north-1"
    sign(me, spec, CONTENT[:length], options)
    der = me.client("kms", me.environment["AWS_REGION"]).get_public_key(KeyId="alias/k")["PublicKey"]
    keys = [me.run("key public k"), der, base64.b64encode(der)]
    me.environment = {}
    for key in keys:
        me.write("key", key)
        assert me.json(f"verify file --public-key key {options}")["valid"]
    assert "not a valid" in me.refused(f"verify - -s file.sig --public-key key {options}", CONTENT[1:length])
    assert "standard input" in me.refused("verify - -s file.sig --public-key -", der)
    assert "expected a public key" in me.refused("verify file --public-key file")
