"""The life of a cluster as its owner sees it: the stock aws and openssl, cloudhsm-cli, and Java that keeps a file."""

import os
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import PASSWORD, SUBNETS, ZONES, Cluster, Owner, until

# Seals or opens the texts that come in, a line each.
JAVA = """
import java.io.*; import java.security.*; import java.util.*; import javax.crypto.*; import javax.crypto.spec.*;
public class Keeper {
    public static void main(String[] words) throws Exception {
        Provider provider = Security.getProvider("SunPKCS11").configure(words[0]);
        KeyStore store = KeyStore.getInstance("PKCS11", provider);
        store.load(null, words[1].toCharArray());
        Key key = store.getKey("report", null);
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding", provider);
        SecureRandom random = new SecureRandom();
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] asked = line.split(" ", 2);
            if (asked[0].equals("seal")) {
                byte[] nonce = new byte[12]; random.nextBytes(nonce);
                cipher.init(Cipher.ENCRYPT_MODE, key, new GCMParameterSpec(128, nonce));
                byte[] sealed = cipher.doFinal(asked[1].getBytes("UTF-8"));
                System.out.println(HexFormat.of().formatHex(nonce) + HexFormat.of().formatHex(sealed));
            } else {
                byte[] sealed = HexFormat.of().parseHex(asked[1]);
                cipher.init(Cipher.DECRYPT_MODE, key, new GCMParameterSpec(128, sealed, 0, 12));
                System.out.println(new String(cipher.doFinal(sealed, 12, sealed.length - 12), "UTF-8"));
            }
        }
    }
}
"""
REPORT = "Orders of December: 1,204"


class Keeper:
    """The Java program under way, as alice."""

    def __init__(self, cluster: Cluster) -> None:
        folder = cluster.owner.folder
        (folder / "Keeper.java").write_text(JAVA)
        (folder / "java.cfg").write_text(f"name = Strongroom\nlibrary = {cluster.owner.module}\n")
        environment = os.environ | {"STRONGROOM_PKCS11": cluster.configuration}
        self.process = subprocess.Popen(
            ["java", "Keeper.java", "java.cfg", f"alice:{PASSWORD}"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=environment,
            cwd=folder,
        )

    def ask(self, what: str, text: str) -> str:
        assert self.process.stdin
        assert self.process.stdout
        self.process.stdin.write(f"{what} {text}\n")
        self.process.stdin.flush()
        return self.process.stdout.readline().strip()

    def end(self) -> None:
        self.process.communicate(timeout=60)
        assert self.process.returncode == 0


def created(owner: Owner) -> Cluster:
    """A cluster that the stock command line made, with an HSM in each zone."""
    made = owner.aws("create-cluster", "--hsm-type", "hsm2m.medium", "--subnet-ids", *SUBNETS)["Cluster"]
    cluster = Cluster(owner, made["ClusterId"])
    for zone in ZONES:
        owner.aws("create-hsm", "--cluster-id", cluster.id, "--availability-zone", zone)
    return cluster


@pytest.mark.long
def test_a_file_outlives_the_hsms_that_encrypted_it(tmp_path_factory: pytest.TempPathFactory) -> None:
    if not shutil.which("java"):
        pytest.skip("there is no Java")
    owner = Owner(tmp_path_factory.mktemp("story"))
    owner.start()
    cluster = created(owner)
    cluster.initialize()
    cluster.activate()
    cluster.wait("ACTIVE", len(ZONES))
    officer = ["--username", "officer2", "--role", "admin", "--password", PASSWORD]
    cluster.command("user", "create", *officer, **cluster.admin)
    alice = {"CLOUDHSM_ROLE": "crypto-user", "CLOUDHSM_PIN": f"alice:{PASSWORD}"}
    new_key = ["--label", "report", "--key-length-bytes", "32", "--attributes", "encrypt=true", "decrypt=true"]
    cluster.command("key", "generate-symmetric", "aes", *new_key, **alice)

    # Each HSM is killed once while the program uses it, or the other one.
    keeper, sealed = Keeper(cluster), []
    for process in owner.hsm_processes():
        sealed += [keeper.ask("seal", f"{REPORT} {number}") for number in range(200)]
        os.kill(process, signal.SIGKILL)
        sealed += [keeper.ask("seal", f"{REPORT} {number}") for number in range(200)]
        cluster.wait("ACTIVE", len(ZONES))
    # So is the server. The program waits for it, and is still logged in.
    owner.process.kill()
    owner.process.wait()
    with ThreadPoolExecutor() as waiting:
        last = waiting.submit(keeper.ask, "seal", f"{REPORT} last")
        owner.start()
        sealed.append(last.result())
    cluster.wait("ACTIVE", len(ZONES))
    opened = [keeper.ask("open", text) for text in sealed[:400]]
    assert opened == 2 * [f"{REPORT} {number}" for number in range(200)]
    keeper.end()

    backup = cluster.command("backup", "--data", str(owner.data))["data"]["backup_id"]
    for left in (1, 0):
        cluster.command("cluster", "zeroize", "--confirm", **cluster.admin)
        until(lambda: active(cluster.shown()), left.__eq__)

    restored = Cluster(owner, SourceBackupId=backup)
    restored.wait("ACTIVE", 0)
    restored.add_hsm(ZONES[0])
    restored.wait("ACTIVE", 1)
    keeper = Keeper(restored)
    assert keeper.ask("open", sealed[-1]) == f"{REPORT} last"
    keeper.end()
    owner.stop()


def active(shown: dict[str, list[dict[str, str]]]) -> int:
    """How many HSMs of a cluster run."""
    return sum(hsm["State"] == "ACTIVE" for hsm in shown["Hsms"])
