"""The changes that wait for the journal, and those that must not."""

import os
from collections.abc import Callable

from authorities import Authority
from deployment import Deployment
from deployment import client as s3_client
from importing import external_key, wrap
from journal_outage import Calls, assert_refused, begin, check_hsms_refuse_only_new_token_objects, outage
from journal_site import Site, assert_decrypts, encrypt, keys, new_key
from managed import Managed, permit_renewal, private_pem
from nodes import Client


def importer(kms: Client, key: str, **members: str) -> Callable[[], object]:
    """Returns a call that always imports the same material."""
    algorithm = "RSAES_OAEP_SHA_256"
    given = kms.get_parameters_for_import(KeyId=key, WrappingAlgorithm=algorithm, WrappingKeySpec="RSA_2048")
    wrapped = wrap(given["PublicKey"], algorithm, os.urandom(32))
    request = {"KeyId": key, "ImportToken": given["ImportToken"], "EncryptedKeyMaterial": wrapped, **members}
    return lambda: kms.import_key_material(ExpirationModel="KEY_MATERIAL_DOES_NOT_EXPIRE", **request)


def test_kms_refuses_only_new_material(site: Site) -> None:
    node = begin(site, site.single("a"))
    kms, doomed = node.connect("kms"), new_key(node)
    key = kms.create_key(MultiRegion=True)["KeyMetadata"]["Arn"]
    empty, emptied, rotating = (external_key(kms, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT") for _ in range(3))
    reimport = importer(kms, emptied)
    reimport()
    importer(kms, rotating)()
    importer(kms, rotating, ImportType="NEW_KEY_MATERIAL")()
    calls: Calls = [
        kms.create_key,
        importer(kms, empty),
        reimport,
        lambda: kms.rotate_key_on_demand(KeyId=key),
        lambda: kms.rotate_key_on_demand(KeyId=rotating),
        lambda: kms.replicate_key(KeyId=key, ReplicaRegion="eu-west-1"),
        lambda: kms.describe_key(KeyId="alias/aws/ebs"),
    ]

    def state() -> object:
        return {arn: kms.describe_key(KeyId=arn)["KeyMetadata"] for arn in keys(node)}

    with outage(site):
        kms.delete_imported_key_material(KeyId=emptied)
        before = state()
        assert_refused(calls)
        assert state() == before
        node.command("domain", "rotate")
        kms.disable_key(KeyId=doomed)
        kms.schedule_key_deletion(KeyId=doomed)
        kms.cancel_key_deletion(KeyId=doomed)
        assert_decrypts(node, encrypt(node, key), encrypt(node, rotating))
    for call in calls:
        call()


def test_secret_values_and_private_keys_are_refused(site: Site) -> None:
    node = begin(site, site.single("a"))
    secrets, pca, acm = (node.connect(name) for name in ("secretsmanager", "acm-pca", "acm"))
    replicas = [{"Region": "eu-west-1"}]
    secrets.create_secret(Name="kept", SecretString="first")
    secrets.create_secret(Name="doomed", SecretString="first", AddReplicaRegions=replicas)
    key, authority = new_key(node), Authority.root(pca)
    permit_renewal(authority)
    managed, revoked = Managed.request(acm, authority), Managed.request(acm, authority)
    pair = {"Certificate": revoked.export()["Certificate"], "PrivateKey": private_pem(revoked.key())}
    imported = Managed(acm, acm.import_certificate(**pair)["CertificateArn"])
    managed.export()
    calls: Calls = [
        lambda: secrets.create_secret(Name="new", SecretString="first"),
        lambda: secrets.put_secret_value(SecretId="kept", SecretString="second"),
        lambda: secrets.update_secret(SecretId="kept", SecretString="third"),
        lambda: secrets.replicate_secret_to_regions(SecretId="kept", AddReplicaRegions=replicas),
        lambda: Authority.pending(pca, "New"),
        lambda: Managed.request(acm, authority),
        lambda: managed.call("renew_certificate"),
        lambda: acm.import_certificate(**pair),
        lambda: imported.call("import_certificate", **pair),
    ]

    def state() -> object:
        return (
            {one["Name"]: one["LastChangedDate"] for one in secrets.list_secrets()["SecretList"]},
            pca.list_certificate_authorities()["CertificateAuthorities"],
            acm.list_certificates(Includes={"keyTypes": ["EC_prime256v1"]})["CertificateSummaryList"],
            managed.certificate(),
            keys(node),
        )

    with outage(site):
        before = state()
        assert_refused(calls)
        assert state() == before
        secrets.update_secret(SecretId="kept", KmsKeyId=key)
        assert secrets.get_secret_value(SecretId="kept")["SecretString"] == "first"
        secrets.remove_regions_from_replication(SecretId="doomed", RemoveReplicaRegions=["eu-west-1"])
        secrets.delete_secret(SecretId="doomed", ForceDeleteWithoutRecovery=True)
        revoked.call("revoke_certificate", RevocationReason="KEY_COMPROMISE")
        revoked.call("delete_certificate")
    for call in calls:
        call()


def test_no_object_is_encrypted_under_a_refused_service_key(site: Site) -> None:
    node = begin(site, site.single("a"))
    node.stop()
    site.more_configuration = '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"'
    node.configure()
    with outage(site):
        node.start()
        _, endpoint = site.enter_context(Deployment(node.folder)).gateway("--folder", "objects")
        s3 = s3_client(endpoint, (site.root["AccessKeyId"], site.root["SecretAccessKey"]))
        s3.create_bucket(Bucket="orders")
        assert_refused([lambda: s3.put_object(Bucket="orders", Key="first", Body=b"data")])
    s3.put_object(Bucket="orders", Key="first", Body=b"data")


def test_hsms_refuse_only_new_token_objects(site: Site) -> None:
    check_hsms_refuse_only_new_token_objects(site, is_clustered=False)
