"""We sign requests as botocore does, and accept what it signed, whatever their target, headers and body."""

import calendar
import itertools
import json
import random
import time
from typing import Any

import pytest
from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from programs import answers

REGION = "eu-west-1"
HOST = "localhost:4599"
TOKEN = "token//+=="
TARGETS = [
    "/",
    "/folder",
    "/folder/",
    "/folder/..",
    "/a/b/../..",
    "/a/b/../../c",
    "/./",
    "/./a/./b",
    "//",
    "//a//b//",
    "/~a-b_c.d",
    "/a%20b/%C3%A9",
    "/é",
    "/?b=2&a=1",
    "/?a=2&a=1&a=",
    "/?a&b=&c",
    "/?B=1&a=2&A=3",
    "/?a=%2F&b=~-_.",
    "/?%C3%A9=1&e=2&f=%C3%BC",
    "/a/../b?c=d",
]
HEADERS = [
    [("x-b", "2"), ("x-a", "1")],
    [("X-Upper", "Value")],
    [("x-same", "b"), ("x-same", "a"), ("x-same", "b")],
    [("x-spaces", "  a   b  ")],
    [("x-quoted", '"a   b"')],
    [("content-type", "application/x-amz-json-1.1"), ("x-amz-target", "TrentService.ListKeys")],
    [("content-type", "application/x-www-form-urlencoded; charset=utf-8")],
]
PIECES = ["a", "B", "0", "~", "-", ".", "..", "%20", "%2F", "%C3%A9"]
RANDOM = 2000

Header = tuple[str, str]
Case = tuple[str, str, list[Header], str]


def any_case(chance: random.Random) -> Case:
    def text(count: int, separator: str = "") -> str:
        return separator.join(chance.choice(PIECES) for _ in range(chance.randrange(count)))

    query = "&".join(f"{text(3)}x={text(3)}" for _ in range(chance.randrange(5)))
    # Of a path that ends in a dot segment, botocore leaves no folder as RFC 3986 section 5.2.4 does.
    target = f"/{text(6, '/')}/{chance.choice(['', '/', 'end'])}" + (f"?{query}" if query else "")
    headers = [(chance.choice(["x-a", "x-b"]), chance.choice(["1", "a  b", "c,d"])) for _ in range(chance.randrange(4))]
    return chance.choice(["GET", "POST", "PUT"]), target, headers, text(9, " ")


def cases() -> list[Case]:
    chance = random.Random(7)
    return [
        *(("GET", target, [], "") for target in TARGETS),
        *(
            ("POST", "/", headers, body)
            for headers in HEADERS
            for body in ["{}", "Action=ListUsers&Version=2010-05-08"]
        ),
        *(any_case(chance) for _ in range(RANDOM)),
    ]


def signed(service: str, token: str | None, case: Case) -> dict[str, Any]:
    """The request with the headers that botocore adds."""
    method, target, headers, body = case
    request = AWSRequest(method, f"http://{HOST}{target}", data=body.encode())
    for name, value in [("host", HOST), *headers]:
        request.headers.add_header(name, value)
    credentials = Credentials("AKIAEXAMPLE", "secret", token)
    (S3SigV4Auth if service == "s3" else SigV4Auth)(credentials, service, REGION).add_auth(request)
    now = calendar.timegm(time.strptime(request.headers["X-Amz-Date"], "%Y%m%dT%H%M%SZ"))
    return {
        "method": method,
        "target": target,
        "headers": request.headers.items(),
        "body": body,
        "access_key_id": "AKIAEXAMPLE",
        "secret_access_key": "secret",
        "session_token": token,
        "region": REGION,
        "service": service,
        "now": now,
    }


def judged(requests: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """What our own code makes of each request."""
    return answers("strongroom-sign", "\n".join(json.dumps(request) for request in requests))


@pytest.mark.long
@pytest.mark.parametrize("service", ["kms", pytest.param("s3", marks=pytest.mark.long)])
def test_signatures_are_alike(service: str) -> None:
    requests = [signed(service, token, case) for token, case in itertools.product([None, TOKEN], cases())]
    found = judged(requests)
    assert len(found) == len(requests) > 2 * RANDOM
    for request, ours in zip(requests, found, strict=True):
        assert ours["authorization"] == dict(request["headers"])["Authorization"], request
        # The server takes no requests to S3.
        assert service == "s3" or ours["refusal"] is None, request


def test_a_token_that_was_not_signed_is_refused() -> None:
    """Nothing proves a header that was added after signing."""
    request = signed("kms", None, ("POST", "/", [], "{}"))
    request["headers"].append(("X-Amz-Security-Token", TOKEN))
    [ours] = judged([request])
    assert "'x-amz-security-token' must be a 'SignedHeader'" in ours["refusal"]
