//! A development server that misbehaves as it is told, and travels in time.

use std::fs;

use serde_json::{Value, json};
use strongroom_testkit::{Client, Server, elapsed_millis, now};

use crate::seal::{Made, PASSPHRASE};
use crate::{program, scratch};

/// Has this go wrong from now on.
fn break_it(client: &mut Client, faults: &Value) {
    let reply = client.control("PUT", "faults", faults);
    assert_eq!(reply.status, 200, "{}", reply.text());
}

fn keys(client: &mut Client) -> usize {
    let listed = client.ok("ListKeys", &json!({}));
    listed["Keys"].as_array().unwrap().len()
}

#[test]
fn a_cut_connection_leaves_the_work_undone_or_done() {
    let (_folder, data) = scratch();
    let server = Server::dev(&program(), &data);
    let mut root = server.client();
    for (cut, made) in [("before", 0), ("after", 1)] {
        let before = keys(&mut root);
        let rule = json!({"operations": ["CreateKey"], "next": 1, "cut": cut});
        break_it(&mut root, &json!({"fault": [rule]}));
        let lost = server.client().try_call("CreateKey", &json!({}));
        assert!(lost.is_err(), "{cut}");
        assert_eq!(keys(&mut root), before + made, "{cut}");
        root.create_key();
    }
}

#[test]
fn a_file_of_faults_is_in_force_from_the_start() {
    let (folder, data) = scratch();
    let path = folder.path().join("faults.toml");
    let faults = "seed = 7\n\
        [[fault]]\noperations = [\"ListAliases\"]\nnext = 1\nerror = \"DependencyTimeoutException\"\n\
        [[fault]]\noperations = [\"ListAliases\"]\nlatency = [\"50ms\", \"60ms\"]\n\
        [quotas.requests]\nListKeys = 0\n";
    fs::write(&path, faults).unwrap();
    let path = path.display().to_string();
    let server = Server::dev_with(&program(), &data, &["--faults", &path]);
    let mut root = server.client();
    let reply = root.reply("ListAliases", &json!({}));
    assert_eq!(
        (reply.status, &*reply.error()),
        (500, "DependencyTimeoutException")
    );
    let begun = now();
    root.ok("ListAliases", &json!({}));
    assert!(elapsed_millis(begun) >= 50);
    let throttled = root.reply("ListKeys", &json!({}));
    assert_eq!(
        (throttled.status, &*throttled.error()),
        (400, "ThrottlingException")
    );

    let told = root.control("GET", "faults", &json!({})).json();
    assert_eq!(told["seed"], 7);
    assert_eq!(told["fault"][0]["met"], 2);
    assert_eq!(told["fault"][0]["struck"], 1);
    let refused = root.control("PUT", "faults", &json!({"fault": [{"error": "Bang"}]}));
    assert_eq!(refused.message(), "fault 1: KMS has no exception \"Bang\"");
    assert_eq!(root.control("GET", "faults", &json!({})).json(), told);
    break_it(&mut root, &json!({}));
    root.ok("ListKeys", &json!({}));
}

#[test]
fn a_throttled_call_is_audited_and_counted() {
    let (_folder, data) = scratch();
    let server = Server::dev_with(&program(), &data, &["--metrics", "127.0.0.1:0"]);
    let mut root = server.client();
    break_it(
        &mut root,
        &json!({"quotas": {"requests": {"CreateKey": 0}}}),
    );
    let throttled = root.reply("CreateKey", &json!({}));
    let counted =
        "strongroom_requests_total{service=\"kms\",operation=\"CreateKey\",result=\"throttled\"}";
    assert_eq!(server.watcher().scrape().value(counted), Some(1.0));
    let events = program().run([
        "audit",
        "list",
        "--json",
        "--data",
        &data.display().to_string(),
    ]);
    let events = events.succeeded();
    let mut events = events.lines();
    let event = events.find(|event| event.contains(throttled.request_id()));
    assert!(
        event.unwrap().contains("\"ThrottlingException\""),
        "{event:?}"
    );
}

#[test]
fn a_server_begins_at_a_later_time_and_stays_ahead() {
    let (_folder, data) = scratch();
    let start = |time: &str| Server::try_dev_with(&program(), &data, &["--now", time]);
    let refused = start("2020-01-01T00:00:00Z").err().unwrap();
    assert!(
        refused.stderr.contains("cannot move back"),
        "{}",
        refused.stderr
    );
    let mut server = start("2999-01-01T00:00:00Z").ok().unwrap();
    let time = |server: &Server| {
        let told = server.client().control("GET", "clock", &json!({})).json();
        told["time"].as_str().unwrap().to_owned()
    };
    assert!(time(&server).starts_with("2999-01-01T00:"));
    let mut root = server.client();
    let key = root.create_key();
    let window = json!({"KeyId": key, "PendingWindowInDays": 7});
    let deletion = root.ok("ScheduleKeyDeletion", &window)["DeletionDate"].as_f64();
    // 2999-01-08.
    assert!(deletion.unwrap() >= 32_472_748_800.0);
    let moved = root.control("POST", "clock", &json!({"advance": "8d"}));
    assert_eq!(moved.status, 200, "{}", moved.text());
    let gone = root.reply("DescribeKey", &json!({"KeyId": key}));
    assert_eq!(gone.error(), "NotFoundException");
    // What happened stays so: the next start goes on from there.
    assert!(server.terminate().success());
    server.restart();
    assert!(time(&server).starts_with("2999-01-09T00:"));
}

#[test]
fn production_has_quotas_and_no_faults() {
    let made = Made::new(&[]);
    let server = made.serve_with("[quotas]\ndefaults = \"aws\"\nrequests = { ListKeys = 0 }\n");
    made.unseal(PASSPHRASE).succeeded();
    let mut root = made.client(&server);
    root.ok("ListAliases", &json!({}));
    let throttled = root.reply("ListKeys", &json!({}));
    assert_eq!(throttled.error(), "ThrottlingException");
    drop(server);
    let made = Made::new(&[]);
    let refused = made
        .try_serve_with("[[fault]]\nerror = \"ThrottlingException\"\n")
        .err();
    let refused = refused.unwrap().stderr;
    assert!(
        refused.contains("unknown field, expected one of"),
        "{refused}"
    );
}
