"""The commands and the KMS slot, with a key that the Vault port has rotated."""

import base64
import hashlib
from pathlib import Path

import vault_port
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptoki import Rv, fails, mechanism
from kms_slot import Account, Program
from pkcs11 import Mechanism
from workstation import Workstation

MESSAGE = b"a release"
PUBLIC_KEY_INFO = 0x129


def test_the_commands_use_the_current_version_and_accept_no_retired_one(tmp_path: Path) -> None:
    with vault_port.running(tmp_path) as port:
        me = Workstation(tmp_path, port.endpoint)
        transit, text = port.client(me, "kms:*").secrets.transit, base64.b64encode(MESSAGE).decode()
        me.write("file", MESSAGE)
        transit.create_key("release", key_type="ecdsa-p256")
        for version in [1, 2, 3]:
            if version > 1:
                transit.rotate_key("release")
            me.run(f"sign file --key release --output {version}.sig")
            signature = f"vault:v{version}:{base64.b64encode((tmp_path / f'{version}.sig').read_bytes()).decode()}"
            assert transit.verify_signed_data("release", text, signature=signature)["data"]["valid"]
            public = transit.read_key("release")["data"]["keys"][str(version)]["public_key"]
            assert me.run("key public release").decode().split() == public.split()

        def verified(version: int) -> int:
            return int(me.json(f"verify file --key release --signature {version}.sig")["keyVersion"])

        assert [verified(version) for version in [1, 2, 3]] == [1, 2, 3]
        transit.update_key_configuration("release", min_decryption_version=2)
        assert [verified(version) for version in [2, 3]] == [2, 3]
        assert "below min_decryption_version" in me.refused("verify file --key release --signature 1.sig")


def test_the_slot_finds_the_current_version_and_signs_with_no_retired_one(tmp_path: Path) -> None:
    with vault_port.running(tmp_path) as port:
        account, me = Account(tmp_path, port.endpoint), Workstation(tmp_path, port.endpoint)
        me.account = account.id
        transit = port.client(me, "kms:*").secrets.transit
        transit.create_key("release", key_type="ecdsa-p256")
        program = Program(account, account.root)

        def sign(key: int) -> bytes:
            return program.session.run("Sign", mechanism(Mechanism.ECDSA), key, hashlib.sha256(MESSAGE).digest())

        def check(key: int, version: int) -> None:
            pem = transit.read_key("release")["data"]["keys"][str(version)]["public_key"]
            public, signature = serialization.load_pem_public_key(pem.encode()), sign(key)
            assert isinstance(public, ec.EllipticCurvePublicKey)
            assert serialization.load_der_public_key(program.session.get(key, PUBLIC_KEY_INFO)) == public
            der = utils.encode_dss_signature(int.from_bytes(signature[:32]), int.from_bytes(signature[32:]))
            public.verify(der, MESSAGE, ec.ECDSA(hashes.SHA256()))

        handles = [program.key("release")]
        for _ in range(2):
            transit.rotate_key("release")
            handles.append(program.key("release"))
        for version, key in enumerate(handles, 1):
            check(key, version)
        transit.update_key_configuration("release", min_decryption_version=3)
        check(handles[2], 3)
        for key in handles[:2]:
            with fails(Rv.FUNCTION_REJECTED):
                sign(key)
