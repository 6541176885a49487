"""The commands of `cloudhsm_mgmt_util` and `key_mgmt_util`, checked with another implementation."""

import os
import re
from collections.abc import Iterator

import pytest
from classic_tools import ClassicHsm
from cryptography.hazmat.primitives import keywrap, serialization

KEY = os.urandom(32)
HASHES = ["sha1", "sha256", "sha384", "sha512", "sha224"]
PSS = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"]


@pytest.fixture(scope="module")
def hsm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClassicHsm]:
    hsm = ClassicHsm(tmp_path_factory.mktemp("classic"))
    (hsm.folder / "key").write_bytes(KEY)
    (hsm.folder / "message").write_text("not a key")
    (hsm.folder / "hollow.pem").write_text("-----BEGIN RSA PRIVATE KEY-----\nMAA=\n-----END RSA PRIVATE KEY-----\n")
    hsm.start()
    yield hsm
    hsm.stop()


@pytest.fixture(scope="module")
def kek(hsm: ClassicHsm) -> str:
    return hsm.create("genSymKey -l kek -s 32 -t 31 -nex -min_srv 1 -timeout 30")


@pytest.fixture(scope="module")
def rsa(hsm: ClassicHsm) -> list[str]:
    return hsm.pair("genRSAKeyPair -m 2048 -e 65537 -l rsa -id pair")


def users(hsm: ClassicHsm) -> dict[str, list[str]]:
    rows = (line.split() for line in hsm.piped("cloudhsm_mgmt_util", "listUsers").splitlines())
    return {row[2]: row for row in rows if len(row) == 6 and row[0].isdigit()}


@pytest.mark.long
def test_five_wrong_passwords_lock_a_user(hsm: ClassicHsm) -> None:
    hsm.manage("createUser CU carol password1", "y")
    for _ in range(5):
        printed = hsm.single("genSymKey -t 31 -s 16 -l never", "carol wrong-guess", status=1)
        assert "HSM Error: RET_USER_LOGIN_FAILURE" in printed
        assert "Cfm3GenerateSymmetricKey" not in printed
    assert users(hsm)["carol"][4] == "5"
    assert "is locked" in hsm.single("findKey", "carol password1", status=1)
    hsm.manage("changePswd CU carol password2", "y")
    hsm.manage("changePswd CU carol password3", "y", "findAllKeys 0 0", user="CU carol password2")
    assert "deleteUser success on server 0(" in hsm.manage("deleteUser CU carol")
    assert "carol" not in users(hsm)


@pytest.mark.parametrize(
    ("lines", "cause"),
    [
        (["createUser CU dave secret-word"], "ended early"),
        (["createUser CU dave secret-word", "createUser CU erin secret-word", "y"], "must be y or n"),
        (["createUser CU dave secret-word", "n"], "cancelled"),
        (["createUser CU dave -hpswd", "secret-word", "y"], "do not match"),
        (["createUser CU dave secret-word secret-word"], "too many arguments"),
        (["createUser secret-word dave CU", "y"], "CO or CU"),
        (["createUser CU user secret-word", "y"], "createUser failed: HSM Error: This user is already created"),
        (["createUser XY dave secret-word", "y"], "invalid user type"),
        (["createUser CU da.ve secret-word", "y"], "Invalid input data/params"),
        (["changePswd CU dave secret-word", "y"], "user doesn't exist"),
        (["deleteUser CU dave"], "user doesn't exist"),
        (["secret-word"], "Unknown command"),
        (["loginHSM CO nobody secret-word", "createUser CU dave secret-word", "y"], "No user is logged in"),
        (["loginHSM CO nobody", "createUser CU dave secret-word", "y"], "No user is logged in"),
        (["loginHSM PRECO admin password"], "RET_USER_LOGIN_FAILURE"),
        (["changePswd PRECO admin secret-word", "y"], "already activated"),
        (["deleteUser CO admin"], "cannot delete yourself"),
        (["syncUser 3 1"], "user replicate"),
    ],
)
def test_bad_input_changes_no_user_and_repeats_no_password(hsm: ClassicHsm, lines: list[str], cause: str) -> None:
    before = users(hsm)
    printed = hsm.manage(*lines, status=1)
    assert cause in printed
    assert "HSM Error" in printed
    assert "secret-word" not in printed
    assert users(hsm) == before


@pytest.mark.parametrize("role", ["", "crypto-user"])
def test_credentials_in_the_environment_have_no_effect(hsm: ClassicHsm, role: str) -> None:
    tool = ("env", f"CLOUDHSM_ROLE={role}", "CLOUDHSM_PIN=user:1234", str(hsm.program), "cloudhsm", "key_mgmt_util")
    assert "No user is logged in" in hsm.run(*tool, "singlecmd", "findKey", status=1)


@pytest.mark.long
def test_only_the_owner_manages_a_shared_key(hsm: ClassicHsm, kek: str) -> None:
    hsm.manage("createUser CU bob password1", "y")
    bob, owner = users(hsm)["bob"][0], "CU user 1234"
    key = hsm.create(f"genSymKey -t 31 -s 16 -l shared -u {bob}")
    assert re.search(
        rf"Owned by user 3\s+also, shared to following 1 user\(s\):\s+{bob}\s", hsm.single(f"getKeyInfo -k {key}")
    )
    assert hsm.find(f"-u {bob}") == hsm.find("-c 4", "bob password1") == [key]
    assert f"{key}(o,s)" in hsm.manage("findAllKeys 3 0", user=owner)
    assert key in hsm.manage("findAllKeys 0 0")
    for command in (f"deleteKey -k {key}", f"exSymKey -k {key} -w {key} -out stolen"):
        assert "returned: 0xc6 : HSM Error" in hsm.single(command, "bob password1", status=1)
    hsm.manage(f"shareKey {key} {bob} 0", "y", f"shareKey {kek} {bob} 1", "y", user=owner)
    assert hsm.find("-c 4", "bob password1") == [kek]
    changes = (f"setAttribute {key} 3 renamed", "y", f"setAttribute {key} 260 0", "y", f"getAttribute {key} 260")
    assert "OBJ_ATTR_ENCRYPT\n0x00000000\n" in hsm.manage(*changes, user=owner)
    hsm.manage(f"setAttribute {key} 134 1", "y")
    assert [hsm.attribute(key, number) for number in (0, 3, 134, 353)] == ["0x04", "renamed", "0x01", "0x00000010"]
    assert hsm.find(f"-t 31 -kcv {hsm.attribute(key, 371)}") == [key]
    hsm.single(f"deleteKey -k {key}")
    assert hsm.find("-l renamed") == []


@pytest.mark.long
def test_openssl_verifies_every_signature_mechanism(hsm: ClassicHsm, rsa: list[str]) -> None:
    curve = hsm.pair("genECCKeyPair -i 14 -l ec")
    ecdsa = enumerate(["sha1", "sha224", "sha256", "sha384", "sha512"], 15)
    for number, digest in [*enumerate(HASHES * 2), *ecdsa]:
        public, private = curve if number >= 15 else rsa
        hsm.piped(
            "key_mgmt_util",
            "loginHSM -u CU -s user -p 1234",
            f"exportPubKey -k {public} -out public.pem",
            f"sign -f message -k {private} -m {number} -out signature",
            f"verify -f message -s signature -k {public} -m {number}",
        )
        padding = PSS if 5 <= number < 15 else []
        hsm.run(
            "openssl", "dgst", f"-{digest}", *padding, "-verify", "public.pem", "-signature", "signature", "message"
        )
    imported = hsm.create("importPubKey -l imported -f public.pem")
    hsm.single(f"verify -f message -s signature -k {imported} -m 19")
    assert "verification failed" in hsm.single(f"verify -f key -s signature -k {imported} -m 19", status=1)
    hsm.attribute(rsa[0], 288)
    assert sorted(hsm.find("-m attribute")) == sorted(hsm.find("-id pair")) == sorted(rsa)


@pytest.mark.parametrize("how", ["", "-m 5", "-m 6", "-m 7 -t 3", "-m 8 -t 2", "-m 11 -aad message"])
def test_a_wrapped_key_comes_back_with_its_attributes(hsm: ClassicHsm, kek: str, rsa: list[str], how: str) -> None:
    wrapping, unwrapping = rsa if "-t" in how else (kek, kek)
    key = hsm.create(f"imSymKey -f key -w {kek} -t 31 -l travelling")
    hsm.single(f"wrapKey -k {key} -w {wrapping} -out wrapped {how}")
    copy = hsm.create(f"unWrapKey -f wrapped -w {unwrapping} {how}")
    hsm.single(f"exSymKey -k {copy} -w {kek} -out exported")
    exported = hsm.folder / "exported"
    assert (exported.read_bytes(), exported.stat().st_mode & 0o777) == (KEY, 0o600)
    assert hsm.attribute(copy, 3) == "travelling"


def test_an_imported_aes_key_shows_its_check_value(hsm: ClassicHsm, kek: str) -> None:
    (hsm.folder / "counting").write_bytes(bytes(range(32)))
    printed = hsm.single(f"imSymKey -f counting -w {kek} -t 31 -l counting")
    # The printed text is standard output, and then standard error.
    assert printed.endswith("Check value: F29000 (legacy)\n")
    assert printed.count("Check value") == 1
    [key] = hsm.find("-l counting")
    hsm.single(f"wrapKey -k {key} -w {kek} -out wrapped")
    assert hsm.single(f"unWrapKey -f wrapped -w {kek}").endswith("Check value: F29000 (legacy)\n")
    assert "Check value" not in hsm.single(f"imSymKey -f counting -w {kek} -t 16 -l generic")


def test_files_without_a_header_are_standard_key_wraps(hsm: ClassicHsm, kek: str) -> None:
    key = hsm.create(f"imSymKey -f key -w {kek} -t 31 -l known")
    hsm.single(f"wrapKey -k {key} -w {key} -out wrapped -noheader")
    hsm.single(f"aesWrapUnwrap -m 1 -f key -w {key} -out second")
    hsm.single(f"aesWrapUnwrap -m 0 -f wrapped -w {key} -out opened")
    wrapped = keywrap.aes_key_wrap(KEY, KEY + b"\x08" * 8)
    assert [(hsm.folder / name).read_bytes() for name in ("wrapped", "second", "opened")] == [wrapped, wrapped, KEY]
    copy = hsm.create(f"unWrapKey -f wrapped -w {key} -noheader -l copy -kc 4 -kt 31")
    assert hsm.attribute(copy, 371) == hsm.attribute(key, 371)


@pytest.mark.parametrize(
    "command",
    [
        pytest.param("genrsa", marks=pytest.mark.long),
        pytest.param("genrsa -traditional", marks=pytest.mark.long),
        "ecparam -genkey -name prime256v1",
    ],
)
def test_a_private_key_of_openssl_is_imported_and_exported(hsm: ClassicHsm, kek: str, command: str) -> None:
    hsm.run("openssl", *command.split(), "-out", "original.pem")
    key = hsm.create(f"importPrivateKey -l private -f original.pem -w {kek}")
    hsm.single(f"wrapKey -k {key} -w {kek} -out wrapped")
    hsm.single(f"exportPrivateKey -k {hsm.create(f'unWrapKey -f wrapped -w {kek}')} -w {kek} -out exported.pem")
    original, exported = (
        serialization.load_pem_private_key((hsm.folder / name).read_bytes(), None).public_key()
        for name in ("original.pem", "exported.pem")
    )
    assert original == exported


@pytest.mark.parametrize(
    ("command", "cause"),
    [
        ("findSingleKey -k 6", "0xa8 : HSM Error"),
        ("sign -f message -k 6 -m 1 -out refused", "0xa8 : HSM Error"),
        ("imSymKey -f key -w 6 -t 31 -l a", "0xa8 : HSM Error"),
        ("exSymKey -k KEK -w KEK -out refused", "not extractable"),
        ("exportPrivateKey -k KEK -w KEK -out refused", "another class"),
        ("imSymKey -f message -w KEK -t 31 -l a", "16, 24 or 32"),
        ("importPrivateKey -f message -w KEK -l a", "in PEM"),
        ("importPrivateKey -f hollow.pem -w KEK -l a", "-f is malformed"),
        ("importPubKey -f message -l a", "not a PEM public key"),
        ("unWrapKey -f key -w KEK", "-noheader"),
        ("unWrapKey -f key -w KEK -noheader -l a -kc 3 -kt 0", "wrapped key is invalid"),
        ("genSymKey -t 21 -s 24 -l a", "31 (AES)"),
        ("genSymKey -t 31 -s 32 -l a -attest", "not supported"),
        ("genSymKey -t 31 -s 32 -l -nex", "-l needs a value"),
        ("genSymKey -t 31 -s 32 -l a -u 999", "No crypto user"),
        ("genRSAKeyPair -m 2048 -e 3 -l a", "65537"),
        ("getCaviumPrivKey -k KEK -out refused", "must be a private key"),
    ],
)
def test_a_refusal_leaves_no_key_or_file(hsm: ClassicHsm, kek: str, command: str, cause: str) -> None:
    before = hsm.find()
    assert cause in hsm.single(command.replace("KEK", kek), status=1)
    assert hsm.find() == before
    assert not (hsm.folder / "refused").exists()


def test_a_session_key_ends_with_its_shell_unless_it_is_kept(hsm: ClassicHsm) -> None:
    (hsm.folder / "script").write_text(r"""
spawn $env(STRONGROOM) cloudhsm key_mgmt_util
send "loginHSM -u CU -s user -p 1234\rgenSymKey -t 31 -s 16 -l lost -sess\r"
expect "Key Handle:"
send "genSymKey -t 16 -s 20 -l kept -sess\r"
expect -re {Key Handle: (\d+)\s}
send "setAttribute -o $expect_out(1,string) -a 1\r1\rexit\r"
expect eof
""")
    hsm.run("expect", "script")
    assert (len(hsm.find("-l lost")), len(hsm.find("-l kept -sess 0"))) == (0, 1)


def test_a_fake_pem_file_is_the_reference_of_the_cli(hsm: ClassicHsm, rsa: list[str]) -> None:
    assert "written to fake.pem in fake PEM format" in hsm.single(f"getCaviumPrivKey -k {rsa[1]} -out fake.pem")
    cli = ("env", "CLOUDHSM_ROLE=crypto-user", "CLOUDHSM_PIN=user:1234", str(hsm.program), "cloudhsm")
    hsm.run(*cli, *f"key generate-file --encoding reference-pem --path own.pem --filter key-reference={rsa[1]}".split())
    assert (hsm.folder / "fake.pem").read_text() == (hsm.folder / "own.pem").read_text()


def test_each_pair_has_an_id_that_finds_it(hsm: ClassicHsm) -> None:
    for command in ["genECCKeyPair -i 2", "genECCKeyPair -i 2", "genRSAKeyPair -m 2048 -e 65537"]:
        pair = hsm.pair(f"{command} -l unnamed")
        assert sorted(hsm.find(f"-id {hsm.attribute(pair[0], 258)}")) == sorted(pair)
