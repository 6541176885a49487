"""Programs of others with keys in the HSM: OpenSC, GnuTLS, Java, OpenSSH."""

import pathlib
import shutil
import subprocess
import zipfile
from collections.abc import Iterator

import pytest
from hsm import Hsm

JAVA = """
import java.io.*; import java.security.*; import javax.crypto.*; import javax.crypto.spec.*; import java.util.*;
public class Seal {
    public static void main(String[] words) throws Exception {
        Provider provider = Security.getProvider("SunPKCS11").configure(words[0]);
        KeyStore store = KeyStore.getInstance("PKCS11", provider);
        store.load(null, words[1].toCharArray());
        Key key = store.getKey("file", null);
        byte[] nonce = new byte[12]; new SecureRandom().nextBytes(nonce);
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding", provider);
        cipher.init(Cipher.ENCRYPT_MODE, key, new GCMParameterSpec(128, nonce));
        byte[] sealed = cipher.doFinal("a file".getBytes());
        cipher.init(Cipher.DECRYPT_MODE, key, new GCMParameterSpec(128, nonce));
        System.out.println(sealed.length + " " + new String(cipher.doFinal(sealed)));
    }
}
"""


@pytest.fixture(scope="module")
def hsm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Hsm]:
    hsm = Hsm(tmp_path_factory.mktemp("hsm"))
    hsm.start()
    yield hsm
    hsm.stop()


@pytest.fixture(scope="module")
def java(hsm: Hsm) -> str:
    if not shutil.which("keytool"):
        pytest.skip("there is no Java")
    configuration = hsm.folder / "java.cfg"
    configuration.write_text(f"name = Strongroom\nlibrary = {hsm.module}\n")
    return str(configuration)


@pytest.mark.long
def test_opensc_finds_no_fault(hsm: Hsm) -> None:
    hsm.tool("--keypairgen", "--key-type", "rsa:2048", "--label", "rsa", "--id", "01")
    hsm.tool("--keypairgen", "--key-type", "EC:prime256v1", "--label", "ec", "--id", "02")
    hsm.tool("--keygen", "--key-type", "AES:32", "--label", "aes", "--id", "03")
    assert "No errors" in hsm.tool("--test")


def test_signatures_are_those_of_openssl(hsm: Hsm) -> None:
    hsm.tool("--keypairgen", "--key-type", "rsa:2048", "--label", "signer", "--id", "04")
    message = hsm.folder / "message"
    message.write_bytes(b"to be signed")
    hsm.tool("--read-object", "--type", "pubkey", "--id", "04", "-o", "public.der")
    hsm.tool("--sign", "-m", "SHA256-RSA-PKCS", "--id", "04", "-i", "message", "-o", "signature")
    verify = ["openssl", "dgst", "-sha256", "-verify", "public.der", "-keyform", "DER", "-signature", "signature"]
    assert "Verified OK" in hsm.run(*verify, "message")
    message.write_bytes(b"something else")
    hsm.run(*verify, "message", status=1)


def test_gnutls(hsm: Hsm) -> None:
    token = "pkcs11:token=development"
    tool = ["p11tool", "--provider", hsm.module, "--login", "--set-pin=1234", "--batch"]
    hsm.run(
        *tool, "--generate-privkey=ecdsa", "--curve=secp256r1", "--label=gnutls", "--id=0a0b", "--outfile=k.pem", token
    )
    assert "object=gnutls" in hsm.run(*tool, "--list-privkeys", token)
    assert "ok" in hsm.run(*tool, "--test-sign", f"{token};object=gnutls;type=private")


@pytest.mark.long
def test_java_keeps_and_uses_keys(hsm: Hsm, java: str) -> None:
    store = ["-keystore", "NONE", "-storetype", "PKCS11", "-storepass", "1234"]
    provider = ["-providerClass", "sun.security.pkcs11.SunPKCS11", "-providerArg", java]
    for algorithm, more in (("RSA", ["-keysize", "2048"]), ("EC", ["-groupname", "secp256r1"])):
        name = f"java-{algorithm.lower()}"
        make = ["keytool", "-genkeypair", "-alias", name, "-keyalg", algorithm, *more, "-dname", f"CN={name}"]
        hsm.run(*make, *store, *provider)
    assert "java-rsa" in hsm.run("keytool", "-list", *store, *provider)
    archive = hsm.folder / "signed.jar"
    with zipfile.ZipFile(archive, "w") as file:
        file.writestr("hello.txt", "hello")
    hsm.run("jarsigner", *store, *provider, str(archive), "java-ec")
    assert "jar verified" in hsm.run("jarsigner", "-verify", str(archive))
    hsm.run("keytool", "-genseckey", "-alias", "file", "-keyalg", "AES", "-keysize", "256", *store, *provider)
    pathlib.Path(hsm.folder / "Seal.java").write_text(JAVA)
    assert "22 a file" in hsm.run("java", "Seal.java", java, "1234")


def test_openssh_sees_the_public_keys(hsm: Hsm) -> None:
    if not shutil.which("ssh-keygen"):
        pytest.skip("ssh-keygen is not installed")
    hsm.tool("--keypairgen", "--key-type", "EC:prime256v1", "--label", "ssh", "--id", "05")
    assert "ecdsa-sha2-nistp256" in hsm.run("ssh-keygen", "-D", hsm.module)


def test_five_wrong_pins_lock_even_across_a_restart(tmp_path: pathlib.Path) -> None:
    hsm = Hsm(tmp_path)
    hsm.start()
    hsm.tool("--keygen", "--key-type", "AES:32", "--label", "kept", "--id", "01")
    for _ in range(5):
        assert "CKR_PIN_INCORRECT" in hsm.tool("-O", pin="wrong", status=1)
    assert "CKR_PIN_LOCKED" in hsm.tool("-O", status=1)
    hsm.stop()
    hsm.start()
    assert "CKR_PIN_LOCKED" in hsm.tool("-O", status=1)
    officer = ["pkcs11-tool", "--module", hsm.module, "--login", "--login-type", "so", "--so-pin", "1234"]
    hsm.run(*officer, "--init-pin", "--new-pin", "5678")
    assert "kept" in hsm.tool("-O", pin="5678")
    hsm.stop()


def test_an_hsm_that_is_killed_comes_back(hsm: Hsm) -> None:
    hsm.tool("--keygen", "--key-type", "AES:32", "--label", "survivor", "--id", "06")
    killed = subprocess.run(["pkill", "-KILL", "-P", str(hsm.process.pid), "-f", "hsm 3 partition"], check=False)
    assert killed.returncode == 0
    assert "survivor" in hsm.tool("-O")
