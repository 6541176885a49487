"""Keys and users that earlier releases stored."""

import pathlib
import shutil

import pytest
from cryptography import x509
from previous_release import PREVIOUS_FORMAT, RELEASES, Release
from provider_guide import Guide

ALICE = "--username alice --role crypto-user"


@pytest.mark.parametrize("release", [*RELEASES, PREVIOUS_FORMAT], ids=str)
def test_stored_keys_work_and_former_passwords_cause_no_lockout(guide: Guide, release: Release) -> None:
    hsm, new, old = guide.hsm, guide.hsm.program, pathlib.Path(release.program())

    def switch_to(program: pathlib.Path) -> None:
        hsm.stop()
        hsm.program = program
        hsm.start()

    def survives_retries() -> bool:
        for password in ["first", "second"]:
            hsm.admin(f"user change-password {ALICE} --password {password}")
        errors = [hsm.tool("-O", pin="alice:first", status=1) for _ in range(6)]
        return "CKR_PIN_INCORRECT" in errors[-1]

    hsm.stop()
    shutil.rmtree(hsm.data)
    hsm.program = old
    hsm.start()
    hsm.admin(f"user create {ALICE} --password first")
    for label in ["one", "two"]:
        names = f"--public-label public --private-label {label}"
        hsm.answer(f"key generate-asymmetric-pair ec --curve secp256r1 {names} --private-attributes sign=true")

    switch_to(new)
    for label in ["one", "two"]:
        request = guide.run(f"openssl req -new -key 'pkcs11:object={label};type=private' -subj /CN=a")
        assert x509.load_pem_x509_csr(request.encode()).is_signature_valid
    hsm.admin(f"user change-password {ALICE} --password second")
    if release in RELEASES:
        switch_to(old)
        hsm.tool("-O", pin="alice:second")
        switch_to(new)

    assert survives_retries()
