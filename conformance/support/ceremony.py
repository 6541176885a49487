"""Officers who sign quorum tokens with openssl."""

import base64
import json

from command_line import CloudHsm


class Ceremony(CloudHsm):
    """People with keys of their own."""

    def make_key(self, name: str) -> None:
        """openssl genrsa, then the public key."""
        # Three primes are found faster than two, and the public key looks the same.
        self.run("openssl", "genrsa", "-primes", "3", "-out", f"{name}.key", "2048")
        self.run("openssl", "rsa", "-in", f"{name}.key", "-outform", "PEM", "-pubout", "-out", f"{name}.pub")

    def sign(self, name: str, unsigned: str) -> str:
        """What somebody makes of a token."""
        (self.folder / "token.bin").write_bytes(base64.b64decode(unsigned))
        sign = ["openssl", "pkeyutl", "-sign", "-inkey", f"{name}.key", "-pkeyopt", "digest:sha256"]
        self.run(*sign, "-keyform", "PEM", "-in", "token.bin", "-out", "token.sig")
        return base64.b64encode((self.folder / "token.sig").read_bytes()).decode()

    def sign_own(self, name: str, file: str) -> None:
        """Signs a file in which one person proves to have a key."""
        path = self.folder / file
        token = json.loads(path.read_text())
        assert token["version"] == "2.0"
        for part in token["tokens"]:
            part["signed"] = self.sign(name, part["unsigned"])
        path.write_text(json.dumps(token))

    def approve(self, file: str, *people: str, role: str | None = None) -> None:
        """Signs a file for others, in place of whoever signed it before."""
        path = self.folder / file
        token = json.loads(path.read_text())
        more = {"role": role} if role else {}
        token["signatures"] = [
            {"username": name, **more, "signature": self.sign(name, token["token"])} for name in people
        ]
        path.write_text(json.dumps(token))

    def register(self, name: str, role: str, password: str) -> None:
        """Registers somebody's key for approvals."""
        self.make_key(name)
        log_in = f"login --username {name} --role {role} --password {password}\n"
        # One login: a token ends with it. The file is signed while the shell waits.
        with self.typing() as shell:
            shell.send(log_in)
            done = shell.send(f"quorum token-sign generate --service registration --token {name}.registration\n")
            assert done["data"] == {"path": f"{name}.registration"}
            self.sign_own(name, f"{name}.registration")
            register = f"--public-key {name}.pub --signed-token {name}.registration"
            done = shell.send(f"user change-quorum token-sign register {register}\n")
            assert done == {"error_code": 0, "data": {"username": name, "role": role}}
