"""How the units start, reload and confine the server and the gateway."""

import pathlib
from collections.abc import Iterator

import pytest
from installed import CONFIG, READ_BACK, check_isolation, configure, reports, set_up
from machines import Machine, Network

SERVED = "openssl s_client -connect 127.0.0.1:4599 < /dev/null | openssl x509"


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory, package: pathlib.Path) -> Iterator[Machine]:
    with Network(tmp_path_factory.mktemp("network"), package) as network:
        machine = network.add("units", 1)
        set_up(machine, "--auto-unseal")
        machine.run("cp -a /etc/strongroom settings")
        yield machine


@pytest.fixture
def server(shared: Machine) -> Machine:
    """A running server with the settings that setup wrote."""
    shared.run("cp -aT settings /etc/strongroom\nsystemctl revert strongroom\nsystemctl restart strongroom")
    return shared


@pytest.mark.long
def test_a_broken_configuration_is_logged_by_a_reload_and_fails_a_restart(server: Machine) -> None:
    process = server.show("strongroom", "MainPID")
    server.run("strongroom config check")
    configure(server, "[misspelled]\n")
    assert "unknown field" in server.attempt("strongroom config check").stderr
    server.run("systemctl reload strongroom")
    assert "unknown field" in server.log("*") and server.show("strongroom", "MainPID") == process
    server.run(READ_BACK)
    assert server.attempt("systemctl restart strongroom").returncode == 1
    server.run(f"cp settings/strongroom.toml {CONFIG}")
    server.wait(READ_BACK)


@pytest.mark.long
@pytest.mark.parametrize("unit", ["strongroom", "strongroom-s3"])
def test_a_reload_right_after_a_restart_is_harmless(server: Machine, unit: str) -> None:
    for _ in range(3):
        server.run(f"systemctl restart {unit} && systemctl reload {unit}\n{READ_BACK}")
        assert (server.show(unit, "SubState"), server.show(unit, "NRestarts")) == ("running", "0")


def test_no_service_gives_up(shared: Machine) -> None:
    for name in ("", "-etcd", "-kmip", "-kubernetes", "-rotation", "-s3", "-token"):
        assert shared.show(f"strongroom{name}", "StartLimitIntervalUSec") == "0"
        assert shared.show(f"strongroom{name}", "Restart") != "no"


def test_serving_as_root_is_refused_before_it_writes(server: Machine) -> None:
    refused = server.attempt("systemctl stop strongroom\ntimeout 60 strongroom serve")
    assert refused.returncode == 1 and "systemctl" in refused.stderr, refused.stderr
    assert not server.run("find /var/lib/strongroom ! -user strongroom")
    server.run(f"systemctl start strongroom\n{READ_BACK}")


def test_the_gateway_cannot_read_the_files_of_the_server(server: Machine) -> None:
    server.run("systemctl restart strongroom-s3")
    # These appear, or are replaced, while the gateway runs.
    later = ["/var/backups/strongroom/1", "/etc/strongroom/kms-credentials", "/run/strongroom-token/1"]
    for path in later:
        server.run(f"install -D -o strongroom -m 400 /dev/null {path}")
    server.edit("strongroom", "[Service]\nLoadCredential=unseal:/etc/strongroom/unseal\n")
    server.run("cd /etc/strongroom\ncp -p server.key new\nmv new server.key\nsystemctl restart strongroom")
    check_isolation(server, *later, "/run/credentials/strongroom.service/unseal", "/run/strongroom/hsm")


@pytest.mark.long
def test_setup_and_status_name_the_cause_of_missing_secret_memory(server: Machine) -> None:
    # The machine has no kernel of its own, so a filter is the only cause that a test can arrange.
    server.edit("strongroom", "[Service]\nSystemCallFilter=~memfd_secret\n")
    printed = server.run(f"systemctl restart strongroom\n{READ_BACK}\nstrongroom status")
    assert "denies memfd_secret" in printed and "LimitMEMLOCK" not in printed, printed
    setup = "strongroom setup --folder /srv/kms --name localhost --listen 127.0.0.1:5000 --shares 2 --threshold 2"
    assert "denies memfd_secret" in server.run(
        f"systemd-run --pipe -p SystemCallFilter=~memfd_secret:EPERM {setup} 2>&1"
    )


@pytest.mark.long
def test_the_timer_renews_the_certificate(server: Machine) -> None:
    assert server.show("strongroom-tls.timer", "ActiveState") == "active"
    server.run("systemctl start strongroom-tls\ncmp {settings,/etc/strongroom}/server.pem")
    server.run("systemctl stop strongroom-tls.timer")
    reissue(server, days=5)
    server.wait(reports("tls_certificate_expiring"))
    server.write("/run/systemd/system/strongroom-tls.timer.d/now.conf", "[Timer]\nOnActiveSec=0\nAccuracySec=1us\n")
    server.run("systemctl daemon-reload\nsystemctl start strongroom-tls.timer")
    server.wait(f"{SERVED} -checkend {365 * 86400}")
    server.run(f"{READ_BACK}\nrm -r /run/systemd/system/strongroom-tls.timer.d")


@pytest.mark.long
def test_a_host_name_can_be_added(server: Machine) -> None:
    server.run("strongroom tls renew --add-name eu.kms.example.com\nsystemctl reload strongroom")
    server.wait("curl --cacert settings/ca.pem --connect-to ::127.0.0.1: https://eu.kms.example.com:4599")


@pytest.mark.long
def test_a_reload_reports_a_certificate_that_clients_reject(server: Machine) -> None:
    server.run("systemctl stop strongroom-tls.timer")
    reissue(server, days=-1)
    server.run("systemctl reload strongroom")
    server.wait(reports("file_not_renewed"))
    server.run(READ_BACK)


def reissue(server: Machine, days: int) -> None:
    server.run(f"""cd settings
        openssl x509 -x509toreq -in server.pem -key server.key -copy_extensions copy |
            openssl x509 -req -CA ca.pem -CAkey ca.key -days {days} -copy_extensions copy | cat - ca.pem > ../chain
        mv ../chain /etc/strongroom/server.pem""")
