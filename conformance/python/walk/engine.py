"""Finds input members that the server ignores.

For each member in botocore's model, two requests are sent that differ only in that member. The
first must succeed. The second must either fail, if its value is marked `Fails`, or succeed with a
different response or resulting state. A control run shows that nothing else causes the difference.
"""

import copy
import itertools
import re
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from typing import Any, ClassVar

import botocore.session
import dev_server
from botocore import xform_name
from botocore.exceptions import ClientError
from botocore.model import ServiceModel, Shape

Json = dict[str, Any]
Value = Any
Observer = Callable[[Any, Json, Json], object]

GENERATED = re.compile(
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32,}|\d{12}|\bA[A-Z0-9]{19,}"
    r"|\b(backup|cks|cluster|eni|hsm|sg|vpc)-\w+|[a-z]{2}-north-9"
)
# The only way to vary an enumeration that has a single value.
UNKNOWN = "UNKNOWN"
SECRETS = {"GrantToken", "SecretAccessKey", "SessionToken"}
RETRIED = re.compile("Throttl|TooManyRequests|Timeout|LimitExceeded")
_SESSION = botocore.session.get_session()
_accounts = itertools.count(700_000_000_001)


@dataclass(frozen=True)
class Server:
    endpoint: str
    data: Path


class SharedClient:
    """Uses one botocore client with different credentials. Creating clients would dominate the run time."""

    create = staticmethod(cache(dev_server.client))

    def __init__(self, server: Server, service: str, credentials: Json) -> None:
        self.client, self.credentials = self.create(server.endpoint, service, "test"), credentials

    def __getattr__(self, method: str) -> Callable[..., Value]:
        def send(**request: Value) -> Value:
            current = self.client._get_credentials()
            current.access_key = self.credentials["AccessKeyId"]
            current.secret_key = self.credentials["SecretAccessKey"]
            current.token = self.credentials.get("SessionToken")
            return getattr(self.client, method)(**request)

        return send


class Changes:
    """A value that changes the result. `context` goes into both requests; None removes a member."""

    def __init__(self, value: Value, /, **context: Value) -> None:
        self.value, self.context = value, context


class Fails(Changes):
    """A well-formed value that the server must reject, such as the name of a missing resource."""


class Case:
    """How to call one operation.

    `needs` names the account's setup steps and `vary` overrides the service's variants. In any value,
    "$name" stands for that attribute of the account, and ACCOUNT for its ID.
    """

    def __init__(
        self, needs: str = "", observe: Observer | None = None, vary: Json | None = None, **request: Value
    ) -> None:
        self.needs = needs.split()
        self.observe = observe
        self.vary = vary or {}
        self.request = request


class Account:
    """An empty account. Subclasses create resources in it on first use."""

    service: ClassVar[str]

    def __init__(self, server: Server) -> None:
        self.server = server
        self.id = str(next(_accounts))
        self.client = self.connect(self.service)
        # The client that sends the request under test.
        self.caller = self.client

    def connect(self, service: str, credentials: Json | None = None) -> dev_server.Client:
        return SharedClient(self.server, service, credentials or {"AccessKeyId": self.id, "SecretAccessKey": "test"})

    def own_client(self, region: str = "us-east-1") -> dev_server.Client:
        return dev_server.client(self.server.endpoint, self.service, self.id, region)

    def resolve(self, value: Value) -> Value:
        match value:
            case dict():
                return {name: self.resolve(member) for name, member in value.items() if member is not None}
            case list():
                return [self.resolve(item) for item in value]
            case str() if value.startswith("$"):
                return getattr(self, value[1:])
            case str():
                return re.sub(r"\bACCOUNT\b", self.id, value)
        return value


@dataclass
class Service:
    """The test data of a service. Tables are keyed by any suffix of `Operation.Member.Nested`."""

    account: type[Account]
    # Valid values for required members, and for structures whose members are varied.
    values: Json
    # The second value of each member. A plain value is short for `Changes(value)`.
    variants: Json
    cases: dict[str, Case]
    # Members without effect, each with the reason why that is safe.
    harmless: dict[str, str] = field(default_factory=dict)
    # Members whose effect only another test can show.
    skipped: tuple[str, ...] = ()
    # Reads the state after a change, unless the case has an observer of its own.
    observe: Observer | None = None

    @property
    def model(self) -> ServiceModel:
        return _SESSION.get_service_model(self.account.service)


def call(client: dev_server.Client, operation: str, request: Json) -> Json:
    response: Json = getattr(client, xform_name(operation))(**request)
    del response["ResponseMetadata"]
    return response


def error_of(client: dev_server.Client, operation: str, request: Json) -> Json | None:
    """Returns the error of a call, which must be one that clients do not retry."""
    try:
        call(client, operation, request)
    except ClientError as failure:
        error: Json = failure.response["Error"]
        assert failure.response["ResponseMetadata"]["HTTPStatusCode"] in (400, 403, 404, 409, 412), failure
        assert error["Code"].isalpha() and not RETRIED.search(error["Code"]), failure
        return error
    return None


def reading(operation: str, **request: Value) -> Observer:
    """Returns an observer that calls `operation`."""
    return lambda account, *_: call(account.client, operation, account.resolve(request))


def lookup(table: Json, path: tuple[str, ...]) -> Value:
    suffixes = (".".join(path[start:]) for start in range(len(path)))
    return next((table[suffix] for suffix in suffixes if suffix in table), None)


def normalized(value: Value) -> Value:
    """Masks whatever differs between two runs of the same request in different accounts."""
    match value:
        case dict():
            return {
                normalized(name): len(member) // 1024 if name in SECRETS else normalized(member)
                for name, member in value.items()
            }
        case list() | tuple():
            return sorted(map(normalized, value), key=repr)
        case str():
            return GENERATED.sub("*", value)
        case bytes():
            return len(value).bit_length()
        case datetime():
            return round((value - datetime.now(UTC)).total_seconds() / 1800)
    return value


class Walk:
    """Varies each member of one operation."""

    def __init__(self, server: Server, service: Service, operation: str) -> None:
        self.server, self.service, self.operation = server, service, operation
        self.case = service.cases.get(operation, Case())
        self.shape = service.model.operation_model(operation).input_shape
        self.is_read = bool(re.match("(Describe|Get|List|Lookup|Simulate)(?!.*(Token|Import)$)", operation))

    def ignored(self) -> set[str]:
        """Returns the members that had no effect."""
        baselines = {}
        groups: dict[str, list[tuple[str, Changes, Json]]] = defaultdict(list)
        for path, variant in self.members(self.shape, ()):
            baseline, varied = self.requests(path, variant)
            baselines[repr(baseline)] = baseline
            groups[repr(baseline)].append((".".join(path), variant, varied))
        if not groups:
            call(self.prepare([]).caller, self.operation, {})
        return {member for key, group in groups.items() for member in self.compare(baselines[key], group)}

    def harmless(self) -> set[str]:
        paths = (path for path, _ in self.members(self.shape, ()))
        return {".".join(path) for path in paths if lookup(self.service.harmless, (self.operation, *path))}

    def members(self, shape: Shape | None, parent: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], Changes]]:
        """Yields every leaf of the input, except within structures that are rejected as a whole."""
        for name, member in shape.members.items() if shape else ():
            if name in self.service.skipped:
                continue
            path = (*parent, name)
            variant = lookup(self.case.vary, path)
            if variant is None:
                variant = lookup(self.service.variants, (self.operation, *path))
            item = member.member if member.type_name == "list" else member
            if item.type_name == "structure" and not isinstance(variant, Fails):
                yield from self.members(item, path)
                continue
            if variant is None and len(item.metadata.get("enum", ())) == 1:
                variant = Fails(UNKNOWN)
            assert variant is not None, f"no variant for {self.operation}.{'.'.join(path)}"
            yield path, variant if isinstance(variant, Changes) else Changes(variant)

    def requests(self, path: tuple[str, ...], variant: Changes) -> tuple[Json, Json]:
        names = [*self.shape.required_members, *path[:-1][:1]]
        defaults = {name: lookup(self.service.values, (self.operation, name)) for name in names}
        baseline = defaults | self.case.request | variant.context
        parent = varied = copy.deepcopy(baseline)
        for name in path[:-1]:
            parent = parent[name][0] if isinstance(parent[name], list) else parent[name]
        parent[path[-1]] = variant.value
        return baseline, varied

    def compare(self, baseline: Json, group: list[tuple[str, Changes, Json]]) -> Iterator[str]:
        # Every account gets the resources of all requests, so that the requests alone differ.
        requests = [baseline, *(varied for _, _, varied in group)]
        account = self.prepare(requests)
        changing = []
        for member, variant, varied in group:
            if not isinstance(variant, Fails):
                changing.append((member, varied))
            elif error := error_of(account.caller, self.operation, account.resolve(varied)):
                is_malformed = "failed to satisfy constraint" in error.get("Message", "")
                assert variant.value == UNKNOWN or not is_malformed, f"malformed variant: {error}"
            else:
                yield member
                account = self.prepare(requests)
        if not changing:
            call(account.caller, self.operation, account.resolve(baseline))
            return

        def run(request: Json) -> object:
            return self.result(account if self.is_read else self.prepare(requests), request)

        expected = self.result(account, baseline)
        yield from (member for member, varied in changing if run(varied) == expected)
        control = run(baseline)
        assert control == expected, f"equal requests had different results:\n{expected}\n{control}"

    def prepare(self, requests: list[Json]) -> Account:
        account = self.service.account(self.server)
        for name in self.case.needs:
            setup = getattr(account, name)
            if callable(setup):
                setup()
        account.resolve(requests)
        return account

    def result(self, account: Account, request: Json) -> object:
        request = account.resolve(request)
        response = call(account.caller, self.operation, request)
        if self.is_read:
            return response
        observe = self.case.observe or self.service.observe
        return normalized({"response": response, "state": observe and observe(account, request, response)})
