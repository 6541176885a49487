"""Migration from SoftHSM as recipes/softhsm describes it, and both modules in one process."""

import pathlib
import shutil
import sys

from hsm import Hsm
from pages import ROOT, Shell, blocks

SOFTHSM = "/usr/lib/softhsm/libsofthsm2.so"
PREPARE = f"""
old() {{ pkcs11-tool --module {SOFTHSM} --token-label old --login --pin 5678 "$@"; }}
new() {{ pkcs11-tool --module "$STRONGROOM_PKCS11_MODULE" --login --pin 1234 "$@"; }}
mkdir tokens && echo "directories.tokendir = $PWD/tokens" > softhsm.conf && export SOFTHSM2_CONF=softhsm.conf
softhsm2-util --init-token --free --label old --pin 5678 --so-pin 5678
head -c 32 /dev/urandom > message
old --keypairgen --key-type RSA:2048 --id a1 --extractable --allowed-mechanisms SHA256-RSA-PKCS
old --keypairgen --key-type EC:secp384r1 --id a2 --extractable
old --keygen --key-type AES:32 --id a3 --extractable --sensitive
old --keygen --key-type generic:100 --id a5 --extractable --sensitive
old --write-object message --type data --label note
openssl req -x509 -newkey ed25519 -nodes -keyout /dev/null -subj /CN=old -outform DER -out certificate
old --write-object certificate --type cert --id a4
"""
COMPARE = """
for token in old new; do
  $token --sign --id a1 -m SHA256-RSA-PKCS -i message -o $token.rsa
  $token --encrypt --id a3 -m AES-ECB -i message -o $token.aes
done
cmp old.rsa new.rsa
new --list-objects --type secrkey
cmp old.aes new.aes
new --read-object --type data --label note | cmp - message
new --read-object --type cert --id a4 | cmp - certificate
new --sign --id a2 -m ECDSA -i message -o new.ec
old --verify --id a2 -m ECDSA -i message --signature-file new.ec
new --sign --id a1 -m RSA-PKCS -i message -o refused || true
"""
FIRST_FUNCTION = """
import ctypes, sys
ctypes.CDLL(sys.argv[1], ctypes.RTLD_GLOBAL)
ours, functions = ctypes.CDLL(sys.argv[2]), ctypes.POINTER(ctypes.c_void_p)()
ours.C_GetFunctionList(ctypes.byref(functions))
print(functions[1] == ctypes.cast(ours.C_Initialize, ctypes.c_void_p).value)
"""


def test_the_recipe_copies_a_token(token: Hsm, tmp_path: pathlib.Path) -> None:
    shutil.copy(ROOT / "recipes/softhsm/migrate.py", tmp_path)
    variables = {name: value for name, value in token.environment().items() if name.startswith("STRONGROOM_")}
    printed = Shell(tmp_path).run(PREPARE, *blocks("recipes/softhsm/README.md"), COMPARE, **variables)
    assert "copied 8 of 8 objects" in printed
    assert "Generic secret length 100" in printed
    assert "Signature is valid" in printed
    assert "CKR_MECHANISM_INVALID" in printed


def test_the_function_list_is_ours_after_another_module_was_loaded_globally(token: Hsm) -> None:
    assert token.run(sys.executable, "-c", FIRST_FUNCTION, SOFTHSM, token.module) == "True\n"
