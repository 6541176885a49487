"""The inventory finds a name as people write it, whatever its encoding in the certificate."""

from ipaddress import ip_address

from access_api import AccessApi
from authorities import Authority, new_key
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.name import _ASN1Type


def test_names_are_found_in_their_usual_spelling(root: Authority, api: str, account: str) -> None:
    subject = [
        x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "Example, Inc."),
        x509.NameAttribute(x509.NameOID.COMMON_NAME, "windows_host", _ASN1Type.BMPString),
    ]
    address = x509.SubjectAlternativeName([x509.IPAddress(ip_address("fd00::1"))])
    request = x509.CertificateSigningRequestBuilder(x509.Name(subject)).add_extension(address, False)
    leaf = root.issue(request.sign(new_key(), hashes.SHA256()).public_bytes(Encoding.PEM))
    for name in ("Example, Inc.", "windows_host", "FD00:0:0:0:0:0:0:1"):
        page = AccessApi(api, account).list_issued_certificates(CertificateAuthorityArn=root.arn, Name=name)
        assert [int(it["Serial"], 16) for it in page["Certificates"]] == [leaf.serial_number], name
