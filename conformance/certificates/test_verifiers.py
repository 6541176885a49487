"""OpenSSL, GnuTLS, NSS and nginx accept a chain, and reject it once it is revoked."""

import ssl
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

from authorities import Authority, csr, new_key, pem
from cluster import until
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from linting import lint_certificate, lint_crl
from pages import free_ports, is_free, process_group

NGINX = """
daemon off; master_process off; pid nginx.pid; error_log error.log info; events {}
http {
    access_log off;
    client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
    server {
        listen 127.0.0.1:PORT ssl;
        ssl_certificate server.pem; ssl_certificate_key server.pem;
        ssl_verify_client on; ssl_verify_depth 2; ssl_client_certificate path.pem; ssl_crl crls.pem;
        return 200;
    }
}
"""


def test_verifiers_agree(root: Authority, crls: str, tmp_path: Path) -> None:
    def succeeds(command: str) -> bool:
        done = subprocess.run(command.split(), cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0 or "revoked" in (done.stdout + done.stderr).lower(), done
        return done.returncode == 0

    def verdicts() -> list[bool]:
        lists = {"root": root.crl(crls), "issuer": issuer.crl(crls)}
        (tmp_path / "crls.pem").write_bytes(b"".join(map(pem, lists.values())))
        (tmp_path / "crl.der").write_bytes(lists["issuer"].public_bytes(Encoding.DER))
        assert succeeds("crlutil -I -d . -i crl.der")
        return [
            succeeds("openssl verify -x509_strict -crl_check_all -CRLfile crls.pem -CAfile path.pem leaf.pem"),
            succeeds("certtool --verify --load-ca-certificate path.pem --load-crl crls.pem --infile leaf.pem"),
            succeeds("vfychain -d . -u 1 -a leaf.pem"),
        ]

    issuer = root.subordinate()
    leaf = issuer.issue()
    lint_certificate(issuer.certificate(), root.certificate())
    lint_certificate(leaf, issuer.certificate())
    files = {"root": root.path(), "issuer": pem(issuer.certificate()), "path": issuer.path(), "leaf": pem(leaf)}
    for name, content in files.items():
        (tmp_path / f"{name}.pem").write_bytes(content)
    assert succeeds("certutil -N -d . --empty-password")
    assert succeeds("certutil -A -d . -n root -t C,, -a -i root.pem")
    assert succeeds("certutil -A -d . -n issuer -t ,, -a -i issuer.pem")
    assert verdicts() == [True] * 3
    issuer.revoke(leaf)
    lint_crl(issuer.crl(crls), issuer.certificate())
    assert verdicts() == [False] * 3


def test_nginx_refuses_a_revoked_client(root: Authority, crls: str, tmp_path: Path) -> None:
    def status(name: str) -> int:
        context = ssl.create_default_context(cadata=root.path().decode())
        context.load_cert_chain(tmp_path / f"{name}.pem")
        handlers = (urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        try:
            return int(urllib.request.build_opener(*handlers).open(f"https://localhost:{port}").status)
        except urllib.error.HTTPError as error:
            return error.code

    issuer, [port] = root.subordinate(), free_ports(1)
    for name, purpose in [("server", "Server"), ("good", "Client"), ("revoked", "Client")]:
        key = new_key()
        certificate = issuer.issue(csr(key=key, names=("localhost",)), f"EndEntity{purpose}AuthCertificate")
        private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        (tmp_path / f"{name}.pem").write_bytes(pem(certificate) + pem(issuer.certificate()) + private)
    issuer.revoke(certificate)
    (tmp_path / "path.pem").write_bytes(issuer.path())
    (tmp_path / "crls.pem").write_bytes(pem(root.crl(crls)) + pem(issuer.crl(crls)))
    (tmp_path / "nginx.conf").write_text(NGINX.replace("PORT", str(port)))
    command = ["/usr/sbin/nginx", "-p", str(tmp_path), "-c", "nginx.conf", "-e", "error.log"]
    with process_group() as group, subprocess.Popen(command, process_group=group) as nginx:
        try:
            until(lambda: is_free(port), lambda free: not free)
            assert [status("good"), status("revoked")] == [200, 400]
        finally:
            nginx.terminate()
    assert "certificate revoked" in (tmp_path / "error.log").read_text()
