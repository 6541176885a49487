//! Servers that open without people: with a credential of systemd, a file, or another KMS. And what keeps them sealed.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use serde_json::json;
use strongroom_testkit::{Process, Server, eventually};

use crate::renewals::{customer, with_tls};
use crate::seal::{Made, PASSPHRASE};
use crate::{program, scratch};

const OPEN_MAX: Duration = Duration::from_secs(90);
/// Credentials of the development account, as shells export them.
const CREDENTIALS: &str = "export AWS_ACCESS_KEY_ID=test\nexport AWS_SECRET_ACCESS_KEY=test\n";

fn wait_for(made: &Made, state: &str) {
    eventually(&format!("a server that is {state}"), OPEN_MAX, || {
        (made.status()["state"] == state).then_some(())
    });
}

/// Why the server is still sealed, as soon as it says so.
fn reason(made: &Made) -> String {
    eventually("a reason", OPEN_MAX, || {
        let reason = &made.status()["sealed_because"];
        reason.as_str().map(str::to_owned)
    })
}

/// Kills the key process, and waits for the next.
fn next_key_process(server: &Server) -> Process {
    let killed = server.key_process();
    killed.kill();
    eventually("the next key process", OPEN_MAX, || {
        let children = server.process().children();
        children.into_iter().find(|child| *child != killed)
    })
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

/// The configuration of a secret in a file, which is there.
fn in_file(made: &Made, secret: &str) -> &'static str {
    fs::write(made.path("unseal"), secret).unwrap();
    set_mode(&made.path("unseal"), 0o400);
    "[seal]\nfile = \"unseal\"\n"
}

#[test]
fn a_credential_of_systemd_opens_the_server_whenever_it_starts() {
    let made = Made::with(&[], "[seal]\ncredential = \"unseal\"\n");
    let config = made.path("c.toml");
    let folder = made.path("credentials");
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("unseal"), format!("{PASSPHRASE}\n")).unwrap();
    let plain = Server::serve(&program(), &config);
    let told = reason(&made);
    assert!(told.contains("add LoadCredentialEncrypted="), "{told}");
    drop(plain);

    let program = program()
        .with_variable("CREDENTIALS_DIRECTORY", folder.to_str().unwrap())
        .with_variable("STRONGROOM_LOG", "trace");
    let mut server = Server::serve(&program, &config);
    assert!(
        server
            .ready_line()
            .ends_with("it unseals with the secret from a systemd credential"),
        "{}",
        server.ready_line()
    );
    wait_for(&made, "open");
    let key = made.client(&server).create_key();
    next_key_process(&server);
    eventually("the key after the next key process", OPEN_MAX, || {
        let (status, _) = made
            .client(&server)
            .call("DescribeKey", &json!({"KeyId": key}));
        (status == 200).then_some(())
    });
    // Only root may look at some of them.
    for file in ["environ", "cmdline"] {
        let path = format!("/proc/{}/{file}", server.process().id());
        let text = fs::read(path).unwrap_or_default();
        assert!(
            !String::from_utf8_lossy(&text).contains(PASSPHRASE),
            "{file}"
        );
    }
    assert!(!server.stderr().contains(PASSPHRASE));
    server.terminate();
    server.restart();
    wait_for(&made, "open");
    made.client(&server)
        .ok("DescribeKey", &json!({"KeyId": key}));
}

#[test]
fn a_file_that_others_can_read_opens_nothing() {
    let made = Made::new(&[]);
    let config = in_file(&made, PASSPHRASE);
    let file = made.path("unseal");
    set_mode(&file, 0o440);
    let server = made.serve_with(config);
    let wanted = format!(
        "{}: its mode must be 0400, so that only its owner can read it",
        file.display()
    );
    assert_eq!(reason(&made), format!("{wanted}; trying again"));
    assert!(server.stderr().contains(&wanted), "{}", server.stderr());
    assert_eq!(made.client(&server).call("ListKeys", &json!({})).0, 503);
    set_mode(&file, 0o400);
    wait_for(&made, "open");
    assert!(made.status()["sealed_because"].is_null());
}

#[test]
fn shares_in_a_file_open_the_server_and_too_few_wait_for_people() {
    let made = Made::new(&["--shares", "3", "--threshold", "2"]);
    let shares = made.shares();
    let config = in_file(&made, &format!("{}\n", shares[0]));
    let mut server = made.serve_with(config);
    assert_eq!(
        reason(&made),
        "1 of 2 shares were submitted; operators must submit the rest"
    );
    assert_eq!(made.status()["shares_given"], 1);
    let opened = made.unseal(shares[2]).succeeded();
    assert!(opened.starts_with("The server is open.\n"), "{opened}");
    server.terminate();
    fs::remove_file(made.path("unseal")).unwrap();
    // As Windows saves it.
    let saved = format!("\u{feff}{}\r\n{}\r\n", shares[1], shares[2]);
    in_file(&made, &saved);
    server.restart();
    wait_for(&made, "open");
}

#[test]
fn what_an_operator_sealed_opens_only_by_hand() {
    let made = Made::new(&[]);
    let mut server = made.serve_with(in_file(&made, PASSPHRASE));
    wait_for(&made, "open");
    let seal = || {
        let told = made.run("seal", &[]).succeeded();
        let config = made.path("c.toml");
        let next = format!("strongroom unseal --config {}", config.display());
        assert_eq!(
            told,
            format!("The server is sealed. Unseal it with `{next}`.\n")
        );
        wait_for(&made, "sealed");
    };
    let held = "an operator sealed it; auto-unseal is blocked until you run `strongroom unseal` \
                with a passphrase or shares";
    seal();
    next_key_process(&server);
    wait_for(&made, "sealed");
    assert_eq!(made.status()["sealed_because"], held);
    assert_eq!(made.client(&server).call("ListKeys", &json!({})).0, 503);
    made.unseal(PASSPHRASE).succeeded();
    made.client(&server).ok("ListKeys", &json!({}));

    seal();
    server.terminate();
    server.restart();
    assert_eq!(made.status()["sealed_because"], held);
    made.unseal(PASSPHRASE).succeeded();
    server.terminate();
    server.restart();
    wait_for(&made, "open");
    let log = made.run("audit list", &[]).succeeded();
    assert_eq!(log.matches("SealDomain").count(), 2, "{log}");
}

#[test]
fn a_development_server_is_never_sealed() {
    let (_folder, data) = scratch();
    let server = Server::dev(&program(), &data);
    let refused = program()
        .run(["seal", "--data", data.to_str().unwrap()])
        .failed();
    assert_eq!(
        refused,
        "strongroom: a development server is never sealed\n"
    );
    server.client().create_key();
}

/// A loopback address that no other test uses, so that a server finds its port free again.
fn own_address() -> String {
    let [_, a, b, c] = std::process::id().to_be_bytes();
    format!("127.{}.{b}.{c}:0", a | 0x80)
}

#[test]
fn another_kms_opens_the_server_as_soon_as_it_answers() {
    let (_folder, data) = scratch();
    let mut kms = Server::dev_on(&program(), &data, &own_address(), &[]);
    let address = kms.address().to_string();
    let key = kms.client().create_key();
    let more = format!(
        "[seal.kms]\nendpoint = \"http://{address}\"\nregion = \"us-east-1\"\nkey = \"{key}\"\ncredentials_file = \"credentials\"\n"
    );
    let made = Made::with(&[], &more);
    fs::write(made.path("credentials"), CREDENTIALS).unwrap();
    let secret = |text: &str| {
        fs::write(made.path("typed"), text).unwrap();
        let file = made.path("typed").display().to_string();
        made.run("encrypt-secret", &["--secret-file", &file])
    };
    assert_eq!(
        secret("wrong horse battery").failed(),
        "strongroom: this secret does not unseal the server\n"
    );
    assert!(!made.path("data/unseal.encrypted").exists());
    let told = secret(PASSPHRASE).succeeded();
    assert!(told.contains(&format!("encrypted under {key}\n")), "{told}");
    kms.terminate();

    let server = made.serve();
    let told = reason(&made);
    assert!(told.starts_with("Decrypt failed at the KMS 127."), "{told}");
    assert!(told.contains("Connection refused"), "{told}");
    assert!(server.stderr().contains("Connection refused"));
    assert_eq!(made.client(&server).call("ListKeys", &json!({})).0, 503);
    let text = made.run("status", &[]).succeeded();
    assert!(
        text.contains("\nbecause      Decrypt failed at the KMS"),
        "{text}"
    );
    let kms = Server::dev_on(&program(), &data, &address, &[]);
    wait_for(&made, "open");
    made.client(&server).create_key();

    // What is encrypted for one domain opens no other.
    let other = Made::with(&[], &more);
    fs::write(other.path("credentials"), CREDENTIALS).unwrap();
    let name = "data/unseal.encrypted";
    fs::copy(made.path(name), other.path(name)).unwrap();
    let _server = other.serve();
    let told = reason(&other);
    assert!(told.contains("InvalidCiphertextException"), "{told}");
    drop(kms);
}

#[test]
fn a_second_strongroom_over_tls_opens_the_server() {
    let kms = with_tls();
    let serving = kms.serve();
    kms.unseal(PASSPHRASE).succeeded();
    let customer = customer(&kms, &serving);
    customer
        .run(["key", "create", "--alias", "unseal"])
        .succeeded();
    let (port, ca) = (serving.address().port(), kms.path("server.pem"));
    let made = Made::with(
        &["--shares", "3", "--threshold", "2"],
        &format!(
            "[seal.kms]\nendpoint = \"https://localhost:{port}\"\nregion = \"us-east-1\"\nkey = \"alias/unseal\"\ncredentials_file = \"credentials\"\nca = {ca:?}\n"
        ),
    );
    let (id, secret) = kms.root_of("111122223333");
    let credentials =
        format!("[default]\naws_access_key_id = {id}\naws_secret_access_key = {secret}\n");
    fs::write(made.path("credentials"), credentials).unwrap();
    let [one, other, _] = made.shares()[..] else {
        panic!("not three shares");
    };
    let encrypt = |shares: &str| {
        fs::write(made.path("typed"), shares).unwrap();
        let file = made.path("typed").display().to_string();
        made.run("encrypt-secret", &["--secret-file", &file])
    };
    assert_eq!(
        encrypt(one).failed(),
        "strongroom: the file has too few shares to unseal the server\n"
    );
    encrypt(&format!("{one}\n{other}\n")).succeeded();
    let _server = made.serve();
    wait_for(&made, "open");
}
