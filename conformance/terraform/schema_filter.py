"""A gRPC relay between OpenTofu and the provider, which removes unused types from the provider's schema.

Every OpenTofu command requests the schema, and the whole of it costs about five CPU seconds. All other calls and their
responses pass through unchanged.
"""

import contextlib
import pathlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import grpc
from configurations import LONG, SHORT
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

SERVICE = "/tfplugin5.Provider/"
# The two maps of types in `GetProviderSchema.Response`. Protobuf preserves the fields that this omits.
SCHEMA_MESSAGES = """
    name: "schema.proto"
    message_type { name: "Entry" field { name: "key" number: 1 type: TYPE_STRING } }
    message_type {
        name: "Response"
        field { name: "resources" number: 2 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: "Entry" }
        field { name: "data_sources" number: 3 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: "Entry" }
    }
"""
# More than OpenTofu's parallelism.
CALLS_MAX = 128
OPTIONS = [("grpc.max_receive_message_length", -1), ("grpc.default_authority", "localhost")]


@contextlib.contextmanager
def running(socket: pathlib.Path, provider_socket: str) -> Iterator[None]:
    with grpc.insecure_channel(f"unix:{provider_socket}", OPTIONS) as channel:
        server = grpc.server(ThreadPoolExecutor(CALLS_MAX), [Relay(channel)], options=OPTIONS)
        server.add_insecure_port(f"unix:{socket}")
        server.start()
        try:
            yield
        finally:
            server.stop(None).wait()


class Relay(grpc.GenericRpcHandler):
    # All processes of the provider have the same schema.
    schema = b""

    def __init__(self, channel: grpc.Channel) -> None:
        self.channel = channel
        Relay.schema = Relay.schema or without_unused_types(channel.unary_unary(f"{SERVICE}GetSchema")(b""))

    def service(self, call: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler | None:
        if call.method == f"{SERVICE}GetSchema":
            return grpc.unary_unary_rpc_method_handler(lambda _request, _context: self.schema)
        if call.method.startswith(SERVICE):
            forward = self.channel.unary_unary(call.method)
            return grpc.unary_unary_rpc_method_handler(lambda request, _context: forward(request))
        # OpenTofu does not need the plugin's other services, such as its log stream.
        return None


def without_unused_types(schema: bytes) -> bytes:
    pool = descriptor_pool.DescriptorPool()
    pool.Add(text_format.Parse(SCHEMA_MESSAGES, descriptor_pb2.FileDescriptorProto()))
    response = message_factory.GetMessageClass(pool.FindMessageTypeByName("Response")).FromString(schema)
    used = {block.type for each in [SHORT, *LONG] for block in each.supported() + each.unsupported()}
    for entries in (response.resources, response.data_sources):
        for index in reversed(range(len(entries))):
            if entries[index].key not in used:
                del entries[index]
    return bytes(response.SerializeToString())
