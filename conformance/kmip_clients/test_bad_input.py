"""Bad requests get KMIP's own error or a closed connection, and the log has the cause."""

import contextlib
import functools
import re
import socket
import ssl
from pathlib import Path

import pytest
from deployment import eventually
from kmip.core import enums
from kmip_gateway import Dev, Gateway, Identity, development, self_signed
from kmip_wire import BYTES, ENUMERATION, STRUCTURE, attributes, connect, item, reasons, request, step, version

QUERY = step("query", query_function=enums.QueryFunction.QUERY_OPERATIONS)
MISSING = step("get", unique_identifier="missing")
NESTED = functools.reduce(lambda inner, _: item(0x420078, STRUCTURE, inner), range(5000), b"")
OPTION = enums.BatchErrorContinuationOption
UNKNOWN_OPERATION: dict[str, object] = {"operation": [], "raw": item(0x42005C, ENUMERATION, b"\x80\0\0\1")}

# Each request with its Result Reasons, by a part of its log line.
CASES = {
    "nested more than 16": (NESTED, [4]),
    "truncated": (item(0x420078, STRUCTURE, bytes.fromhex("42007708 7fffffff")), [4]),
    "valid item of type 99": (request(0, step("query", raw=item(0x420074, 99, b""))), [4]),
    "KMIP 2.0 is not supported": (request(0, QUERY, protocol_version=version(0, 2)), [4]),
    "Batch Count must be": (request(0, QUERY, batch_count=2**31 - 1), [4]),
    "from 1 to 128": (request(0, *[QUERY] * 129), [4]),
    "Object Type is missing": (request(0, step("create")), [4]),
    "operation 0x80000001": (request(0, UNKNOWN_OPERATION), [5]),
    "operation 0x1F": (request(0, step("encrypt", unique_identifier="a", data=b"a")), [5]),
    "tag 0x42FFFF": (request(0, step("locate", raw=item(0x42FFFF, BYTES, b""))), [7]),
    "has the wrong type": (request(0, step("get", unique_identifier=1)), [7]),
    "is repeated": (request(0, step("destroy", unique_identifier=["a", "b"])), [7]),
    "less than or equal to 256": (request(0, step("locate", attribute=attributes({"x-" * 200: 1}))), [7]),
    "Key Wrapping Specification": (request(0, step("get", key_wrapping_specification={})), [8]),
    "critical extensions": (request(0, QUERY | {"message_extension": {"criticality_indicator": True}}), [8]),
    "Stop or Continue": (request(0, QUERY, QUERY, batch_error_continuation_option=OPTION.UNDO), [8]),
    "exceeds 256 bytes": (request(0, QUERY, maximum_response_size=256), [2]),
    "no earlier item": (request(0, QUERY, step("get"), QUERY), [0, 1]),
    "reason=1 ": (request(0, MISSING, QUERY, batch_error_continuation_option=OPTION.CONTINUE), [1, 0]),
}


def wait_for_log(gateway: Gateway, cause: str) -> None:
    eventually(lambda: cause in gateway.log.read_text())


@pytest.mark.parametrize("cause", CASES)
def test_a_bad_request_gets_an_error_and_keeps_its_connection(dev: Dev, identity: Identity, cause: str) -> None:
    message, expected = CASES[cause]
    with connect(dev.gateway, identity, 0) as client:
        assert reasons(client.exchange(message)) == expected
        client.batch(QUERY)
    assert cause in dev.gateway.log.read_text()


@pytest.mark.parametrize(
    ("start", "cause"), [(bytes.fromhex("42007801 ffffffff"), "exceeds 131072"), (b"POST /kmip", "not a KMIP request")]
)
def test_bad_framing_is_refused_after_the_header(dev: Dev, identity: Identity, start: bytes, cause: str) -> None:
    with connect(dev.gateway, identity, 0) as client:
        assert reasons(client.exchange(start)) == [4]
        assert client.stream.recv(1) == b""
    assert cause in dev.gateway.log.read_text()


def test_a_cut_request_is_logged(dev: Dev, identity: Identity) -> None:
    with connect(dev.gateway, identity) as client:
        client.batch(QUERY)
        client.stream.sendall(request(4, QUERY)[:-1])
    wait_for_log(dev.gateway, "reading a request: the client disconnected")


def test_a_client_needs_a_known_certificate(dev: Dev, tmp_path: Path) -> None:
    with pytest.raises(OSError), connect(dev.gateway, None) as client:
        client.stream.recv(1)
    wait_for_log(dev.gateway, "TLS handshake: peer sent no certificates")
    with connect(dev.gateway, self_signed(tmp_path)) as client:
        results = client.exchange(request(4, QUERY, step("discover_versions"), step("locate")))
    assert reasons(results) == [0, 0, 3]
    assert results[2]["result_message"][0] in dev.gateway.log.read_text()


@pytest.mark.long
def test_slow_strangers_use_bounded_memory_and_displace_no_client(tmp_path: Path) -> None:
    stranger, unfinished = self_signed(tmp_path / "stranger"), item(0x420078, STRUCTURE, bytes(131064))[:-1]
    with development(tmp_path) as dev, contextlib.ExitStack() as stack:
        client = stack.enter_context(connect(dev.gateway, dev.enroll("steady")))
        client.call("locate")
        silent = stack.enter_context(socket.create_connection(("127.0.0.1", dev.gateway.port)))
        assert stack.enter_context(connect(dev.gateway, stranger)).exchange(unfinished) == []
        assert silent.recv(1) == b""
        wait_for_log(dev.gateway, "TLS handshake: timed out")
        wait_for_log(dev.gateway, "reading a request: timed out")

        streams: list[ssl.SSLSocket] = []
        for _ in range(600):
            with contextlib.suppress(OSError):
                streams.append(stack.enter_context(connect(dev.gateway, stranger)).stream)
        for stream in streams:
            with contextlib.suppress(OSError):
                stream.sendall(unfinished)
        wait_for_log(dev.gateway, "connection limit")
        client.call("locate")
        wait_for_log(dev.gateway, "omitted further warnings")
        [peak_kib] = re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{dev.gateway_pid()}/status").read_text())
        assert int(peak_kib) < 192 << 10
