"""The own suites of python-pkcs11 and PyKCS11 against our library. Both are written for SoftHSM."""

import pathlib
from collections.abc import Iterator

import pytest
from hsm import Hsm
from suites import Suite

PYTHON_PKCS11 = Suite(
    package="python-pkcs11",
    folder="tests",
    changes=[
        (r"RSA, 1024", "RSA, 2048", "RSA keys have at least 2048 bits"),
        (r"1024, self\.(public|private)\.key_length", r"2048, self.\1.key_length", "the same"),
        (r"PKCS1v15\(\)\)\), 128", "PKCS1v15())), 256", "the same"),
        (r"BggqhkjOPQMBAQ==", "BggqhkjOPQMBBw==", "P-256 in place of P-192, which is too weak"),
    ],
    left_out={
        "test_x509.py::X509Tests::test_verify_certificate_rsa": "the certificate has a key of 512 bits",
    },
    skipped={
        "SoftHSMv2 only": "they are about SoftHSM alone",
        "additional PKCS#11 module": "they need a second library",
        r"Requires .*\b(304|305)\b": "there is no DES",
        r"Requires .*\b(16|18|8192)\b": "there is no DSA",
        r"Requires .*\b32\b": "there is no Diffie-Hellman but on curves",
        r"Requires 4227": "AES-CMAC took the place of AES-MAC",
    },
)
PYKCS11 = Suite(
    package="PyKCS11",
    folder="test",
    changes=[
        (r"CKA_MODULUS_BITS, 0x0400", "CKA_MODULUS_BITS, 0x0800", "RSA keys have at least 2048 bits"),
        (r'"SoftHSM"\.ljust', '"Strongroom".ljust', "the name of the manufacturer"),
        (r"Implementation of PKCS11", "Strongroom PKCS#11 library", "the name of the library"),
        (r"SoftHSMversion = .*\[0\]$", "SoftHSMversion = 3", "a SoftHSM that has everything"),
        (r"SoftHSMversion = .*libraryVersion$", "SoftHSMversion = (3, 0)", "the same"),
    ],
    left_out={
        "test_asymetric_gost.py::TestUtil::test_gost": "there is no GOST",
        "test_derive.py::TestUtil::test_deriveKey_CKM_CONCATENATE_BASE_AND_DATA": "it shows a key byte by byte",
        "test_derive.py::TestUtil::test_deriveKey_CKM_CONCATENATE_BASE_AND_KEY": "the same",
        "test_derive.py::TestUtil::test_deriveKey_CKM_CONCATENATE_DATA_AND_BASE": "the same",
        "test_derive.py::TestUtil::test_deriveKey_CKM_EXTRACT_KEY_FROM_KEY": "the same",
        "test_derive.py::TestUtil::test_deriveKey_CKM_XOR_BASE_AND_DATA": "the same",
        "test_gc.py::TestUtil::test_gc": "it logs out without a login, which the standard refuses",
        "test_init.py::TestUtil::test_initToken": "no application empties an HSM",
        "test_init.py::TestUtil::test_initToken_utf8": "the same",
    },
    skipped={},
)


@pytest.fixture
def hsm(tmp_path: pathlib.Path) -> Iterator[Hsm]:
    hsm = Hsm(tmp_path)
    hsm.start()
    yield hsm
    hsm.stop()


@pytest.mark.long
def test_python_pkcs11(hsm: Hsm) -> None:
    token = {"PKCS11_TOKEN_LABEL": "development", "PKCS11_TOKEN_PIN": "1234", "PKCS11_TOKEN_SO_PIN": "1234"}
    environment = hsm.environment() | token | {"PKCS11_MODULE": hsm.module}
    print(PYTHON_PKCS11.run(hsm.folder / "suite", environment))


@pytest.mark.long
def test_pykcs11(hsm: Hsm) -> None:
    officer = ["pkcs11-tool", "--module", hsm.module, "--login", "--login-type", "so", "--so-pin", "1234"]
    hsm.run(*officer, "--change-pin", "--new-pin", "123456")
    print(PYKCS11.run(hsm.folder / "suite", hsm.environment() | {"PYKCS11LIB": hsm.module}))
