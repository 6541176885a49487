"""The KMIP guide and the gateway's unit."""

from installed import AS_ADMINISTRATOR, CONFIG, DATA, TYPED, as_service, configure, reports, set_up
from kmip.core import enums
from kmip_gateway import GUIDE
from kmip_wire import Fields, attributes, decode, reasons, request, step
from machines import Machine
from pages import block

UNIT = "strongroom-kmip"
SOCKET, KEY = "/var/lib/strongroom/kmip/kmip.sock", "/etc/strongroom/kmip/kmip.key"
CONNECT = "openssl s_client -connect 127.0.0.1:5696"
AES_256 = attributes({"Cryptographic Algorithm": enums.CryptographicAlgorithm.AES, "Cryptographic Length": 256})
CREATE = step("create", object_type=enums.ObjectType.SYMMETRIC_KEY, template_attribute={"attribute": AES_256})


def send(machine: Machine, folder: str, *steps: dict[str, object]) -> list[Fields]:
    # The invalid header after the request makes the gateway close the connection.
    machine.path("request").write_bytes(request(4, *steps) + bytes(8))
    files = f"-cert {folder}/client.pem -key {folder}/client.key -CAfile {folder}/ca.pem"
    machine.run(f"{CONNECT} {files} -quiet -verify_return_error -verify_hostname kms.example.com < request > response")
    response = decode(machine.path("response").read_bytes(), 4)
    return list(response["response_message"][0]["batch_item"])


def visible(machine: Machine, prefix: str, paths: list[str]) -> list[str]:
    return [path for path in paths if machine.attempt(f"{prefix} test -r {path}").returncode == 0]


def test_the_guide(machine: Machine) -> None:
    set_up(machine, "--auto-unseal")
    configure(machine, block(GUIDE, "[[service]]", "toml"))
    machine.run("strongroom config check\nsystemctl restart strongroom strongroom-s3")
    machine.run("umask 077\n" + block(GUIDE, "KMIP CA") + block(GUIDE, "systemctl enable"))
    machine.run(AS_ADMINISTRATOR + block(GUIDE, "kmip enroll orders-db"))
    created = send(machine, "orders-db", CREATE, step("get"))
    assert reasons(created) == [0, 0]

    paths = [SOCKET, KEY, f"{DATA}/admin.sock", "/var/lib/strongroom/gateway/s3.sock", "/etc/strongroom/server.key"]
    assert visible(machine, "runuser -u strongroom --", paths) == paths
    assert visible(machine, as_service(machine, UNIT), [*paths, "/proc/self"]) == [SOCKET, KEY]
    assert visible(machine, as_service(machine, "strongroom-s3"), [SOCKET, KEY]) == []

    machine.run(block(GUIDE, "systemctl enable") + f"systemctl reload {UNIT}")
    machine.wait(f"({CONNECT} < /dev/null || true) | openssl x509 | cmp - kmip.pem")
    *_, deletion = machine.run(AS_ADMINISTRATOR + block(GUIDE, "kmip renew")).splitlines()
    machine.run(f"{AS_ADMINISTRATOR}{deletion}")
    assert reasons(send(machine, "orders-db", step("locate"))) == [3]

    machine.run(f"strongroom seal --config {CONFIG}")
    assert "no peer certificate" in machine.run(f"{CONNECT} < /dev/null || true")
    machine.run(f"strongroom unseal --config {CONFIG}\nsystemctl restart strongroom", TYPED)
    assert send(machine, "orders-db-2", step("locate"), step("get"))[1] == created[1]
    assert machine.show(UNIT, "NRestarts") == "0"
    machine.reboot()
    assert send(machine, "orders-db-2", step("locate"), step("get"))[1] == created[1]

    machine.run(f"systemctl stop {UNIT}")
    assert machine.show(UNIT, "Result") == "success"
    machine.wait(reports("'KMIP gateway.*has stopped'"))
    machine.edit(UNIT, block(GUIDE, "REGION=", "ini"))
    machine.run(f"systemctl start {UNIT}")
    assert reasons(send(machine, "orders-db-2", step("locate"), step("get"))) == [0, 1]
