"""The commands and the KMS slot, with a key that the Vault port has rotated."""

import base64
import contextlib
import hashlib
import http.client
import http.server
import json
import threading
from collections.abc import Iterator
from pathlib import Path

import hvac
import pytest
import vault_port
from authorities import Authority
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptoki import Rv, fails, mechanism
from kms_slot import Account, Program
from pkcs11 import Mechanism
from workstation import Workstation

MESSAGE = b"a release"
PUBLIC_KEY_INFO = 0x129


@contextlib.contextmanager
def older_signer(endpoint: str) -> Iterator[str]:
    """Yields an endpoint whose responses to Sign and Verify name no version, like those of 0.7.0."""

    class Forwarder(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            request = self.rfile.read(int(self.headers["Content-Length"]))
            with contextlib.closing(http.client.HTTPConnection(endpoint.removeprefix("http://"))) as server:
                server.request("POST", self.path, request, dict(self.headers.items()))
                response = server.getresponse()
                output = json.load(response)
            if self.headers["X-Amz-Target"].endswith((".Sign", ".Verify")):
                del output["KeyVersion"]
            body = json.dumps(output).encode()
            self.send_response_only(response.status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Forwarder) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{proxy.server_port}"
        finally:
            proxy.shutdown()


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


def test_a_node_that_ignores_the_version_signs_and_verifies_nothing(tmp_path: Path) -> None:
    with vault_port.running(tmp_path) as port, older_signer(port.endpoint) as older:
        account, me = Account(tmp_path, port.endpoint), Workstation(tmp_path, port.endpoint)
        me.account = account.id
        transit = port.client(me, "kms:*").secrets.transit
        transit.create_key("release", key_type="ecdsa-p256")
        transit.rotate_key("release")
        me.write("file", MESSAGE)
        me.run("sign file --key release", **account.root)
        variables = account.root | {"AWS_ENDPOINT_URL": older}
        for command in ["sign file --key release --output other.sig", "verify file --key release"]:
            assert "finish the upgrade" in me.refused(command, **variables)
        assert not (tmp_path / "other.sig").exists()
        program = Program(account, variables)
        key = program.key("release")
        with fails(Rv.DEVICE_ERROR):
            program.session.run("Sign", mechanism(Mechanism.ECDSA), key, hashlib.sha256(MESSAGE).digest())
        assert "finish the upgrade" in account.log.read_text()


def test_the_right_to_tag_does_not_change_the_minimum(tmp_path: Path) -> None:
    with vault_port.running(tmp_path) as port:
        me = Workstation(tmp_path, port.endpoint)
        owner, tagger, disabler, enabler = (
            port.client(me, "kms:DescribeKey", "kms:TagResource", *more).secrets.transit
            for more in [["kms:*"], [], ["kms:DisableKey"], ["kms:EnableKey"]]
        )
        owner.create_key("orders")
        owner.rotate_key("orders")
        for minimum, allowed, denied in [(2, disabler, enabler), (1, enabler, disabler)]:
            for transit in [tagger, denied]:
                with pytest.raises(hvac.exceptions.Forbidden):
                    transit.update_key_configuration("orders", min_decryption_version=minimum)
            allowed.update_key_configuration("orders", min_decryption_version=minimum)
            assert owner.read_key("orders")["data"]["min_decryption_version"] == minimum
            # Tools repeat the settings that they do not change.
            tagger.update_key_configuration("orders", min_decryption_version=minimum)


def test_a_certificate_authority_signs_with_no_retired_version(tmp_path: Path) -> None:
    with vault_port.running(tmp_path) as port:
        me = Workstation(tmp_path, port.endpoint)
        transit, pca = port.client(me, "kms:*").secrets.transit, me.client("acm-pca")
        transit.create_key("root", key_type="ecdsa-p256")
        transit.rotate_key("root")
        key = me.client("kms").describe_key(KeyId="alias/root")["KeyMetadata"]["Arn"]
        tags = [{"Key": "strongroom:key", "Value": key}]
        transit.update_key_configuration("root", min_decryption_version=2)
        with pytest.raises(pca.exceptions.InvalidStateException, match="is retired"):
            Authority.pending(pca, "Root", Tags=tags)
        transit.update_key_configuration("root", min_decryption_version=1)
        authority = Authority.root(pca, Tags=tags)
        authority.issue()
        transit.update_key_configuration("root", min_decryption_version=2)
        with pytest.raises(pca.exceptions.InvalidStateException, match="is retired"):
            authority.issue()
