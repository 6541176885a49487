"""Serves Barbican's API without authentication on a loopback port. The system's Python runs it."""

import importlib
import sys
from wsgiref.simple_server import make_server

if __name__ == "__main__":
    port = int(sys.argv.pop())
    application = importlib.import_module("barbican.api.app").create_main_app({})
    context = importlib.import_module("barbican.api.middleware.context")
    make_server("127.0.0.1", port, context.UnauthenticatedContextMiddleware(application)).serve_forever()
