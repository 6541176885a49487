//! The controls of a development server: who may use them, what they leave behind, and that production has none.

use serde_json::json;
use strongroom_testkit::{Client, Server};

use crate::seal::{Made, PASSPHRASE};
use crate::{program, scratch};

#[test]
fn only_the_root_of_an_account_uses_controls() {
    let (_folder, data) = scratch();
    let server = Server::dev(&program(), &data);
    let check = |client: &mut Client, (method, name), status, text: &str| {
        let reply = client.control(method, name, &json!({"advance": "1s"}));
        assert_eq!(reply.status, status, "{method} {name}: {}", reply.text());
        assert!(reply.text().contains(text), "{}", reply.text());
    };
    let mut root = server.client();
    check(&mut root, ("GET", "clock"), 200, "\"time\"");
    check(&mut root, ("POST", "clock"), 200, "\"time\"");
    check(
        &mut root,
        ("DELETE", "clock"),
        400,
        "There is no control DELETE /_strongroom/clock.",
    );
    check(
        &mut root,
        ("GET", "secrets"),
        400,
        "There is no control GET /_strongroom/secrets.",
    );
    check(
        &mut server.client_as("111122223333", "test"),
        ("POST", "clock"),
        200,
        "\"time\"",
    );

    let mut forged = server.client_as("test", "wrong");
    check(&mut forged, ("POST", "clock"), 400, "signature");
    let made = root.query_of("iam", "Action=CreateUser&Version=2010-05-08&UserName=eve");
    assert_eq!(made.status, 200, "{}", made.text());
    let made = root.query_of(
        "iam",
        "Action=CreateAccessKey&Version=2010-05-08&UserName=eve",
    );
    let text = made.text();
    let of = |name: &str| {
        let (_, rest) = text.split_once(&format!("<{name}>")).unwrap();
        rest.split('<').next().unwrap()
    };
    let mut user = server.client_as(of("AccessKeyId"), of("SecretAccessKey"));
    check(
        &mut user,
        ("POST", "clock"),
        400,
        "user/eve is not authorized to use the controls",
    );

    // What changes something, and only that, is in the audit log.
    let events = program().run([
        "audit",
        "list",
        "--json",
        "--data",
        &data.display().to_string(),
    ]);
    let events = events.succeeded();
    let moves = events.lines().filter(|line| line.contains("\"MoveClock\""));
    assert_eq!(moves.count(), 2, "{events}");
}

#[test]
fn health_needs_no_signature() {
    let (_folder, data) = scratch();
    let server = Server::dev(&program(), &data);
    let health = b"GET /_strongroom/health HTTP/1.1\r\nhost: localhost\r\n\r\n";
    let reply = server.client().send(health).unwrap();
    assert_eq!(reply.status, 200);
    assert_eq!(reply.json()["ready"], true);
    let clock = b"GET /_strongroom/clock HTTP/1.1\r\nhost: localhost\r\n\r\n";
    let reply = server.client().send(clock).unwrap();
    assert_eq!(reply.error(), "MissingAuthenticationTokenException");
}

#[test]
fn production_has_no_controls() {
    let made = Made::new(&[]);
    let server = made.serve();
    made.unseal(PASSPHRASE).succeeded();
    let mut root = made.client(&server);
    let unknown = (400, json!({"__type": "UnknownOperationException"}));
    for (method, name) in [("POST", "clock"), ("GET", "clock"), ("GET", "health")] {
        let reply = root.control(method, name, &json!({"advance": "1s"}));
        assert_eq!((reply.status, reply.json()), unknown, "{method} {name}");
    }
}
