"""What a handler finds on Lambda: the context object, the environment variables, and clients that reach the service."""

import dataclasses
import functools
import inspect
import os
import pathlib
import re
import sys
import time
import urllib.parse
import uuid
from typing import Any

import botocore.session

ARN = re.compile(r"arn:([a-z-]+):(?:lambda|secretsmanager):([a-z0-9-]+):([0-9]{12}):")
AWS_DOMAINS = (".amazonaws.com", ".amazonaws.com.cn", ".api.aws")
PATH_VARIABLES = ("AWS_CA_BUNDLE", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "SSL_CERT_FILE")


@dataclasses.dataclass
class Identity:
    cognito_identity_id: None = None
    cognito_identity_pool_id: None = None


@dataclasses.dataclass
class Context:
    """Lambda's context object. The memory limit is not enforced, and the log group does not exist."""

    function_name: str
    invoked_function_arn: str
    deadline: float
    aws_request_id: str = dataclasses.field(default_factory=lambda: str(uuid.uuid4()))
    function_version: str = "$LATEST"
    memory_limit_in_mb: str = "128"
    identity: Identity = dataclasses.field(default_factory=Identity)
    client_context: None = None

    def __post_init__(self) -> None:
        self.log_group_name = f"/aws/lambda/{self.function_name}"
        self.log_stream_name = f"{time.strftime('%Y/%m/%d', time.gmtime())}/[$LATEST]{uuid.uuid4().hex}"

    def get_remaining_time_in_millis(self) -> int:
        return max(0, int((self.deadline - time.monotonic()) * 1000))


def function_arn(function: str, event: object) -> str:
    """Completes a function's name. The server invokes it only for secrets of its own account and Region."""
    secret = event.get("SecretId") if isinstance(event, dict) else None
    match = ARN.match(function) or ARN.match(str(secret))
    default = ("aws", os.environ.get("AWS_DEFAULT_REGION", "us-east-1"), "0" * 12)
    partition, region, account = match.groups() if match else default
    return f"arn:{partition}:lambda:{region}:{account}:function:{function.rpartition(':')[2]}"


def imitate_lambda(context: Context, script: pathlib.Path, handler: str) -> None:
    """Prepares the process of one invocation, before the script is imported."""
    region = context.invoked_function_arn.split(":")[3]
    # Lambda Developer Guide, "Defined runtime environment variables".
    os.environ |= {
        "_HANDLER": f"{script.stem}.{handler}",
        "AWS_DEFAULT_REGION": region,
        "AWS_REGION": region,
        "AWS_EXECUTION_ENV": f"AWS_Lambda_python{sys.version_info.major}.{sys.version_info.minor}",
        "AWS_LAMBDA_FUNCTION_NAME": context.function_name,
        "AWS_LAMBDA_FUNCTION_MEMORY_SIZE": context.memory_limit_in_mb,
        "AWS_LAMBDA_FUNCTION_VERSION": context.function_version,
        "AWS_LAMBDA_INITIALIZATION_TYPE": "on-demand",
        "AWS_LAMBDA_LOG_GROUP_NAME": context.log_group_name,
        "AWS_LAMBDA_LOG_STREAM_NAME": context.log_stream_name,
        "LAMBDA_RUNTIME_DIR": str(pathlib.Path(__file__).parent),
        "LAMBDA_TASK_ROOT": str(script.parent),
    }
    os.environ.setdefault("LANG", "C.UTF-8")
    os.environ.setdefault("TZ", ":UTC")
    time.tzset()
    os.environ |= {name: os.path.abspath(os.environ[name]) for name in PATH_VARIABLES if is_relative_path(name)}
    os.chdir(script.parent)
    redirect_clients(os.environ["SECRETS_MANAGER_ENDPOINT"])


def is_relative_path(variable: str) -> bool:
    return os.path.exists(os.environ.get(variable, "")) and not os.path.isabs(os.environ[variable])


def redirect_clients(endpoint: str) -> None:
    """Makes `endpoint` the default for Secrets Manager, and for every client with the runner's credentials.

    AWS_ENDPOINT_URL cannot do this: botocore ignores it before 1.31, and it would also redirect the clients of a
    handler that has credentials for AWS itself.
    """
    # For programs that the handler starts.
    os.environ.setdefault("AWS_ENDPOINT_URL_SECRETS_MANAGER", endpoint)
    create_client = botocore.session.Session.create_client
    export_role_session(endpoint)
    own_key = access_key_of(botocore.session.Session())

    @functools.wraps(create_client)
    def create_redirected_client(session: botocore.session.Session, *args: object, **kwargs: object) -> Any:  # noqa: ANN401
        call = inspect.signature(create_client).bind(session, *args, **kwargs)
        client = create_client(*call.args, **call.kwargs)
        host = urllib.parse.urlsplit(client.meta.endpoint_url).hostname or ""
        if call.arguments.get("endpoint_url") or not host.endswith(AWS_DOMAINS):
            return client
        key = call.arguments.get("aws_access_key_id") or access_key_of(session)
        if call.arguments["service_name"] != "secretsmanager" and key != own_key:
            return client
        call.arguments["endpoint_url"] = endpoint
        return create_client(*call.args, **call.kwargs)

    botocore.session.Session.create_client = create_redirected_client


def export_role_session(endpoint: str) -> None:
    """Assumes the runner's role, if it has one, at `endpoint`. As on Lambda, all clients then share one access key."""
    session = botocore.session.Session()
    session.create_client = functools.partial(session.create_client, endpoint_url=endpoint)
    credentials = session.get_credentials()
    if credentials and credentials.method.startswith("assume-role"):
        frozen = credentials.get_frozen_credentials()
        os.environ |= {
            "AWS_ACCESS_KEY_ID": frozen.access_key,
            "AWS_SECRET_ACCESS_KEY": frozen.secret_key,
            "AWS_SESSION_TOKEN": frozen.token,
        }


def access_key_of(session: botocore.session.Session) -> str | None:
    credentials = session.get_credentials()
    return str(credentials.access_key) if credentials else None
