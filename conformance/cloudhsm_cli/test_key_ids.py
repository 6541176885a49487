"""The ID of a public key leads to its own private key, as OpenSSH and OpenDNSSEC require."""

import pathlib
from collections.abc import Iterator

import pytest
from command_line import CloudHsm


@pytest.fixture
def hsm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CloudHsm]:
    hsm = CloudHsm(tmp_path_factory.mktemp("ids"))
    hsm.start()
    yield hsm
    hsm.stop()


def generate(hsm: CloudHsm, label: str, public: str = "id=0x", private: str = "id=0x") -> str:
    """Returns the reference of a new private key. By default, the pair has no ID."""
    labels = f"--public-label {label} --private-label {label}"
    attributes = f"--public-attributes verify=true {public} --private-attributes sign=true {private}"
    pair = hsm.answer(f"key generate-asymmetric-pair ec --curve secp256r1 {labels} {attributes}")
    return str(pair["private_key"]["key-reference"])


def ids(hsm: CloudHsm, label: str) -> list[str]:
    """Returns the IDs of the public and the private key."""
    listing = f"key list --verbose --filter attr.label={label} attr.class="
    return [hsm.answer(listing + kind)["matched_keys"][0]["attributes"]["id"] for kind in ("public-key", "private-key")]


def export(hsm: CloudHsm, label: str) -> pathlib.Path:
    hsm.answer(f"key generate-file --encoding pem --path public.pem --filter attr.label={label} attr.class=public-key")
    return hsm.folder / "public.pem"


def check_signs_by_id(hsm: CloudHsm, label: str) -> None:
    public, private = ids(hsm, label)
    assert public == private != ""
    (hsm.folder / "message").write_text("a message")
    hsm.tool(*f"--sign -m ECDSA-SHA256 --signature-format openssl --id {public[2:]} -i message -o signature".split())
    hsm.run("openssl", "dgst", "-sha256", "-verify", str(export(hsm, label)), "-signature", "signature", "message")


def test_a_new_pair_gets_an_id_unless_one_is_named(hsm: CloudHsm) -> None:
    for label in ("one", "two"):
        generate(hsm, label, "", "")
    for label in ("one", "two"):
        check_signs_by_id(hsm, label)
    generate(hsm, "half", "", "id=0x77")
    assert ids(hsm, "half") == ["", "0x77"]


@pytest.mark.long
def test_a_repair_gives_each_pair_one_id(hsm: CloudHsm) -> None:
    labels = ["one", "two", "half"]
    generate(hsm, "one")
    generate(hsm, "two")
    generate(hsm, "half", private="id=0x77")
    certify = "x509 -new -key ca.key -subj /CN=one -outform DER -out one.der -force_pubkey"
    hsm.run("openssl", "ecparam", "-genkey", "-name", "prime256v1", "-out", "ca.key")
    hsm.run("openssl", *certify.split(), str(export(hsm, "one")))
    hsm.tool("--write-object", "one.der", "--type", "cert")
    # Another user's copy of the public key has no say in the ID.
    hsm.admin("user create --username bob --role crypto-user --password password1")
    copy = "key import pem --path public.pem --label copy --key-type-class ec-public --attributes id=0x66"
    hsm.answer(copy, "crypto-user bob:password1")

    assert sorted(pair["label"] for pair in hsm.answer("key repair-ids --dry-run")["pairs"]) == sorted(labels)
    assert ids(hsm, "one") == ["", ""]
    repaired = {pair["label"]: pair["id"] for pair in hsm.answer("key repair-ids")["pairs"]}
    assert repaired == {label: ids(hsm, label)[0] for label in labels}
    assert repaired["half"] == "0x77"
    assert repaired["one"] != "0x66"
    for label in labels:
        check_signs_by_id(hsm, label)
    hsm.tool("--read-object", "--type", "cert", "--id", repaired["one"][2:], "-o", "found.der")
    assert hsm.answer("key repair-ids") == {"pairs": []}


def test_a_pair_that_cannot_be_repaired_is_named_and_left_unchanged(hsm: CloudHsm) -> None:
    generate(hsm, "named", "id=0x01", "id=0x01")
    fixed = generate(hsm, "fixed", public="id=0x modifiable=false")
    clashing = generate(hsm, "clashing", public="id=0x01")
    sound = generate(hsm, "sound")
    refusal = hsm.answer("key repair-ids", status=1)
    assert f"{fixed}: an object without an ID is not modifiable" in refusal
    assert f"{clashing}: another private key has its ID" in refusal
    assert f"Repaired: [{sound}]" in refusal
    assert (ids(hsm, "fixed"), ids(hsm, "clashing")) == (["", ""], ["0x01", ""])
    check_signs_by_id(hsm, "sound")
