"""Checks certificates and CRLs against RFC 5280 with pkilint's own commands."""

import contextlib
import io
import tempfile
from collections.abc import Callable, Collection
from pathlib import Path

from authorities import pem
from cryptography import x509
from pkilint.bin import lint_crl as crl_linter
from pkilint.bin import lint_pkix_cert, lint_pkix_signer_signee_cert_chain


def check(main: Callable[[list[str]], int], options: str, *items: bytes, expected: Collection[str] = ()) -> None:
    """Requires that the findings have exactly the `expected` messages."""
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()) as report:
        paths = [Path(folder, str(index)) for index in range(len(items))]
        for path, item in zip(paths, items, strict=True):
            path.write_bytes(item)
        count = main(["lint", "--severity", "WARNING", *options.split(), *map(str, paths)])
    assert count == len(expected), report.getvalue()
    assert all(message in report.getvalue() for message in expected), report.getvalue()


def lint_certificate(certificate: x509.Certificate, issuer: x509.Certificate, *unusual_names: str) -> None:
    """pkilint rejects wildcards (RFC 9525) and single labels (RFC 1034), so list those as `unusual_names`."""
    certificate.verify_directly_issued_by(issuer)
    expected = [f'Invalid domain name syntax: "{name}"' for name in unusual_names]
    check(lint_pkix_cert.main, "", pem(certificate), expected=expected)
    check(lint_pkix_signer_signee_cert_chain.main, "", pem(issuer), pem(certificate))


def lint_crl(crl: x509.CertificateRevocationList, issuer: x509.Certificate) -> None:
    assert crl.issuer == issuer.subject
    assert crl.is_signature_valid(issuer.public_key())  # type: ignore[arg-type]
    check(crl_linter.main, "--type CRL --profile PKIX", pem(crl))
