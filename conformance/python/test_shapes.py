"""Our shapes and errors are those of botocore's models: no member, limit or value more or less. Of KMS that goes for
all operations, of the other services for those that are served."""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest
from botocore.loaders import Loader
from programs import answers

# How many operations are served, which is all that botocore knows of KMS.
SERVED = {"kms": 56, "iam": 132, "sts": 7, "cloudtrail": 16, "cloudwatch": 19, "cloudhsmv2": 18}
SERVED |= {"secretsmanager": 26, "resourcegroupstaggingapi": 5, "acm-pca": 18, "acm": 35, "ssm": 13}
# Whose exceptions are one set of ours.
FAMILIES = {
    "kms": ["kms"],
    "query": ["iam", "sts", "cloudwatch"],
    "cloudtrail": ["cloudtrail"],
    "cloudhsmv2": ["cloudhsmv2"],
}
# What says nothing of the wire. Everything else is compared.
# A box is an integer or boolean that Java may leave out, which ours always may. A union is written as any
# structure; that it has one member is for the service to check.
IGNORED = {"documentation", "xmlOrder", "deprecated", "deprecatedMessage", "deprecatedSince", "box", "union"}
# Tells an SDK to generate the value if the caller omits it.
IGNORED |= {"idempotencyToken"}
PARTS = ("member", "key", "value")
# Shapes that we keep secret although botocore does not call them sensitive.
SECRET = {"TokenType"}
# Members of answers that only IAM Identity Center has something for.
OMITTED = {"TrustedIdentityPropagationContext"}
# A structure whose members AWS writes in another order than botocore lists them.
REORDERED = "GetCallerIdentityResponse"

Shape = dict[str, Any]


@pytest.fixture(scope="module")
def ours() -> Shape:
    [shapes] = answers("strongroom-shapes")
    return dict(shapes)


def theirs(service: str) -> Shape:
    model: Shape = Loader().load_service_model(service, "service-2")
    return model


def our_name(name: str) -> str:
    """A type needs a capital first letter."""
    return name[:1].upper() + name[1:]


def referred(reference: Shape, wrapper: str | None = None) -> str:
    """Our name of the shape that a part refers to, which must not be constrained in its place."""
    unknown = set(reference) - IGNORED - {"shape"}
    if wrapper and reference.get("resultWrapper") == wrapper:
        unknown -= {"resultWrapper"}
    assert not unknown, reference
    return our_name(reference["shape"])


def in_our_names(name: str, shape: Shape) -> Shape:
    shape = {trait: value for trait, value in shape.items() if trait not in IGNORED}
    for part in PARTS:
        if part in shape:
            shape[part] = referred(shape[part])
    if shape["type"] == "structure":
        shape["members"] = [
            [member, referred(reference)] for member, reference in shape["members"].items() if member not in OMITTED
        ]
    # Our additions: a server may lack the listener for CRLs, and AWS omits no parameter.
    if name == "CreateCertificateAuthorityRequest":
        shape["members"].append(["RequireCrlListener", "Boolean"])
    if name == "GetParametersByPathResult":
        shape["members"].append(["OmittedByDeny", "Boolean"])
    # AWS tells the end of a recovery window only to the caller of DeleteSecret.
    if name in ("DescribeSecretResponse", "SecretListEntry"):
        shape["members"].append(["DeletionDate", "DeletionDateType"])
    if name in SECRET:
        shape["sensitive"] = True
    # The tagging API also returns the codes of other services, which its enumeration lacks.
    if name == "ErrorCode":
        shape.pop("enum", None)
    # Our models have one kind of integer.
    if shape["type"] == "long":
        shape["type"] = "integer"
    # Only the contacts of an ACME account, which no audit record contains.
    if shape["type"] == "list":
        shape.pop("sensitive", None)
    # How many filters there may be is for the service to check.
    if shape["type"] == "map":
        shape.pop("max", None)
        shape.pop("min", None)
    # A length without a least one is at least nothing.
    if shape["type"] in ("string", "list") and "max" in shape:
        shape.setdefault("min", 0)
    return comparable(name, shape)


def comparable(name: str, shape: Shape) -> Shape:
    shape = {trait: value for trait, value in shape.items() if value is not None and value != []}
    # An ACME domain validation also approves single labels and IP addresses.
    if name == "DomainName":
        shape.pop("pattern", None)
    if name == REORDERED:
        shape["members"] = sorted(shape["members"])
    return shape


def members(shape: Shape) -> list[Shape]:
    """What the members that we have refer to."""
    return [reference for member, reference in shape.get("members", {}).items() if member not in OMITTED]


def reached(model: Shape, operations: Iterable[str]) -> dict[str, Shape]:
    """Every shape that the operations are made of, by our name of it."""
    sides = [model["operations"][name].get(side) for name in operations for side in ("input", "output")]
    left = [side["shape"] for side in sides if side]
    found: dict[str, Shape] = {}
    while left:
        name = left.pop()
        if name not in found:
            found[name] = shape = model["shapes"][name]
            parts = [*(shape[part] for part in PARTS if part in shape), *members(shape)]
            left += [part["shape"] for part in parts]
    shapes = {our_name(name): shape for name, shape in found.items()}
    assert len(shapes) == len(found), "names clash"
    return {name: in_our_names(name, shape) for name, shape in shapes.items()}


@pytest.mark.parametrize("service", SERVED)
def test_every_shape_is_that_of_botocore(ours: Shape, service: str) -> None:
    model, served = theirs(service), ours["services"][service]
    assert len(served["operations"]) == SERVED[service]
    for name, sides in served["operations"].items():
        operation = model["operations"][name]
        wanted = [
            referred(operation[side], f"{name}Result") if side in operation else "" for side in ("input", "output")
        ]
        assert sides == wanted, name
    # The shape without a name is that of operations without input or output.
    shapes = {name: comparable(name, shape) for name, shape in served["shapes"].items() if name}
    assert shapes == reached(model, served["operations"])
    if service == "kms":
        assert set(served["operations"]) == set(model["operations"])


def test_every_service_of_the_api_reference_is_compared() -> None:
    pages = {page.stem for page in (Path(__file__).parents[2] / "docs/reference/api").iterdir()}
    model_names = {"cloudhsm": "cloudhsmv2", "tag": "resourcegroupstaggingapi"}
    # test_s3_shapes.py and s3/test_every_input.py compare S3. Our own APIs have no models.
    assert {model_names.get(page, page) for page in pages} == {*SERVED, "kmip", "s3", "strongroom"}


def errors(service: str, operations: list[str]) -> dict[str, int]:
    """The names on the wire of what the operations may fail with, and the HTTP status; models of JSON have neither."""
    model, found = theirs(service), {}
    for operation in operations:
        for reference in model["operations"][operation].get("errors", []):
            shape = model["shapes"][reference["shape"]]
            default = {"code": reference["shape"], "httpStatusCode": 500 if shape.get("fault", False) else 400}
            wire = default | shape.get("error", {})
            found[wire["code"]] = wire["httpStatusCode"]
    return found


@pytest.mark.parametrize("family", FAMILIES)
def test_every_error_is_known_with_its_status(ours: Shape, family: str) -> None:
    wanted: dict[str, int] = {}
    for service in FAMILIES[family]:
        wanted |= errors(service, ours["services"][service]["operations"])
    assert ours["errors"][family] == wanted
