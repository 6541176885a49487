use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use strongroom_aws::json::parse;
use strongroom_base::Secret;
use strongroom_core::call::{Call, Source};
use strongroom_core::operation::Input;
use strongroom_core::request;
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::extensions::Extensions;
use strongroom_http_client::Endpoint;
use strongroom_store::{Expect, Name, Table};
use strongroom_workbench::{DAY, unreadable_record};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::{HOME, allow, describe, read, stored_values, token};
use crate::queries::SecretQueries;
use crate::repository::SecretRecords;
use crate::rotation_functions::{FunctionOptions, RotationFunctions};
use crate::version_deletion::DeleteVersions;
use crate::views::timers::SecretTimers;
use crate::workbench::Bench;
use crate::{SERVICE, invocations, timers};

const TIMEOUT: Duration = Duration::from_secs(900);
const STEPS: [&str; 4] = ["createSecret", "setSecret", "testSecret", "finishSecret"];

/// A rotation function whose invocations the test answers itself.
pub(super) struct Function {
    pub arn: &'static str,
    listener: TcpListener,
}

struct Invocation {
    stream: TcpStream,
    event: Value,
}

impl Function {
    pub(super) async fn start(bench: &mut Bench) -> Self {
        let function = Self {
            arn: "arn:aws:lambda:us-east-1:000000000000:function:f",
            listener: TcpListener::bind("127.0.0.1:0").await.unwrap(),
        };
        function.configure(bench);
        function
    }

    fn configure(&self, bench: &mut Bench) {
        let url = format!("http://{}", self.listener.local_addr().unwrap());
        let mut functions = RotationFunctions::default();
        let options = FunctionOptions {
            arn: self.arn.to_owned(),
            endpoint: Endpoint::new(url.parse().unwrap(), None).unwrap(),
            name: None,
            token: Some(Secret::new(b"bearer".to_vec())),
            timeout: Some(TIMEOUT),
        };
        functions.add(options).unwrap();
        Arc::get_mut(&mut bench.core).unwrap().settings.sections =
            Arc::new(Extensions::default().with(functions));
    }

    /// Lets the timers work, and receives the invocation of `step`.
    async fn expect(&self, bench: &Bench, step: &str) -> Invocation {
        timers::tick(&bench.core).await.unwrap();
        let (mut stream, mut request) = (self.listener.accept().await.unwrap().0, Vec::new());
        while !request.ends_with(b"}") {
            assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0);
        }
        let (head, body) = str::from_utf8(&request)
            .unwrap()
            .split_once("\r\n\r\n")
            .unwrap();
        assert!(
            head.starts_with("POST /2015-03-31/functions/f/invocations "),
            "{head}"
        );
        assert!(head.contains("authorization: Bearer bearer"), "{head}");
        let event: Value = serde_json::from_str(body).unwrap();
        assert_eq!(event["Step"], step);
        Invocation { stream, event }
    }

    /// Does `steps` as a correct function does.
    async fn perform(&self, bench: &Bench, steps: &[&str], value: &str) {
        for step in steps {
            let invocation = self.expect(bench, step).await;
            invocation.apply(bench, value).await;
            invocation.respond("200 OK", "null").await;
        }
    }
}

impl Invocation {
    async fn apply(&self, bench: &Bench, value: &str) {
        let (id, token) = (
            &self.event["ClientRequestToken"],
            &self.event["RotationToken"],
        );
        if self.event["Step"] == "createSecret" {
            let input = json!({"SecretId": "s", "ClientRequestToken": id, "SecretString": value, "VersionStages": ["AWSPENDING"], "RotationToken": token});
            bench.secrets("PutSecretValue", input).await.unwrap();
        } else if self.event["Step"] == "finishSecret" {
            let current = bench
                .secrets("GetSecretValue", json!({"SecretId": "s"}))
                .await
                .unwrap();
            let input = json!({"SecretId": "s", "VersionStage": "AWSCURRENT", "MoveToVersionId": id, "RemoveFromVersionId": current["VersionId"]});
            bench
                .secrets("UpdateSecretVersionStage", input)
                .await
                .unwrap();
        }
    }

    async fn respond(mut self, status: &str, body: &str) {
        let response = format!(
            "HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        self.stream.write_all(response.as_bytes()).await.unwrap();
    }
}

/// Waits until no function is being invoked.
async fn idle(bench: &Bench) {
    while invocations::count(&bench.core) > 0 {
        tokio::task::yield_now().await;
    }
}

async fn rotating(mut input: Value) -> (Bench, Function) {
    let mut bench = Bench::new().await;
    let function = Function::start(&mut bench).await;
    bench.create_secret("s", "one").await;
    input["SecretId"] = "s".into();
    input["RotationLambdaARN"] = function.arn.into();
    input["ClientRequestToken"] = token(2).into();
    for _ in 0..2 {
        bench.secrets("RotateSecret", input.clone()).await.unwrap();
    }
    (bench, function)
}

fn count_events(bench: &Bench, name: &str) -> usize {
    bench
        .records()
        .iter()
        .filter(|record| record.operation == name)
        .count()
}

#[tokio::test]
async fn a_secret_rotates_at_once_and_then_by_its_schedule() {
    let (bench, function) =
        rotating(json!({"RotationRules": {"AutomaticallyAfterDays": 30}})).await;
    assert_eq!(
        describe(&bench).await["VersionIdsToStages"][token(2)],
        json!(["AWSPENDING"])
    );
    for value in ["two", "three"] {
        function.perform(&bench, &STEPS, value).await;
        idle(&bench).await;
        assert_eq!(read(&bench, "AWSCURRENT").await.unwrap(), value);
        assert_eq!(
            read(&bench, "AWSPENDING").await,
            Err("ResourceNotFoundException")
        );
        bench.clock.run(29 * DAY);
        timers::tick(&bench.core).await.unwrap();
        assert_eq!(invocations::count(&bench.core), 0);
        bench.clock.run(DAY);
    }
    assert_eq!(
        (
            count_events(&bench, "RotationStarted"),
            count_events(&bench, "RotationSucceeded")
        ),
        (2, 2)
    );
    bench
        .secrets("CancelRotateSecret", json!({"SecretId": "s"}))
        .await
        .unwrap();
    timers::tick(&bench.core).await.unwrap();
    assert_eq!(invocations::count(&bench.core), 0);
}

#[tokio::test]
async fn a_failing_function_is_retried_and_the_current_version_stays() {
    let (bench, function) = rotating(json!({})).await;
    for (status, body) in [
        ("500 Error", "null"),
        ("302 Found\r\nLocation: /", "null"),
        ("200 OK", "garbage"),
        ("200 OK\r\nX-Amz-Function-Error: Unhandled", "null"),
        ("garbage", ""),
        (
            "200 OK",
            r#"{"errorType": "ValueError", "errorMessage": "CANARY"}"#,
        ),
    ] {
        function.perform(&bench, &STEPS[..1], "two").await;
        function
            .expect(&bench, "setSecret")
            .await
            .respond(status, body)
            .await;
        idle(&bench).await;
        bench.clock.run(Duration::from_secs(600));
    }
    assert_eq!(read(&bench, "AWSCURRENT").await.unwrap(), "one");
    assert_eq!(count_events(&bench, "RotationFailed"), 1);
    let audit = format!("{:?}", bench.records());
    assert!(audit.contains("ValueError") && !audit.contains("CANARY"));
    assert_eq!(
        bench
            .secrets("RotateSecret", json!({"SecretId": "s"}))
            .await,
        Err("InvalidRequestException")
    );
    function.perform(&bench, &STEPS, "two").await;
    idle(&bench).await;
    assert_eq!(
        describe(&bench).await["VersionIdsToStages"][token(2)],
        json!(["AWSCURRENT"])
    );
}

#[tokio::test]
async fn a_failed_rotation_starts_again_while_its_window_is_open() {
    let (bench, function) =
        rotating(json!({"RotationRules": {"AutomaticallyAfterDays": 30}})).await;
    function.perform(&bench, &STEPS, "two").await;
    idle(&bench).await;
    let window_end = describe(&bench).await["NextRotationDate"].as_f64().unwrap();
    let now = describe(&bench).await["LastRotatedDate"].as_f64().unwrap();
    bench
        .clock
        .run(Duration::from_secs_f64(window_end - now) - DAY / 2);
    for _ in 0..6 {
        let invocation = function.expect(&bench, "createSecret").await;
        invocation.respond("500 Error", "null").await;
        idle(&bench).await;
        bench.clock.run(Duration::from_secs(600));
    }
    assert_eq!(count_events(&bench, "RotationFailed"), 1);
    timers::tick(&bench.core).await.unwrap();
    assert_eq!(invocations::count(&bench.core), 0);
    bench.clock.run(Duration::from_secs(1200));
    function.perform(&bench, &STEPS, "three").await;
    idle(&bench).await;
    assert_eq!(read(&bench, "AWSCURRENT").await.unwrap(), "three");
}

#[tokio::test]
async fn a_clock_that_is_briefly_ahead_does_not_move_the_schedule() {
    let (bench, function) =
        rotating(json!({"RotationRules": {"AutomaticallyAfterDays": 30}})).await;
    function.perform(&bench, &STEPS, "two").await;
    idle(&bench).await;
    bench.clock.jump(400 * DAY);
    timers::run_due(&bench.core).await.unwrap();
    assert_eq!(count_events(&bench, "RotationStarted"), 1);
    bench.clock.jump_back(400 * DAY);
    bench.clock.run(31 * DAY);
    timers::run_due(&bench.core).await.unwrap();
    assert_eq!(count_events(&bench, "RotationStarted"), 2);
}

#[tokio::test]
async fn a_function_that_does_nothing_does_not_succeed() {
    let (bench, function) = rotating(json!({})).await;
    function
        .expect(&bench, "createSecret")
        .await
        .respond("200 OK", "")
        .await;
    idle(&bench).await;
    bench.clock.run(Duration::from_secs(2));
    function.perform(&bench, &STEPS[..3], "two").await;
    function
        .expect(&bench, "finishSecret")
        .await
        .respond("200 OK", "")
        .await;
    idle(&bench).await;
    assert_eq!(describe(&bench).await["LastRotatedDate"], Value::Null);
}

#[tokio::test]
async fn after_a_restart_an_open_step_is_repeated_at_its_deadline() {
    for open in 0..STEPS.len() {
        let (mut bench, function) = rotating(json!({})).await;
        function.perform(&bench, &STEPS[..open], "two").await;
        let lost = function.expect(&bench, STEPS[open]).await;
        bench.restart().await;
        function.configure(&mut bench);
        drop(lost);
        bench.clock.run(TIMEOUT);
        timers::tick(&bench.core).await.unwrap();
        assert_eq!(invocations::count(&bench.core), 0);
        bench.clock.run(Duration::from_secs(1));
        function.perform(&bench, &STEPS[open..], "two").await;
        idle(&bench).await;
        assert_eq!(
            describe(&bench).await["VersionIdsToStages"][token(2)],
            json!(["AWSCURRENT"])
        );
    }
}

#[tokio::test]
async fn a_test_runs_on_a_copy_that_is_then_removed() {
    let (bench, function) = rotating(json!({"RotateImmediately": false})).await;
    let invocation = function.expect(&bench, "testSecret").await;
    assert_eq!(read(&bench, "AWSPENDING").await.unwrap(), "one");
    invocation.respond("200 OK", "null").await;
    idle(&bench).await;
    assert_eq!(
        read(&bench, "AWSPENDING").await,
        Err("ResourceNotFoundException")
    );
    assert_eq!(
        (
            stored_values(&bench),
            count_events(&bench, "TestRotationSucceeded")
        ),
        (1, 1)
    );
}

#[tokio::test]
async fn a_test_copies_no_deleted_version() {
    let mut bench = Bench::new().await;
    let function = Function::start(&mut bench).await;
    let (arn, records) = (bench.create_secret("s", "one").await, &bench.core.records);
    let secret = records.secret_with_arn(&arn).unwrap().unwrap();
    let mut record = secret.record.clone();
    record.versions[0].deleted = Some(record.created);
    let changes = records.change_secret(Changes::default(), Some(&secret), Some(&record));
    records.commit(changes.unwrap()).await.unwrap();
    let input =
        json!({"SecretId": "s", "RotationLambdaARN": function.arn, "RotateImmediately": false});
    bench.secrets("RotateSecret", input).await.unwrap();
    let _invocation = function.expect(&bench, "testSecret").await;
    let pending = read(&bench, "AWSPENDING").await;
    assert_eq!(pending, Err("ResourceNotFoundException"));
}

#[tokio::test]
async fn the_copy_of_a_test_does_not_outlive_its_version() {
    let (bench, function) = rotating(json!({"RotateImmediately": false})).await;
    let _invocation = function.expect(&bench, "testSecret").await;
    let input = json!({"SecretId": "s", "SecretString": "two"});
    bench.secrets("PutSecretValue", input).await.unwrap();
    assert_eq!(read(&bench, "AWSPENDING").await.unwrap(), "one");
    let input = parse(br#"{"SecretId": "s", "Versions": [1]}"#).ok();
    let call = Call::new(
        &bench.core,
        &bench
            .core
            .catalog
            .find(&SERVICE, "DeleteSecret")
            .unwrap()
            .op,
        bench.root(),
        HOME.parse().unwrap(),
        "00000000-0000-4000-8000-000000000000",
        Source {
            address: [127, 0, 0, 1].into(),
            user_agent: String::new(),
            is_secure: false,
            tls: None,
            condition_keys: Vec::new(),
            via: None,
        },
        Input::Json(input.unwrap()),
    );
    let deleted = request::answer(&call, request::json::<DeleteVersions>).await;
    assert!(deleted.is_ok());
    let pending = read(&bench, "AWSPENDING").await;
    assert_eq!(pending, Err("ResourceNotFoundException"));
    assert_eq!(read(&bench, "AWSCURRENT").await.unwrap(), "two");
}

#[tokio::test]
async fn only_configured_functions_are_invoked_and_only_with_permission() {
    let mut bench = Bench::new().await;
    let function = Function::start(&mut bench).await;
    bench.create_secret("s", "one").await;
    let (root, user) = (
        bench.root(),
        bench.user_with("u", allow("secretsmanager:*")).await,
    );
    let other = super::other_root();
    bench
        .secrets_as(&other, HOME, "CreateSecret", json!({"Name": "s"}))
        .await
        .unwrap();
    let unknown = function.arn.replace(":f", ":g");
    for (caller, arn) in [
        (&root, &*unknown),
        (&user, function.arn),
        (&other, function.arn),
    ] {
        let result = bench.secrets_as(
            caller,
            HOME,
            "RotateSecret",
            json!({"SecretId": "s", "RotationLambdaARN": arn}),
        );
        assert_eq!(
            result.await.unwrap_err().exception.name(),
            "AccessDeniedException"
        );
    }
    assert_eq!(describe(&bench).await["RotationEnabled"], Value::Null);
}

#[tokio::test]
async fn the_backlog_of_a_function_is_apart_from_other_timers() {
    let (bench, function) = rotating(json!({})).await;
    for number in 0..20 {
        let input = json!({"SecretId": bench.create_secret(&number.to_string(), "a").await, "RotationLambdaARN": function.arn});
        bench.secrets("RotateSecret", input).await.unwrap();
    }
    bench
        .secrets("DeleteSecret", json!({"SecretId": "s"}))
        .await
        .unwrap();
    bench.clock.run(30 * DAY);
    let timers = bench.core.records.view::<SecretTimers>(&()).await.unwrap();
    assert_eq!(timers.due(bench.core.domain_time(), 1)[0].name, "s");
    assert_eq!(timers.due_steps(bench.core.domain_time(), 8).len(), 8);
}

#[tokio::test]
async fn a_delayed_deletion_holds_back_no_rotation() {
    let mut bench = Bench::new().await;
    let function = Function::start(&mut bench).await;
    let step = Duration::from_secs(100);
    let input =
        json!({"SecretId": bench.create_secret("old", "one").await, "RecoveryWindowInDays": 7});
    bench.secrets("DeleteSecret", input).await.unwrap();
    bench.clock.run((7 * DAY).saturating_sub(step));
    let input = json!({"SecretId": bench.create_secret("s", "one").await, "RotationLambdaARN": function.arn, "RotateImmediately": false, "RotationRules": {"ScheduleExpression": "rate(4 hours)"}});
    bench.secrets("RotateSecret", input).await.unwrap();
    let invocation = function.expect(&bench, "testSecret").await;
    invocation.respond("200 OK", "null").await;
    idle(&bench).await;
    // Domain time follows small steps, but they stay unproven.
    for _ in 0..800 {
        bench.clock.jump(step);
        bench.core.domain_time();
    }
    timers::run_first_due(&bench.core, 1).await.unwrap();
    let timers = bench.core.records.view::<SecretTimers>(&()).await.unwrap();
    assert_eq!(timers.due(bench.core.domain_time(), 1)[0].name, "old");
    assert_eq!(timers.due_steps(bench.core.domain_time(), 1).len(), 1);
}

#[tokio::test]
async fn a_damaged_secret_holds_back_no_other_rotation() {
    let (mut bench, function) = rotating(json!({})).await;
    let arn = bench.create_secret("a", "one").await;
    let input = json!({"SecretId": arn, "RotationLambdaARN": function.arn});
    bench.secrets("RotateSecret", input).await.unwrap();
    let secret = bench.core.records.secret_with_arn(&arn).unwrap().unwrap();
    let components = ["000000000000", HOME, "a"].map(str::as_bytes);
    let row = Name::new(Table::Secrets, &components);
    let changes = Changes::default().put(row, Expect::At(secret.version), &unreadable_record());
    bench.core.records.commit(changes).await.unwrap();
    bench.restart().await;
    function.configure(&mut bench);
    timers::tick(&bench.core).await.unwrap_err();
    assert_eq!(invocations::count(&bench.core), 1);
}
