"""Decides which error messages may leave a rotation function."""

import botocore.exceptions


class RotationError(Exception):
    """A failure whose message contains no password."""


# Other exceptions may quote the data that caused them, such as a secret or an SQL statement.
PRINTABLE = (
    RotationError,
    ImportError,
    botocore.exceptions.ClientError,
    botocore.exceptions.ConnectionError,
    botocore.exceptions.NoCredentialsError,
    botocore.exceptions.NoRegionError,
)


def message_of(error: BaseException) -> str:
    return str(error) if isinstance(error, PRINTABLE) else "the message is withheld because it may contain a secret"
