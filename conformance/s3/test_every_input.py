"""Walks botocore's model of S3.

Every operation is served, or refused with a final error and without effect. Every optional input of a served operation
changes the response or the stored state, unless it is listed as harmless. A newer model fails here until it is handled.
"""

import re
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from typing import Any

import botocore.session
import pytest
from botocore import xform_name
from botocore.exceptions import ClientError
from buckets import Client, client, new_key, policy, read, refused

MODEL = botocore.session.get_session().get_service_model("s3")
# The SDK sends these to other hosts or signs them for other services.
OF_OTHER_SERVICES = {"ListDirectoryBuckets", "WriteGetObjectResponse"}
UNSERVED = re.compile(
    r".*(Analytics|Annotation|DefaultStorageClass|IntelligentTiering|Inventory|LegalHold|Metadata|Metrics|Retention).*"
    r"|(Put|Delete)Bucket(Accelerate|Lifecycle|Logging|Notification|Replication|RequestPayment|Website).*"
    r"|CreateSession|GetObjectTorrent|GetPart|Put(Bucket|Object)Acl|PutObjectLockConfiguration"
    r"|RenameObject|RestoreObject|SelectObjectContent"
)
OPERATIONS = [name for name in MODEL.operation_names if name not in OF_OTHER_SERVICES]
# Every change tries these, and `prove` all.
IN_CI = {"PutObject", "GetObject", "DeleteObject", "PutBucketEncryption", "PutPublicAccessBlock"}
IN_CI |= {"PutObjectAcl", "PutObjectRetention", "PutBucketReplication", "RenameObject"}

# Patterns for `Operation.Member`, with the reason why the member needs no effect.
HARMLESS = {
    r".*\.RequestPayer": "no bucket is Requester Pays",
    r".*\.MFA": "MFA delete cannot be enabled",
    r".*\.BypassGovernanceRetention": "no object is locked",
    r".*\.OptionalObjectAttributes": "no object has a restore status",
    r".*\.StorageClass": "it affects only price and latency, and responses say STANDARD",
    r"CopyObject\.AnnotationDirective": "no object has annotations",
    r"PutBucketPolicy\.ConfirmRemoveSelfBucketAccess": "the owner's root can always replace the policy",
    r"(Put(?!Object\.)|Delete|Update)\w*\.ChecksumAlgorithm": "it only selects the checksum that the SDK sends",
    r".*\.ContentLength": "it frames the body; test_bad_input.py sends wrong lengths",
}
FUTURE = datetime(2100, 1, 1, tzinfo=UTC)
# Values for members on which a value derived from the shape would rightly have no effect.
VALUES: dict[str, object] = {
    "ACL": "public-read",
    "BucketNamespace": "account-regional",
    "ChecksumAlgorithm": "SHA256",
    "ChecksumType": "COMPOSITE",
    "CopySourceIfModifiedSince": FUTURE,
    "CopySourceIfNoneMatch": "*",
    "EncodingType": "unknown",
    "ExpectedBucketOwner": "999999999999",
    "ExpectedSourceBucketOwner": "999999999999",
    "IfModifiedSince": FUTURE,
    "IfNoneMatch": "*",
    "LocationConstraint": "nowhere",
    "Metadata": {"added": "1"},
    "Range": "bytes=1-2",
    "ServerSideEncryption": "aws:kms",
    "BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]},
    "ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"},
    "MetadataDirective": "COPY",
    "TaggingDirective": "COPY",
    "WebsiteRedirectLocation": "/elsewhere",
}
VOLATILE = {"ResponseMetadata", "CreationDate", "ETag", "Initiated", "LastModified", "UploadId"}
# For each enumeration: an input that takes it, and the values that are refused. All others must work.
ENUMERATIONS = {
    "BucketAbacStatus": ("PutBucketAbac.AbacStatus.Status", ""),
    "BucketCannedACL": ("CreateBucket.ACL", "public-read public-read-write authenticated-read"),
    "BucketNamespace": ("CreateBucket.BucketNamespace", "account-regional"),
    "BucketVersioningStatus": ("PutBucketVersioning.VersioningConfiguration.Status", ""),
    "ChecksumAlgorithm": ("CopyObject.ChecksumAlgorithm", ""),
    "ChecksumMode": ("GetObject.ChecksumMode", ""),
    "ChecksumType": ("CreateMultipartUpload.ChecksumType", ""),
    "EncodingType": ("ListObjectsV2.EncodingType", ""),
    "EncryptionType": (
        "PutBucketEncryption.ServerSideEncryptionConfiguration.Rules.BlockedEncryptionTypes.EncryptionType",
        "",
    ),
    "MFADelete": ("PutBucketVersioning.VersioningConfiguration.MFADelete", "Enabled"),
    "MetadataDirective": ("CopyObject.MetadataDirective", ""),
    "ObjectAttributes": ("GetObjectAttributes.ObjectAttributes", ""),
    "ObjectCannedACL": (
        "PutObject.ACL",
        "public-read public-read-write authenticated-read aws-exec-read bucket-owner-read",
    ),
    "ObjectOwnership": ("CreateBucket.ObjectOwnership", "BucketOwnerPreferred ObjectWriter"),
    "ServerSideEncryption": ("PutObject.ServerSideEncryption", "aws:fsx aws:backup aws:kms:dsse"),
    "StorageClass": ("PutObject.StorageClass", ""),
    "TaggingDirective": ("CopyObject.TaggingDirective", ""),
}
# Regions are an open set. Object Lock and directory buckets are refused with any value.
NOT_ENUMERATED = re.compile(r"BucketLocationConstraint|ObjectLock\w+|BucketType|DataRedundancy|LocationType")

Shape = Any
Value = Any
Arguments = dict[str, Any]


def sample(shape: Shape) -> Value:
    """Returns a value of the shape, with its required members only."""
    if shape.type_name == "structure":
        return {name: sample(shape.members[name]) for name in shape.required_members}
    if shape.type_name == "list":
        return [sample(shape.member)]
    if shape.type_name == "string":
        return shape.enum[0] if shape.enum else "sample"
    scalars = {"blob": b"sample", "boolean": True, "timestamp": datetime(2001, 1, 1, tzinfo=UTC)}
    return scalars.get(shape.type_name, 2)


def variants(shape: Shape, value: Value, path: str) -> Iterator[tuple[str, Any]]:
    """Yields `value` with each optional member added or replaced in turn, at every depth that it has."""
    if shape.type_name == "list":
        yield from ((where, [item]) for where, item in variants(shape.member, value[0], path))
    if shape.type_name != "structure":
        return
    for name, member in shape.members.items():
        if name in value and member.type_name in ("list", "structure"):
            for where, changed in variants(member, value[name], f"{path}.{name}"):
                yield where, value | {name: changed}
        elif name not in shape.required_members:
            yield f"{path}.{name}", value | {name: VALUES[name] if name in VALUES else sample(member)}


def stable(value: Value) -> Value:
    """Removes the parts of a response that differ between equal calls."""
    if isinstance(value, dict):
        return {name: stable(item) for name, item in value.items() if name not in VOLATILE}
    if isinstance(value, list):
        return [stable(item) for item in value]
    return value.read() if hasattr(value, "read") else value


def call(s3: Client, operation: str, **arguments: object) -> Value:
    """Returns the response, or the code of a final error."""
    try:
        return stable(getattr(s3, xform_name(operation))(**arguments))
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] not in (500, 503), (operation, error.response)
        return error.response["Error"]["Code"]


class Scene:
    """A bucket in which one operation can succeed."""

    def __init__(self, s3: Client, bucket: str, kms_key: str, operation: str) -> None:
        self.s3, self.operation, self.kms_key = s3, operation, kms_key
        self.bucket = f"{bucket}-new" if operation == "CreateBucket" else bucket
        self.shape = MODEL.operation_model(operation).input_shape
        self.object = {"Bucket": bucket, "Key": "key"}
        self.upload: Arguments = {}
        self.parts: Arguments = {}
        if "Bucket" not in operation:
            s3.put_object(**self.object, Body=b"content", Tagging="a=b", Metadata={"a": "b"})
        if "UploadId" in self.shape.members or operation == "GetObjectAttributes":
            self.add_part(
                s3.create_multipart_upload(**self.object, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
            )
        if operation == "GetObjectAttributes":
            self.complete()

    def add_part(self, upload: Arguments) -> None:
        self.upload = self.object | {"UploadId": upload["UploadId"]}
        algorithm = upload.get("ChecksumAlgorithm", "CRC32")
        etag = self.s3.upload_part(**self.upload, PartNumber=1, Body=b"part", ChecksumAlgorithm=algorithm)["ETag"]
        self.parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}

    def complete(self) -> None:
        self.s3.complete_multipart_upload(**self.upload, MultipartUpload=self.parts)

    def arguments(self) -> Arguments:
        """Returns the arguments of a valid call."""
        deny = {
            "Effect": "Deny",
            "Principal": "*",
            "Action": "s3:GetObject",
            "Resource": f"arn:aws:s3:::{self.bucket}/*",
        }
        valid = (
            self.object
            | self.upload
            | {
                "AbacStatus": {"Status": "Disabled"},
                "Bucket": self.bucket,
                "CORSConfiguration": {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]},
                "CopySource": f"{self.bucket}/key",
                "CreateBucketConfiguration": {},
                "Delete": {"Objects": [{"Key": "key"}]},
                "MetadataDirective": "REPLACE",
                "MultipartUpload": self.parts,
                "ObjectAttributes": ["ObjectParts"],
                "ObjectEncryption": {"SSEKMS": {"KMSKeyArn": self.kms_key}},
                "OwnershipControls": {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]},
                "Policy": policy(deny),
                "TaggingDirective": "REPLACE",
                "VersioningConfiguration": {"Status": "Suspended"},
            }
        )
        required: Arguments = sample(self.shape)
        return required | {name: value for name, value in valid.items() if name in self.shape.members}

    def observe(self, arguments: Arguments) -> tuple[bool, str]:
        """Returns whether the call succeeded, and its response with the state that it left."""
        response = call(self.s3, self.operation, **arguments)
        if isinstance(response, str):
            return False, response
        return True, repr([response, self.state()]).replace(self.bucket, "BUCKET")

    def state(self) -> list[Any]:
        if self.operation.startswith(("Get", "Head", "List")):
            return []
        if self.operation == "CreateMultipartUpload":
            self.add_part(self.s3.list_multipart_uploads(Bucket=self.bucket)["Uploads"][0])
            self.complete()
        if "Key" in self.shape.members:
            return [call(self.s3, name, **self.object) for name in ("GetObject", "GetObjectTagging")]
        getter = self.operation.replace("Put", "Get") if self.operation.startswith("Put") else "GetBucketTagging"
        return [call(self.s3, getter, Bucket=self.bucket)]


@pytest.fixture(scope="module")
def s3(account: str) -> Client:
    """A client that does not set ChecksumMode by itself."""
    return client(account, response_checksum_validation="when_required")


@pytest.fixture(scope="module")
def kms_key(account: str) -> str:
    arn: str = new_key(account)
    return arn


@pytest.mark.parametrize(
    "operation",
    [
        pytest.param(name, marks=() if name in IN_CI else pytest.mark.long)
        for name in OPERATIONS
        if UNSERVED.fullmatch(name)
    ],
)
def test_unserved_operations_are_refused_without_effect(s3: Client, bucket: str, operation: str) -> None:
    arguments = sample(MODEL.operation_model(operation).input_shape) | {"Bucket": bucket}
    if "Key" in arguments:
        s3.put_object(Bucket=bucket, Key=arguments["Key"], Body=b"content")
    expected = "AccessControlListNotSupported" if operation.endswith("Acl") else "MethodNotAllowed"
    assert call(s3, operation, **arguments) == expected
    if expected == "MethodNotAllowed":
        # Two deprecated operations send the same request as their successors.
        named = rf"The specified method is not allowed against this resource\. .* {operation}(Configuration)?\."
        refused(getattr(s3, xform_name(operation)), 405, expected, named, **arguments)
    s3.head_bucket(Bucket=bucket)
    if "Key" in arguments:
        assert read(s3, bucket, arguments["Key"]) == b"content"


@pytest.mark.parametrize(
    "operation",
    [
        pytest.param(name, marks=() if name in IN_CI else pytest.mark.long)
        for name in OPERATIONS
        if not UNSERVED.fullmatch(name)
    ],
)
def test_every_input_is_honoured_or_refused(
    s3: Client, new_bucket: Callable[[], str], kms_key: str, operation: str
) -> None:
    changes_state = not operation.startswith(("Get", "Head", "List"))
    scene = Scene(s3, new_bucket(), kms_key, operation)

    def observe(path: str | None, **context: object) -> tuple[bool, str]:
        nonlocal scene
        valid = scene.arguments() | context
        succeeded, observed = scene.observe(dict(variants(scene.shape, valid, operation))[path] if path else valid)
        if succeeded and changes_state:
            scene = Scene(s3, new_bucket(), kms_key, operation)
        return succeeded, observed

    def has_effect(path: str) -> bool:
        if path == f"{operation}.BucketKeyEnabled":
            return observe(path, ServerSideEncryption="aws:kms") != observe(None, ServerSideEncryption="aws:kms")
        return observe(path) != baseline

    baseline = observe(None)
    assert baseline[0] or re.fullmatch(r"NoSuch(\w+Configuration|BucketPolicy|TagSet)|\w+NotFoundError", baseline[1])
    assert observe(None) == baseline, "equal calls must look equal, or every input would seem to have an effect"
    paths = [path for path, _ in variants(scene.shape, scene.arguments(), operation)]
    assert [path for path in paths if not re.fullmatch("|".join(HARMLESS), path) and not has_effect(path)] == []


def enumerations(shape: Shape, path: str) -> Iterator[tuple[str, str]]:
    """Yields the name and path of each enumeration within `shape`."""
    if shape.type_name == "list":
        yield from enumerations(shape.member, path)
    elif shape.type_name == "structure":
        for name, member in shape.members.items():
            yield from enumerations(member, f"{path}.{name}")
    elif shape.type_name == "string" and shape.enum:
        yield shape.name, path


def nested(shape: Shape, members: list[str], value: str) -> Value:
    """Returns a value of `shape` that has only `value`, at the path `members`."""
    if shape.type_name == "list":
        return [nested(shape.member, members, value)]
    return {members[0]: nested(shape.members[members[0]], members[1:], value)} if members else value


def test_every_enumeration_is_listed() -> None:
    served = [MODEL.operation_model(name) for name in OPERATIONS if not UNSERVED.fullmatch(name)]
    found = {pair for operation in served for pair in enumerations(operation.input_shape, operation.name)}
    assert {(name, path) for name, (path, _) in ENUMERATIONS.items()} <= found
    relevant = {name for name, path in found if not re.fullmatch("|".join(HARMLESS), path)}
    assert {name for name in relevant if not NOT_ENUMERATED.fullmatch(name)} <= set(ENUMERATIONS)


@pytest.mark.long
@pytest.mark.parametrize("name", ENUMERATIONS)
def test_every_enumerated_value_works_or_is_listed(s3: Client, bucket: str, kms_key: str, name: str) -> None:
    path, unsupported = ENUMERATIONS[name]
    operation, *members = path.split(".")
    scene, errors = Scene(s3, bucket, kms_key, operation), {}
    for number, value in enumerate([*MODEL.shape_for(name).enum, "unknown"]):
        context = {
            "CopyObject": {"Key": "copy"},
            "CreateBucket": {"Bucket": f"{bucket}-{number}"},
            "CreateMultipartUpload": {"ChecksumAlgorithm": "CRC32"},
        }.get(operation, {})
        arguments = scene.arguments() | context | nested(scene.shape, members, value)
        if name == "MFADelete":
            arguments["VersioningConfiguration"]["Status"] = "Suspended"
        if isinstance(response := call(s3, operation, **arguments), str):
            errors[value] = response
    # Any other checksum mode than ENABLED means off.
    invalid = [] if name == "ChecksumMode" else ["unknown"]
    assert set(errors) == {*unsupported.split(), *invalid}, errors
