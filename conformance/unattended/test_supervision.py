"""Readiness, signals, and the settings with which the units start the programs."""

import os
import pathlib
import signal
import socket
import subprocess
import time
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError
from deployment import eventually
from new_server import SECONDS_MAX, SHARES
from pages import free_ports
from slot_tokens import PIN, SoftToken
from supervised import Supervised, stop


@pytest.fixture
def server() -> Iterator[Supervised]:
    with Supervised() as server:
        yield server


def test_a_sealed_server_is_ready_and_a_failed_one_is_not(server: Supervised) -> None:
    server.setup(*SHARES)
    with socket.create_server(("127.0.0.1", server.ports[1])):
        assert server.spawn("serve", "--config", str(server.config)).wait(SECONDS_MAX) == 1
    server.notifications.sendto(b"nothing before this", server.socket_name)
    assert server.notifications.recv(4096) == b"nothing before this"
    process = server.serve()
    assert server.status()["state"] == "sealed"
    stop(process)
    server.configure('[seal]\nfile = "missing"')
    server.serve()
    assert server.status()["state"] == "sealed"


@pytest.mark.long
def test_a_reload_does_not_end_a_server_that_reads_its_configuration(server: Supervised) -> None:
    server.setup(*SHARES)
    pipe = server.folder / "pipe.toml"
    os.mkfifo(pipe)
    process = server.spawn("serve", "--config", str(pipe))
    with pipe.open("w") as writer:
        process.send_signal(signal.SIGHUP)
        writer.write(server.config.read_text())
    server.wait_until_ready()
    stop(process)


@pytest.mark.long
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_to_every_process_gives_an_orderly_stop(server: Supervised, number: signal.Signals) -> None:
    server.set_up_with_auto_unseal()
    process = server.serve()
    # Readiness follows auto-unseal.
    assert server.status()["state"] == "open"
    kms = server.client("kms")
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    child = int(server.run("pgrep", "-P", str(process.pid), "-f", " hsm "))
    os.kill(child, signal.SIGHUP)
    os.kill(child, number)
    kms.encrypt(KeyId=key, Plaintext=b"text")
    assert server.status()["key_process"]["failures"] == 0
    process.send_signal(number)
    assert process.wait(SECONDS_MAX) == 0
    eventually(lambda: "hsm" not in server.attempt("ps", "-o", "args=", "-p", str(child)).stdout)


@pytest.mark.long
def test_a_node_that_waits_to_join_is_ready(server: Supervised) -> None:
    server.folder.mkdir()
    (server.folder / "credential").touch(0o600)
    (server.folder / "credential").write_text(os.urandom(32).hex())
    api, link, join = (f'"127.0.0.1:{port}"' for port in server.ports)
    server.config.write_text(f'data = "data"\nlisten = {api}\n[cluster]\nlisten = {link}')
    server.configure(f'[cluster.join]\nlisten = {join}\nnodes = [{join}]\ncredential_file = "credential"')
    assert "has no name" in server.failure("config", "check")
    (server.folder / "node.env").write_text('STRONGROOM_NODE_NAME="b"\n')
    process = server.serve(STRONGROOM_NODE_NAME="b")
    server.operate("config", "check")
    process.send_signal(signal.SIGHUP)
    stop(process)


@pytest.mark.long
@pytest.mark.parametrize("command", ["s3", "kubernetes"])
def test_a_client_of_the_server_is_ready_without_it(server: Supervised, command: str) -> None:
    key = "arn:aws:kms:us-east-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"
    options = {
        "s3": ["--service", "absent.sock", "--folder", "objects"],
        "kubernetes": ["--key", key, "--endpoint-url", f"http://127.0.0.1:{server.ports[0]}"],
    }
    (server.home / "run").mkdir(0o700)
    credentials = {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"}
    process = server.spawn(command, *options[command], "--socket", "run/own.sock", **credentials)
    server.wait_until_ready()
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(server.home / "run/own.sock"))
    process.send_signal(signal.SIGHUP)
    stop(process)


@pytest.mark.long
def test_the_token_service_notifies_an_abstract_socket(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder: pathlib.Path = tmp_path_factory.mktemp("t")
    with SoftToken(folder / "token") as token, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{folder}")
        manager.settimeout(SECONDS_MAX)
        token.environment["NOTIFY_SOCKET"] = f"@{folder}"
        token.start(PIN)
        assert manager.recv(4096) == b"READY=1\n"
        assert token.process
        token.process.send_signal(signal.SIGHUP)
        stop(token.process)


@pytest.mark.long
def test_the_token_service_stops_cleanly_while_it_logs_in(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder: pathlib.Path = tmp_path_factory.mktemp("t")
    with SoftToken(folder / "token") as token, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{folder}")
        manager.settimeout(SECONDS_MAX)
        token.start(PIN)
        token.stop()
        assert token.process
        environment = token.environment | {"NOTIFY_SOCKET": f"@{folder}"}
        for step in range(50):
            with subprocess.Popen(token.process.args, cwd=token.folder, env=environment) as process:
                manager.recv(4096)
                time.sleep(step / 5000)
                stop(process)


def test_a_gateway_on_its_own_socket_allows_sse_on_loopback_only_if_asked(server: Supervised) -> None:
    server.set_up_with_auto_unseal()
    path, [port] = server.home / "gateway/s3.sock", free_ports(1)
    stop(server.serve(STRONGROOM_GATEWAY_SOCKET=str(path)))
    assert not path.exists()
    server.configure('[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"')
    server.serve(STRONGROOM_GATEWAY_SOCKET=str(path))
    command = ["s3", "--service", str(path), "--folder", "objects", "--listen", f"127.0.0.1:{port}"]
    gateway = server.spawn(*command, "--allow-loopback-sse")
    server.wait_until_ready()
    s3 = server.client("s3", AWS_ENDPOINT_URL=f"http://127.0.0.1:{port}")
    s3.create_bucket(Bucket="files")
    s3.put_object(Bucket="files", Key="kms", Body=b"text", ServerSideEncryption="aws:kms")
    assert s3.get_object(Bucket="files", Key="kms")["Body"].read() == b"text"
    unblocked = {"Rules": [{"BlockedEncryptionTypes": {"EncryptionType": ["NONE"]}}]}
    s3.put_bucket_encryption(Bucket="files", ServerSideEncryptionConfiguration=unblocked)
    s3.put_object(Bucket="files", Key="own", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
    policy = """{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject",
        "Resource": "arn:aws:s3:::files/*", "Condition": {"Bool": {"aws:SecureTransport": "false"}}}}"""
    s3.put_bucket_policy(Bucket="files", Policy=policy)
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.put_object(Bucket="files", Key="plain")
    stop(gateway)
    server.spawn(*command)
    server.wait_until_ready()
    with pytest.raises(ClientError, match="secure connection"):
        s3.get_object(Bucket="files", Key="kms")


@pytest.mark.long
@pytest.mark.parametrize(("error", "cause"), [("EPERM", "a seccomp filter denies"), ("ENOSYS", "secretmem.enable=")])
def test_the_cause_of_missing_secret_memory_is_named(server: Supervised, error: str, cause: str) -> None:
    fault = f"-e trace=memfd_secret -e inject=memfd_secret:error={error}"
    server.wrapper = f"strace -D -f --seccomp-bpf -o /dev/null {fault}".split()
    texts = [server.setup(*SHARES)]
    server.serve()
    server.config.write_text(f"require_secret_memory = true\n{server.config.read_text()}")
    texts.append(server.failure("config", "check"))
    # The server's filter counts, not that of the command.
    server.wrapper = ()
    for text in [*texts, server.operate("status")]:
        assert cause in text and "MEMLOCK" not in text
