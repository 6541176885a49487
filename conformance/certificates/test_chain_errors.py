"""An error about a chain names the certificate and the rule. A chain in any clear order is accepted."""

import base64
import itertools

from authorities import days, key_usage, pem, refused
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from dev_server import Client
from external_authority import AUTHORITY, External, subordinate

UPPER, LOWER = (x509.Name.from_rfc4514_string(f"CN={name}") for name in ("Upper", "Lower"))


def test_a_broken_rule_is_named_with_its_certificate(pca: Client) -> None:
    root, issuer = External.root(), subordinate(pca)
    constrained = External.root(x509.NameConstraints([x509.DNSName("example.internal")], None))
    outside = x509.SubjectAlternativeName([x509.DNSName("example.com")])
    malformed = x509.UnrecognizedExtension(x509.KeyUsage.oid, b"\x05\x00")
    cases = [
        (
            root.below(UPPER, x509.BasicConstraints(True, 1)).below(LOWER, x509.BasicConstraints(True, 5)),
            "CN=Issuing exceeds the path length of its chain. The path length constraint of CN=Upper limits",
        ),
        (
            External.root(x509.BasicConstraints(True, 0)).below(UPPER),
            "CN=Upper exceeds the path length of its chain. The path length constraint of CN=External limits",
        ),
        (root.below(UPPER, x509.BasicConstraints(False, None)), "CN=Upper is not a CA certificate. Its basic"),
        (root.below(UPPER, key_usage("crl_sign")), "CN=Upper is not a CA certificate. Its key usage"),
        (root.below(UPPER, malformed), "2.5.29.15 of CN=Upper is malformed"),
        (constrained.below(UPPER, outside), "CN=Upper is not allowed. The name constraints of CN=External"),
        (root.below(UPPER, x509.PolicyConstraints(2, None)), "The policy constraint of CN=Upper requires"),
        (External.root(days=(-9, -2)), "same time: CN=External expires"),
        (External.root(days=(100, 101)), "CN=External is not valid before"),
    ]
    for parent, text in cases:
        with refused("MalformedCertificate", text):
            parent.certify(issuer)
    with refused("MalformedCertificate", "The certificate of CN=External expired"):
        External.root(days=(-9, -2)).certify(issuer, days=(-9, 9))
    External.root(days=(-1, 9)).certify(issuer)
    with refused("Validation", "The certificate of CN=External expires"):
        issuer.issue(Validity=days(10))


def test_a_chain_is_sorted_unless_it_is_incomplete(pca: Client) -> None:
    parent, issuer = External.root().below(UPPER).below(LOWER), subordinate(pca)
    request = x509.load_pem_x509_csr(issuer.csr())
    own = parent.sign(request.subject, request.public_key(), AUTHORITY)
    lower, upper, root = map(pem, parent.path)
    for chain in [*itertools.permutations([lower, upper, root]), (pem(own), lower, upper, root)]:
        issuer.install(own, b"".join(chain))
        assert issuer.path() == pem(own) + lower + upper + root
    cut = base64.b64encode(parent.path[1].public_bytes(Encoding.DER)[:-1])
    for broken, text in [
        (lower + upper, "The issuer of CN=Upper is missing. Add CN=External"),
        (lower + root, "CN=Lower was issued by CN=Upper, but is followed by CN=External"),
        (lower + upper + pem(External.root().path[0]), "CN=Upper is not valid under the key of CN=External"),
        (lower + b"-----BEGIN CERTIFICATE-----\n%s\n-----END CERTIFICATE-----\n" % cut, "2 of CertificateChain"),
    ]:
        with refused("MalformedCertificate", text):
            issuer.install(own, broken)
