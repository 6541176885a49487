"""Custodians of unseal shares, with keys of the real `age`."""

import pathlib
import subprocess


class Custodian:
    """The owner of one key. `option` gives them a share."""

    def __init__(self, folder: pathlib.Path, name: str) -> None:
        self.key = folder / f"{name}.key"
        subprocess.run(["age-keygen", "-o", self.key], check=True, capture_output=True)
        self.recipient = subprocess.check_output(["age-keygen", "-y", self.key], text=True).strip()
        self.option = f"--share-to={self.recipient}"

    def decrypt(self, share: pathlib.Path) -> str:
        """Writes the decrypted `share` beside the key, and returns the option that reads it."""
        plain = self.key.with_suffix(".share")
        plain.write_bytes(subprocess.check_output(["age", "--decrypt", "--identity", self.key, share]))
        return f"--secret-file={plain}"
