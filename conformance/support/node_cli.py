"""The stock AWS CLI as the client of a production server."""

import base64

import aws_cli
from nodes import Node


class Cli:
    """The AWS CLI, pointed at one server."""

    def __init__(self, node: Node) -> None:
        self.endpoint = f"--endpoint-url={node.endpoint}"
        self.root = aws_cli.Credentials.of(node.nodes.root)
        self.files = aws_cli.Folder(node.folder)

    def kms(self, *words: str, query: str = "@") -> str:
        return str(aws_cli.aws("kms", *words, f"--query={query}", self.endpoint, by=self.root))

    def encrypt_under_new_key(self) -> tuple[str, str]:
        """Returns the key, and the ciphertext of its own ARN."""
        key = self.kms("create-key", query="KeyMetadata.Arn")
        plaintext = self.files.put("plaintext", key.encode())
        return key, self.kms("encrypt", "--key-id", key, "--plaintext", plaintext, query="CiphertextBlob")

    def decrypt(self, ciphertext: str) -> str:
        plaintext = self.kms("decrypt", "--ciphertext-blob", self.files.put("blob", ciphertext), query="Plaintext")
        return base64.b64decode(plaintext).decode()

    def assert_disabled(self, ciphertext: str) -> None:
        blob = self.files.put("blob", ciphertext)
        aws_cli.fails("DisabledException", "kms", "decrypt", "--ciphertext-blob", blob, self.endpoint, by=self.root)
