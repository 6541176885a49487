"""The configurations of the suite, and the provider's types that they use.

A configuration is a folder. Its `main.tf` has no provider block, and declares:

- the variable `revision`, which is 1 at first and then 2. The second revision must change a resource of every type.
- the output `imports`, a map from resource addresses to import IDs, with a resource of every type.
- optionally, these outputs for exceptions:
  - `unchangeable`: types that have no argument to change
  - `not_importable`: types that the provider cannot import
  - `import_differences`: for an address or a type, the arguments that the provider cannot read back from AWS

Its optional `unsupported.tf` may refer to `main.tf`, and each of its blocks must fail. The server's message must name
the operation that failed, or contain the text of a comment `# Fails with: TEXT` on the line above the block.
Prefer postconditions to preconditions of outputs, on which OpenTofu can crash when it targets these blocks.

Other files are copied along. `server.py` names the rotation function, topic and XKS proxy that the server knows.
"""

import dataclasses
import pathlib
import re

HERE = pathlib.Path(__file__).parent
BLOCK = re.compile(r'^(?:# Fails with: (.*)\n)?(resource|data|ephemeral) "(aws_\w+)" "([\w-]+)"', re.MULTILINE)

# The services that Strongroom provides: the prefix of their types, and a pattern for all of them.
SERVICES = {
    "KMS": ("aws_kms_", r"aws_kms_"),
    "Secrets Manager": ("aws_secretsmanager_", r"aws_secretsmanager_"),
    "Parameter Store": ("aws_ssm_", r"aws_ssm_parameter"),
    "IAM": ("aws_iam_", r"aws_iam_"),
    "STS": ("aws_", r"aws_sts_|aws_caller_identity"),
    "S3": ("aws_s3_", r"aws_s3_|aws_canonical_user_id"),
    "CloudTrail": ("aws_", r"aws_cloudtrail"),
    # The provider also uses this prefix for EventBridge and CloudWatch Logs.
    "CloudWatch": ("aws_cloudwatch_", r"aws_cloudwatch_(?!event_|log_|query_definition)"),
    "Private CA": ("aws_acmpca_", r"aws_acmpca_"),
    "ACM": ("aws_acm_", r"aws_acm_"),
    "CloudHSM": ("aws_cloudhsm_v2_", r"aws_cloudhsm_"),
    "Tagging": ("aws_resourcegroupstaggingapi_", r"aws_resourcegroupstaggingapi_"),
}


@dataclasses.dataclass(frozen=True)
class Block:
    failure: str
    # `resource`, `data` or `ephemeral`.
    mode: str
    type: str
    name: str

    @property
    def header(self) -> str:
        return f'{self.mode} "{self.type}" "{self.name}"'

    @property
    def address(self) -> str:
        return f"{self.mode}.{self.type}.{self.name}".removeprefix("resource.")


@dataclasses.dataclass(frozen=True)
class Configuration:
    folder: pathlib.Path

    def files(self) -> list[pathlib.Path]:
        """All files but `unsupported.tf`."""
        return [file for file in self.folder.iterdir() if file != self.unsupported_file]

    @property
    def unsupported_file(self) -> pathlib.Path:
        return self.folder / "unsupported.tf"

    def supported(self) -> list[Block]:
        return blocks(self.folder / "main.tf")

    def unsupported(self) -> list[Block]:
        return blocks(self.unsupported_file) if self.unsupported_file.exists() else []


SHORT = Configuration(HERE / "short")
LONG = [Configuration(folder) for folder in sorted((HERE / "long/configurations").iterdir())]


def blocks(file: pathlib.Path) -> list[Block]:
    return [Block(*groups) for groups in BLOCK.findall(file.read_text())]


def service_of(type_name: str) -> str | None:
    return next((name for name, (_, pattern) in SERVICES.items() if re.match(pattern, type_name)), None)


def support() -> dict[tuple[str, str], bool]:
    """Whether each mode and type works. A type also counts as supported if only some of its arguments fail."""
    failing = {(block.mode, block.type): False for each in LONG for block in each.unsupported()}
    working = {(block.mode, block.type): True for each in LONG for block in each.supported()}
    return {(mode, name): works for (mode, name), works in (failing | working).items() if service_of(name)}
