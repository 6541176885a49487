"""Every operation is served or fails with a final error, and no input member is silently ignored."""

import dataclasses
from collections.abc import Iterator
from pathlib import Path

import api_reference
import dev_server
import pytest
from botocore.model import Shape
from fake_proxy import FakeProxy, self_signed
from key_stores import HOST
from pages import free_ports

from . import certificates, cloudhsm, cloudtrail, cloudwatch, iam, kms, secretsmanager, ssm, sts, tagging
from .engine import Server, Walk, error_of

ROOT = Path(__file__).parents[3]
SERVICES = {
    "Key Management Service": kms.SERVICE,
    "Identity and Access Management": iam.SERVICE,
    "Security Token Service": sts.SERVICE,
    "CloudTrail": cloudtrail.SERVICE,
    "CloudWatch": cloudwatch.SERVICE,
    "CloudHSM": cloudhsm.SERVICE,
    "Secrets Manager": secretsmanager.SERVICE,
    "Parameter Store": ssm.SERVICE,
    "Resource Groups Tagging": tagging.SERVICE,
    "Private CA": certificates.PRIVATE_CA,
    "Certificate Manager": certificates.CERTIFICATE_MANAGER,
}


def served(title: str) -> list[str]:
    """Returns the operations that the API reference lists as served."""
    [page] = (page for page in api_reference.FOLDER.iterdir() if page.read_text().startswith(f"# {title}"))
    return sorted(api_reference.operations_of(page))


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    support = ROOT / "conformance/support"
    options = ["--oidc", str(support / "oidc.toml"), "--attestation-roots", str(support / "attestation-root.pem")]
    options += ["--acme", "127.0.0.1:0"]
    # Nothing listens at this port.
    options += ["--rotation", f"{secretsmanager.FUNCTION}=http://127.0.0.1:{free_ports(1)[0]}"]
    folder = tmp_path_factory.mktemp("walk")
    (certificate, key), [port] = self_signed(folder, "proxy", HOST), free_ports(1)
    options += ["--xks-endpoint", f"https://{HOST}=127.0.0.1:{port}", "--xks-ca", str(certificate)]
    with FakeProxy(certificate, key, port), dev_server.running(folder, *options) as endpoint:
        yield Server(endpoint, folder / "data")


def smallest(shape: Shape) -> object:
    minimum = max(shape.metadata.get("min", 1), 1)
    match shape.type_name:
        case "structure":
            return {name: smallest(shape.members[name]) for name in shape.required_members}
        case "list":
            return [smallest(shape.member)]
        case "map":
            return {}
        case "string" | "blob":
            return "a" * minimum
    return minimum


@pytest.mark.parametrize(
    "title",
    [
        pytest.param(
            it,
            marks=()
            if it in ("Key Management Service", "Secrets Manager", "Security Token Service", "CloudWatch")
            else pytest.mark.long,
        )
        for it in SERVICES
    ],
)
def test_other_operations_fail_by_name_with_a_final_error(server: Server, title: str) -> None:
    service = SERVICES[title]
    model, client = service.model, service.account(server).client
    assert set(service.cases) <= set(served(title))
    for operation in sorted(set(model.operation_names) - set(served(title))):
        shape = model.operation_model(operation).input_shape
        request = smallest(shape) if shape else {}
        assert isinstance(request, dict)
        error = error_of(client, operation, request)
        assert error, operation
        assert error["Code"] in ("InvalidAction", "UnknownOperationException"), (operation, error)
        assert operation in error["Message"], error


@pytest.mark.parametrize(("title", "operation"), [(title, name) for title in SERVICES for name in served(title)])
@pytest.mark.long
def test_only_harmless_members_are_ignored(server: Server, title: str, operation: str) -> None:
    walk = Walk(server, SERVICES[title], operation)
    assert walk.ignored() == walk.harmless()


@pytest.mark.long
@pytest.mark.parametrize(
    ("member", "expected"),
    [("Description", {"Description"}), ("XksKeyId", {"XksKeyId"}), ("Tags", {"Tags.TagKey", "Tags.TagValue"})],
)
def test_the_walk_finds_a_member_that_never_reaches_the_server(server: Server, member: str, expected: set[str]) -> None:
    class Dropping(kms.Keys):
        def __init__(self, server: Server) -> None:
            super().__init__(server)
            self.caller = self.own_client()
            self.caller.meta.events.register("before-parameter-build", lambda params, **_: params.pop(member, None))

    assert Walk(server, dataclasses.replace(kms.SERVICE, account=Dropping), "CreateKey").ignored() == expected
