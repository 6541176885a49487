"""Test data for KMS."""

import json
import os
from datetime import UTC, datetime, timedelta
from functools import cache, cached_property

import importing
from enclave import Enclave
from fake_proxy import CREDENTIAL
from key_stores import patient, proxy_settings

from .engine import Account, Case, Changes, Fails, Json, Server, Service, Value, error_of, reading

MISSING = "11111111-1111-4111-8111-111111111111"
LOGS, SQS = "logs.amazonaws.com", "sqs.amazonaws.com"
SOURCE = {"SourceArn": "arn:aws:logs:us-east-1:111122223333:log-group:a"}
TAGS = [{"TagKey": key, "TagValue": "1"} for key in "ab"]
STORE = proxy_settings(CustomKeyStoreName="first", XksProxyUriPath="/kms/xks/v1")


def key_policy(action: str, principal: object = "*") -> str:
    statement = {"Effect": "Allow", "Principal": principal, "Action": action, "Resource": "*"}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


enclave = cache(Enclave)


class Keys(Account):
    service = "kms"

    def __init__(self, server: Server) -> None:
        super().__init__(server)
        patient(self.client.client)

    def create(self, **request: Value) -> str:
        return str(self.client.create_key(**request)["KeyMetadata"]["Arn"])

    @cached_property
    def tomorrow(self) -> datetime:
        return datetime.now(UTC) + timedelta(days=1)

    @cached_property
    def root(self) -> str:
        return f"arn:aws:iam::{self.id}:root"

    @cached_property
    def user(self) -> Value:
        return self.connect("iam").create_user(UserName="user")["User"]["Arn"]

    @cached_property
    def key(self) -> str:
        return self.create(Tags=TAGS)

    @cached_property
    def other_key(self) -> str:
        return self.create()

    @cached_property
    def signing_key(self) -> str:
        return self.create(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")

    @cached_property
    def agreement_key(self) -> str:
        return self.create(KeySpec="ECC_NIST_P256", KeyUsage="KEY_AGREEMENT")

    @cached_property
    def mac_key(self) -> str:
        return self.create(KeySpec="HMAC_256", KeyUsage="GENERATE_VERIFY_MAC")

    @cached_property
    def kem_key(self) -> str:
        return self.create(KeySpec="ML_KEM_768", KeyUsage="ENCAPSULATE_DECAPSULATE")

    @cached_property
    def primary(self) -> str:
        return self.create(MultiRegion=True)

    @cached_property
    def external_key(self) -> str:
        return self.create(Origin="EXTERNAL")

    @cached_property
    def parameters(self) -> Value:
        return self.client.get_parameters_for_import(KeyId=self.external_key, **WRAPPING)

    @cached_property
    def import_token(self) -> Value:
        return self.parameters["ImportToken"]

    @cached_property
    def material(self) -> bytes:
        return importing.wrap(self.parameters["PublicKey"], "RSAES_OAEP_SHA_256", os.urandom(32))

    @cached_property
    def imported_key(self) -> str:
        return importing.imported(self.client, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", os.urandom(32))

    @cached_property
    def ciphertext(self) -> Value:
        return self.client.encrypt(KeyId=self.key, Plaintext=b"a")["CiphertextBlob"]

    @cached_property
    def signature(self) -> Value:
        return self.client.sign(KeyId=self.signing_key, Message=b"a", SigningAlgorithm="ECDSA_SHA_256")["Signature"]

    @cached_property
    def mac(self) -> Value:
        return self.client.generate_mac(KeyId=self.mac_key, Message=b"a", MacAlgorithm="HMAC_SHA_256")["Mac"]

    @cached_property
    def public_key(self) -> Value:
        return self.client.get_public_key(KeyId=self.agreement_key)["PublicKey"]

    @cached_property
    def encapsulated(self) -> Value:
        response = self.client.encapsulate(KeyId=self.kem_key, EncapsulationAlgorithm="ML_KEM")
        return response["SharedSecretCiphertextBlob"]

    @cached_property
    def document(self) -> Value:
        return enclave().document()

    @cached_property
    def grants(self) -> list[Json]:
        terms = {"KeyId": self.key, "GranteePrincipal": self.root, "RetiringPrincipal": self.root}
        return [self.client.create_grant(**terms, Operations=[name]) for name in ("Encrypt", "Decrypt")]

    @cached_property
    def grant_id(self) -> Value:
        return self.grants[0]["GrantId"]

    @cached_property
    def grant_token(self) -> Value:
        return self.grants[0]["GrantToken"]

    @cached_property
    def store(self) -> Value:
        return self.client.create_custom_key_store(**STORE)["CustomKeyStoreId"]

    def other_store(self) -> None:
        self.client.create_custom_key_store(**proxy_settings())

    def connection(self) -> None:
        self.client.connect_custom_key_store(CustomKeyStoreId=self.store)

    def aliases(self) -> None:
        for name in ("alias/a", "alias/b"):
            self.client.create_alias(AliasName=name, TargetKeyId=self.key)

    def rotations(self) -> None:
        for _ in range(2):
            self.client.rotate_key_on_demand(KeyId=self.key)

    def deletion(self) -> None:
        self.client.schedule_key_deletion(KeyId=self.key)

    def replica(self) -> None:
        self.client.replicate_key(KeyId=self.primary, ReplicaRegion="eu-west-1")


def new_key(account: Keys, _: Json, response: Json) -> object:
    arn = (response.get("KeyMetadata") or response["ReplicaKeyMetadata"])["Arn"]
    client = account.client if "KeyMetadata" in response else account.own_client(arn.split(":")[3])
    return client.get_key_policy(KeyId=arn)["Policy"], client.list_resource_tags(KeyId=arn)["Tags"]


def decryption(account: Keys, _: Json, response: Json) -> object:
    """Decrypts the new ciphertext without an encryption context."""
    request = {"CiphertextBlob": response.get("CiphertextBlob") or response["PrivateKeyCiphertextBlob"]}
    return error_of(account.client, "Decrypt", request) or account.client.decrypt(**request)["Plaintext"]


def verification(account: Keys, request: Json, response: Json) -> object:
    """Verifies the new signature or MAC against the default message."""
    operation = "VerifyMac" if "Mac" in response else "Verify"
    return error_of(account.client, operation, request | response | {"Message": b"a"})


def wrapping(account: Keys, request: Json, response: Json) -> object:
    """Imports material that is wrapped with the default algorithm."""
    material = importing.wrap(response["PublicKey"], "RSAES_OAEP_SHA_256", os.urandom(32))
    imported = {"KeyId": request["KeyId"], "ImportToken": response["ImportToken"], "EncryptedKeyMaterial": material}
    return len(material), error_of(account.client, "ImportKeyMaterial", imported | {"ValidTo": account.tomorrow})


WRAPPING: Json = {"WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"}
FOR_SERVICE: Json = {
    "GranteePrincipal": None,
    "GranteeServicePrincipal": LOGS,
    "RetiringServicePrincipal": LOGS,
    "Constraints": SOURCE,
}
DATA_KEY = Case(
    observe=decryption,
    KeySpec="AES_256",
    vary={"KeySpec": "AES_128", "NumberOfBytes": Changes(16, KeySpec=None, NumberOfBytes=64)},
)
TAGGING = Case(observe=reading("ListResourceTags", KeyId="$key"))

SERVICE = Service(
    Keys,
    values={
        **WRAPPING,
        "AliasName": "alias/a",
        "Constraints": {"EncryptionContextSubset": {"a": "1"}},
        "CustomKeyStoreId": "$store",
        "Description": "first",
        "DestinationKeyId": "$key",
        "EncapsulationAlgorithm": "ML_KEM",
        "EncryptedKeyMaterial": "$material",
        "GrantId": "$grant_id",
        "ImportToken": "$import_token",
        "KeyAgreementAlgorithm": "ECDH",
        "KeyId": "$key",
        "KeyPairSpec": "ECC_NIST_P256",
        "Mac": "$mac",
        "MacAlgorithm": "HMAC_SHA_256",
        "Message": b"a",
        "Operations": ["Encrypt"],
        "Plaintext": b"a",
        "Policy": key_policy("*"),
        "PrimaryRegion": "eu-west-1",
        "PublicKey": "$public_key",
        "Recipient": {"KeyEncryptionAlgorithm": "RSAES_OAEP_SHA_256", "AttestationDocument": "$document"},
        "ReplicaRegion": "eu-west-1",
        "SharedSecretCiphertextBlob": "$encapsulated",
        "Signature": "$signature",
        "SigningAlgorithm": "ECDSA_SHA_256",
        "TagKeys": ["a"],
        "Tags": TAGS,
        "TargetKeyId": "$key",
        "XksProxyAuthenticationCredential": CREDENTIAL,
    },
    variants={
        "AccessKeyId": Fails("B" * 20),
        "AliasName": Fails("alias/missing"),
        "AttestationDocument": Fails(b"forged"),
        "BypassPolicyLockoutSafetyCheck": Fails(
            False, BypassPolicyLockoutSafetyCheck=True, Policy=key_policy("kms:Get*")
        ),
        "CiphertextBlob": Fails(b"forged"),
        "CloudHsmClusterId": Fails("cluster-234567abcde"),
        "CustomKeyStoreId": Fails("cks-1234567890abcdef0"),
        "CustomKeyStoreName": "second",
        "CustomKeyStoreType": Fails("AWS_CLOUDHSM"),
        "CustomerMasterKeySpec": Changes("HMAC_384", CustomerMasterKeySpec="HMAC_256", KeyUsage="GENERATE_VERIFY_MAC"),
        "Description": "second",
        "DestinationEncryptionAlgorithm": Fails("RSAES_OAEP_SHA_1"),
        "DestinationEncryptionContext": {"a": "2"},
        "DestinationKeyId": Fails(MISSING),
        "DryRun": Fails(True),
        "DryRunModifiers": Fails(["IGNORE_CIPHERTEXT"]),
        "EncryptedKeyMaterial": Fails(bytes(256)),
        "EncryptionAlgorithm": Fails("RSAES_OAEP_SHA_1"),
        "EncryptionContext": {"a": "2"},
        "EncryptionContextEquals": Changes({"a": "2"}, Constraints={"EncryptionContextEquals": {"a": "1"}}),
        "EncryptionContextSubset": {"a": "2"},
        "ExpirationModel": Fails("KEY_MATERIAL_DOES_NOT_EXPIRE"),
        "GrantId": Fails("0" * 64),
        "GrantToken": Fails("forged", GrantToken="$grant_token", KeyId=None, GrantId=None),
        "GrantTokens": Fails(["forged"]),
        "GranteePrincipal": "$user",
        "GranteeServicePrincipal": Changes(SQS, **FOR_SERVICE),
        "ImportToken": Fails(b"forged"),
        "ImportType": Fails("EXISTING_KEY_MATERIAL"),
        "IncludeKeyMaterial": "ALL_KEY_MATERIAL",
        "KeyId": Fails(MISSING),
        "KeyMaterialDescription": "second",
        "KeyMaterialId": Fails("0" * 64),
        "KeyPairSpec": "ECC_NIST_P384",
        "KeySpec": Changes("ECC_NIST_P384", KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY"),
        "KeyUsage": Changes("KEY_AGREEMENT", KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY"),
        "Limit": 1,
        "Mac": Fails(bytes(32)),
        "MacAlgorithm": Fails("HMAC_SHA_512"),
        "Marker": Fails("forged"),
        "Message": b"b",
        "MessageType": Fails("DIGEST"),
        "MultiRegion": True,
        "Name": "second",
        "NumberOfBytes": 16,
        "Operations": ["Decrypt"],
        "Origin": "EXTERNAL",
        "PendingWindowInDays": 7,
        "Plaintext": b"longer",
        "Policy": key_policy("kms:*"),
        "PolicyName": Fails("missing"),
        "PrimaryRegion": Fails("eu-west-2"),
        "PublicKey": Fails(b"forged"),
        "ReplicaRegion": "eu-west-2",
        "ResourceOwners": ["OTHER_ACCOUNTS_VIA_RAM"],
        "RetiringPrincipal": "$user",
        "RetiringServicePrincipal": Changes(SQS, **FOR_SERVICE),
        "RotationPeriodInDays": 100,
        "SharedSecretCiphertextBlob": Fails(bytes(1568)),
        "Signature": Fails(b"forged"),
        "SigningAlgorithm": Fails("ECDSA_SHA_384"),
        "SourceArn": Changes(SOURCE["SourceArn"] + "b", **FOR_SERVICE),
        "SourceEncryptionAlgorithm": Fails("RSAES_OAEP_SHA_1"),
        "SourceEncryptionContext": Fails({"a": "2"}),
        "SourceKeyId": Fails("$other_key"),
        "KeyStorePassword": Fails("password"),
        "NewCustomKeyStoreName": "second",
        "RawSecretAccessKey": Fails("b" * 43),
        "TrustAnchorCertificate": Fails("certificate"),
        "TagKey": "c",
        "TagKeys": ["b"],
        "TagValue": "2",
        "TargetKeyId": Fails(MISSING),
        "ValidTo": datetime.now(UTC) + timedelta(days=9),
        "WrappingAlgorithm": "RSAES_OAEP_SHA_1",
        "WrappingKeySpec": "RSA_3072",
        "XksKeyId": Fails("external"),
        "XksProxyConnectivity": Fails("UNKNOWN"),
        "XksProxyUriEndpoint": Fails("https://unlisted.example.com"),
        "XksProxyUriPath": "/second/kms/xks/v1",
        "XksProxyVpcEndpointServiceName": Fails("com.amazonaws.vpce.us-east-1.vpce-svc-1"),
        "XksProxyVpcEndpointServiceOwner": Fails("111122223333"),
    },
    cases={
        "CancelKeyDeletion": Case("deletion"),
        "CreateAlias": Case(observe=reading("ListAliases", KeyId="$key"), vary={"AliasName": "alias/b"}),
        "CreateCustomKeyStore": Case(observe=reading("DescribeCustomKeyStores"), **STORE),
        "CreateGrant": Case(observe=reading("ListGrants", KeyId="$key"), GranteePrincipal="$root"),
        "CreateKey": Case(observe=new_key),
        "Decapsulate": Case(KeyId="$kem_key"),
        "Decrypt": Case(
            CiphertextBlob="$ciphertext", vary={"EncryptionContext": Fails({"a": "2"}), "KeyId": Fails("$other_key")}
        ),
        "DeleteAlias": Case("aliases"),
        "DeleteImportedKeyMaterial": Case(KeyId="$imported_key"),
        "DeriveSharedSecret": Case(KeyId="$agreement_key"),
        "DescribeCustomKeyStores": Case("store other_store", vary={"CustomKeyStoreName": "first"}),
        "DisconnectCustomKeyStore": Case("connection"),
        "EnableKeyRotation": Case(observe=reading("GetKeyRotationStatus", KeyId="$key")),
        "Encapsulate": Case(KeyId="$kem_key"),
        "Encrypt": Case(observe=decryption),
        "GenerateDataKey": DATA_KEY,
        "GenerateDataKeyPair": Case(observe=decryption),
        "GenerateDataKeyPairWithoutPlaintext": Case(observe=decryption),
        "GenerateDataKeyWithoutPlaintext": DATA_KEY,
        "GenerateMac": Case(observe=verification, KeyId="$mac_key"),
        "GenerateRandom": Case(NumberOfBytes=64),
        "GetParametersForImport": Case(observe=wrapping, KeyId="$external_key"),
        "GetPublicKey": Case(KeyId="$signing_key"),
        "ImportKeyMaterial": Case(
            observe=reading("ListKeyRotations", KeyId="$external_key", IncludeKeyMaterial="ALL_KEY_MATERIAL"),
            KeyId="$external_key",
            ValidTo="$tomorrow",
        ),
        "ListAliases": Case("aliases", vary={"KeyId": "$other_key"}),
        "ListGrants": Case("grants", vary={"GrantId": "$grant_id", "GranteeServicePrincipal": Fails(LOGS)}),
        "ListKeyRotations": Case("rotations"),
        "ListKeys": Case("key other_key"),
        "ListRetirableGrants": Case(
            "grants", RetiringPrincipal="$root", vary={"RetiringServicePrincipal": Fails(LOGS)}
        ),
        "PutKeyPolicy": Case(observe=reading("GetKeyPolicy", KeyId="$key")),
        "ReEncrypt": Case(observe=decryption, CiphertextBlob="$ciphertext"),
        "ReplicateKey": Case(observe=new_key, KeyId="$primary"),
        "RetireGrant": Case(KeyId="$key", GrantId="$grant_id"),
        "Sign": Case(observe=verification, KeyId="$signing_key"),
        "TagResource": TAGGING,
        "UntagResource": TAGGING,
        "UpdateAlias": Case("aliases"),
        "UpdateCustomKeyStore": Case(observe=reading("DescribeCustomKeyStores")),
        "UpdateKeyDescription": Case(observe=reading("DescribeKey", KeyId="$key")),
        "UpdatePrimaryRegion": Case("replica", KeyId="$primary"),
        "Verify": Case(KeyId="$signing_key", vary={"Message": Fails(b"b")}),
        "VerifyMac": Case(KeyId="$mac_key", vary={"Message": Fails(b"b")}),
    },
    harmless={"ListKeyPolicies.Limit": "A key has exactly one policy."},
)
