"""Calls castellan's Vault key manager, and prints the result or the name of its exception. The system's Python runs it.

usage: castellan_client.py store BYTES | get ID | delete ID
"""

import importlib
import os
import sys


def main(action: str, argument: str) -> object:
    managers = importlib.import_module("castellan.key_manager.vault_key_manager")
    objects = importlib.import_module("castellan.common.objects.opaque_data")
    exceptions = importlib.import_module("castellan.common.exception")
    settings = importlib.import_module("oslo_config.cfg").ConfigOpts()
    settings(["--config-file", os.environ["CASTELLAN_CONFIG"]])
    manager = managers.VaultKeyManager(settings)
    try:
        if action == "store":
            return manager.store(None, objects.OpaqueData(bytes(int(argument))))
        if action == "get":
            return len(manager.get(None, argument).get_encoded())
        manager.delete(None, argument)
    except exceptions.CastellanException as error:
        return type(error).__name__
    return "deleted"


if __name__ == "__main__":
    print(main(*sys.argv[1:]))
