"""KMS keys in a PKCS#11 token on several nodes, after a restore, and with the largest RSA keys."""

import pathlib
import re
from concurrent.futures import ThreadPoolExecutor

import console_server
import dev_server
import nodes as cluster_nodes
from botocore.exceptions import ClientError
from clients import refused
from cluster import until
from console_page import chromium, opened
from key_stores import Store, kms_reads
from nodes import ACCOUNT, client, credentials_in
from pages import free_ports
from playwright.sync_api import expect
from production import Production
from slot_tokens import LABEL, PIN, SOFTHSM, SoftToken, TokenService
from tokens import CLUSTER, FaultyToken, signing_key, token_store, token_table


def test_each_node_uses_its_own_program(folder: pathlib.Path, soft_token: SoftToken) -> None:
    with cluster_nodes.running(folder, "ab", configuration=token_table(ACCOUNT, "token/token.sock")) as nodes:
        programs = {}
        for node in nodes:
            program = TokenService(node.folder / "token", SOFTHSM, LABEL, soft_token.environment)
            programs[node.name] = nodes.enter_context(program)
            program.start(PIN)
        leader, [follower] = nodes.leader(), nodes.followers()
        store = token_store(follower.connect("kms"))
        key, pair = store.create_key(), signing_key(store)
        blob = store.kms.encrypt(KeyId=key, Plaintext=b"data")["CiphertextBlob"]
        request = {"KeyId": pair, "Message": b"data", "SigningAlgorithm": "ECDSA_SHA_256"}
        signature = store.kms.sign(**request)["Signature"]

        programs[follower.name].stop()
        refused(store.kms.decrypt, "KeyUnavailableException", CiphertextBlob=blob)
        assert leader.connect("kms").decrypt(CiphertextBlob=blob)["Plaintext"] == b"data"
        assert leader.connect("kms").verify(**request, Signature=signature)["SignatureValid"]
        programs[follower.name].start(PIN)
        store.kms.decrypt(CiphertextBlob=blob)


def test_a_key_that_waits_for_its_token_delays_no_change_and_no_election(folder: pathlib.Path) -> None:
    table = token_table(ACCOUNT, folder / "faulty/token.sock")
    with FaultyToken(folder / "faulty") as token, cluster_nodes.running(folder, "ab", configuration=table) as nodes:
        token.start(PIN, "--timeout", "600")
        leader, [follower] = nodes.leader(), nodes.followers()
        store, kms = token_store(leader.connect("kms")), follower.connect("kms")
        with ThreadPoolExecutor() as pool, token.fault("hang"):
            waiting = pool.submit(store.create_key)
            until(lambda: token.objects("arn:aws:kms"), bool)
            kms.create_key()
            with leader.paused():
                until(follower.is_leader, bool)
                kms.create_key()
            assert not waiting.done()
            token.kill()
            assert isinstance(waiting.exception(), ClientError)


def test_the_console_recognizes_a_token_with_a_trust_anchor(folder: pathlib.Path, soft_token: SoftToken) -> None:
    soft_token.start(PIN)
    with console_server.running(folder, "--token", f"{CLUSTER}={soft_token.socket}") as server, chromium() as browser:
        account = console_server.Account(server)
        members = {"KeyStorePassword": "password", "TrustAnchorCertificate": "certificate"}
        Store(account.client("kms"), CustomKeyStoreName="stock", CloudHsmClusterId=CLUSTER, **members).connect()
        with opened(browser, server.console) as console:
            console.sign_in(account.root, "key-stores")
            expect(console.rows("Custom key stores")).to_contain_text("PKCS#11 token")


def test_a_restored_server_needs_the_table_and_the_token(folder: pathlib.Path, soft_token: SoftToken) -> None:
    server, [port] = Production(folder), free_ports(1)
    base = f'data = "data"\nlisten = "127.0.0.1:{port}"\n'
    table = token_table(re.findall(r"\b\d{12}\b", server.credentials)[0], soft_token.socket)

    def start(tables: str) -> None:
        (folder / "server.toml").write_text(base + tables)
        server.start()
        server.unseal()

    soft_token.start(PIN)
    start(table)
    store = token_store(client(server.endpoint, "kms", credentials_in(server.credentials)))
    key = store.create_key()
    decrypt, _ = kms_reads(store.kms, key)
    server.operate("backup", "backup")
    [taken, *_] = re.findall(r"\d{4}-\d\d-\d\dT[\d:]+Z", server.run(server.program, "backup", "verify", "backup"))
    server.stop()
    (folder / "data").rename(folder / "lost")
    server.operate("restore", "backup")
    server.start()
    server.give(*server.shares, status=1)
    server.run(server.program, "anchor", "accept", "--config", "server.toml", "--backup", taken)
    server.stop()

    start("")
    refused(decrypt, "KMSInvalidStateException", re.compile(r".*no \[\[token\]\] table.*"))
    store.connect("CLUSTER_NOT_FOUND")
    server.stop()
    start(table)
    store.connect()
    decrypt()
    soft_token.tool(f"--delete-object --type secrkey --label {key}")
    refused(decrypt, "KMSInvalidStateException", re.compile(".*the token has no such key.*"))
    server.stop()


def test_large_rsa_keys(folder: pathlib.Path, soft_token: SoftToken) -> None:
    soft_token.start(PIN)
    with dev_server.running(folder, "--token", f"{CLUSTER}={soft_token.socket}") as endpoint:
        store = token_store(dev_server.client(endpoint, "kms", "test"))
        for bits in (3072, 4096):
            key = signing_key(store, f"RSA_{bits}")
            request = {"KeyId": key, "Message": b"data", "SigningAlgorithm": "RSASSA_PSS_SHA_512"}
            signature = store.kms.sign(**request)["Signature"]
            assert len(signature) * 8 == bits and store.kms.verify(**request, Signature=signature)["SignatureValid"]
