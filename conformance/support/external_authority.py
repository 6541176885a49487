"""A CA outside Strongroom, which signs whatever a test asks for, and OpenSSL as the judge of a path."""

import subprocess
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from authorities import Authority, key_usage, new_key, pem
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.types import CertificatePublicKeyTypes
from dev_server import Client

Extensions = tuple[x509.ExtensionType, ...]
AUTHORITY = (x509.BasicConstraints(True, None), key_usage("key_cert_sign", "crl_sign"))
CRITICAL = (x509.BasicConstraints, x509.KeyUsage, x509.NameConstraints, x509.UnrecognizedExtension)


@dataclass
class External:
    key: ec.EllipticCurvePrivateKey
    name: x509.Name
    # Its certificate first, and the root last.
    path: list[x509.Certificate]
    # The serial number of the next certificate, if it is not random.
    serial: int | None = None

    @classmethod
    def root(cls, *extensions: x509.ExtensionType, days: tuple[int, int] = (-1, 99)) -> "External":
        root = cls(new_key(), x509.Name.from_rfc4514_string("CN=External"), [])
        root.path = [root.sign(root.name, root.key.public_key(), AUTHORITY + extensions, days)]
        return root

    def below(self, name: x509.Name, *extensions: x509.ExtensionType) -> "External":
        key = new_key()
        return External(key, name, [self.sign(name, key.public_key(), AUTHORITY + extensions), *self.path])

    def sign(
        self, name: x509.Name, key: CertificatePublicKeyTypes, extensions: Extensions, days: tuple[int, int] = (-1, 99)
    ) -> x509.Certificate:
        """Of two extensions with the same identifier, the later one counts."""
        start, end = (datetime.now(UTC) + timedelta(count) for count in days)
        builder = x509.CertificateBuilder(self.name, name, key, self.serial or x509.random_serial_number(), start, end)
        identifiers = (
            x509.SubjectKeyIdentifier.from_public_key(key),
            x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()),
        )
        for extension in {it.oid: it for it in identifiers + extensions}.values():
            builder = builder.add_extension(extension, isinstance(extension, CRITICAL))
        return builder.sign(self.key, hashes.SHA256())

    def certify(
        self, authority: Authority, *extensions: x509.ExtensionType, days: tuple[int, int] = (-1, 99)
    ) -> x509.Certificate:
        """Signs the CSR of `authority`, and imports the certificate."""
        request = x509.load_pem_x509_csr(authority.csr())
        certificate = self.sign(request.subject, request.public_key(), AUTHORITY + extensions, days)
        authority.install(certificate, b"".join(map(pem, self.path)))
        return certificate


def subordinate(pca: Client, name: str = "Issuing", **more: object) -> Authority:
    """Returns a subordinate CA that has no certificate yet."""
    return Authority.pending(
        pca, name, "EC_prime256v1", "SHA256WITHECDSA", CertificateAuthorityType="SUBORDINATE", **more
    )


def openssl_error(folder: Path, path: list[x509.Certificate]) -> str:
    """Returns OpenSSL's reason to reject `path`, whose last certificate is the root, or an empty string."""
    for name, certificates in [("leaf", path[:1]), ("chain", path[1:]), ("root", path[-1:])]:
        (folder / name).write_bytes(b"".join(map(pem, certificates)))
    command = (
        "openssl verify -no-CApath -no-CAstore -policy_check -policy 2.5.29.32.0 -CAfile root -untrusted chain leaf"
    )
    done = subprocess.run(command.split(), cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0 or "depth lookup" in done.stderr, done
    return done.stderr if done.returncode else ""
