"""Copies the objects of a SoftHSM token to Strongroom. Sensitive keys travel wrapped."""

import argparse
import os
import sys

import PyKCS11 as p11
from PyKCS11.LowLevel import CK_OBJECT_HANDLE

COMMON = """
    CLASS KEY_TYPE TOKEN PRIVATE LABEL ID SUBJECT START_DATE END_DATE MODIFIABLE COPYABLE DESTROYABLE
    ENCRYPT DECRYPT SIGN SIGN_RECOVER VERIFY VERIFY_RECOVER WRAP UNWRAP DERIVE
    SENSITIVE EXTRACTABLE ALWAYS_AUTHENTICATE ALLOWED_MECHANISMS
"""
CONTENT = """
    VALUE MODULUS PUBLIC_EXPONENT EC_PARAMS EC_POINT APPLICATION OBJECT_ID
    CERTIFICATE_TYPE CERTIFICATE_CATEGORY ISSUER SERIAL_NUMBER
"""
KEY_WRAP = p11.Mechanism(p11.CKM_AES_KEY_WRAP_PAD)
# SoftHSM 2.6 supports OAEP only with SHA-1, which is safe in this role.
OAEP = p11.RSAOAEPMechanism(p11.CKM_SHA_1, p11.CKG_MGF1_SHA1)


def log_in(module: str, label: str, pin: str) -> p11.Session:
    library = p11.PyKCS11Lib()
    library.load(module)
    slots = {library.getTokenInfo(slot).label.strip(): slot for slot in library.getSlotList(tokenPresent=True)}
    if label not in slots:
        sys.exit(f"{module} has no token {label!r}; choose one of {sorted(slots)}")
    session = library.openSession(slots[label], p11.CKF_RW_SESSION)
    session.login(pin)
    return session


def read(session: p11.Session, handle: CK_OBJECT_HANDLE, names: str) -> list[tuple[int, object]]:
    """Returns those of the named attributes that have a value."""
    numbers = [getattr(p11, f"CKA_{name}") for name in names.split()]
    values = session.getAttributeValue(handle, numbers)
    return [(number, value) for number, value in zip(numbers, values, strict=True) if value not in (None, ())]


def share_transport_key(source: p11.Session, target: p11.Session) -> tuple[CK_OBJECT_HANDLE, CK_OBJECT_HANDLE]:
    """Creates the same AES session key in both tokens, without exposing it."""
    public, private = target.generateKeyPair([(p11.CKA_MODULUS_BITS, 3072)], [(p11.CKA_UNWRAP, True)])
    recipient = source.createObject(read(target, public, "CLASS KEY_TYPE MODULUS PUBLIC_EXPONENT WRAP"))
    aes = [(p11.CKA_CLASS, p11.CKO_SECRET_KEY), (p11.CKA_KEY_TYPE, p11.CKK_AES), (p11.CKA_SENSITIVE, True)]
    wrapping = source.generateKey([*aes, (p11.CKA_VALUE_LEN, 32), (p11.CKA_WRAP, True), (p11.CKA_EXTRACTABLE, True)])
    wrapped = source.wrapKey(recipient, wrapping, OAEP)
    return wrapping, target.unwrapKey(private, wrapped, [*aes, (p11.CKA_UNWRAP, True)], OAEP)


def copy(
    source: p11.Session,
    target: p11.Session,
    handle: CK_OBJECT_HANDLE,
    transport: tuple[CK_OBJECT_HANDLE, CK_OBJECT_HANDLE],
) -> None:
    template = read(source, handle, COMMON)
    if dict(template)[p11.CKA_CLASS] in (p11.CKO_SECRET_KEY, p11.CKO_PRIVATE_KEY):
        # SoftHSM pads a secret key with zeros, which its length removes. It may report 0 for an unknown length.
        template += [(number, length) for number, length in read(source, handle, "VALUE_LEN") if length]
        wrapping, unwrapping = transport
        target.unwrapKey(unwrapping, source.wrapKey(wrapping, handle, KEY_WRAP), template, KEY_WRAP)
    else:
        target.createObject(template + read(source, handle, CONTENT))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in "softhsm_module", "softhsm_token", "strongroom_module", "strongroom_token":
        parser.add_argument(name)
    parser.add_argument("--label", help="copy only the objects with this label")
    options = parser.parse_args()
    source = log_in(options.softhsm_module, options.softhsm_token, os.environ["SOFTHSM_PIN"])
    target = log_in(options.strongroom_module, options.strongroom_token, os.environ["STRONGROOM_PKCS11_PIN"])
    handles = source.findObjects([] if options.label is None else [(p11.CKA_LABEL, options.label)])
    transport = share_transport_key(source, target)
    failures = 0
    for handle in handles:
        kind, label = source.getAttributeValue(handle, [p11.CKA_CLASS, p11.CKA_LABEL])
        try:
            copy(source, target, handle, transport)
        except p11.PyKCS11Error as error:
            failures += 1
            print(f"not copied: {p11.CKO.get(kind, kind)} {label!r}: {error}", file=sys.stderr)
    print(f"copied {len(handles) - failures} of {len(handles)} objects")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
