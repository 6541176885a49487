//! Tests which changes are judged, the limits of the judgement, and the state in which it sees a
//! waiting change.

use std::future::ready;
use std::sync::Mutex;

use serde_json::json;
use strongroom_audit::Value;
use strongroom_core::access::tables::affect_access;
use strongroom_core::audit::log::Arrival;
use strongroom_core::catalog::Task;
use strongroom_core::harm::Subject;
use strongroom_core::unsealed::{AuditWatcher, Flush};

use super::*;
use crate::workbench::Bench;

const OTHER: &str = "444455556666";
const USE_KEYS: &str = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:Encrypt","Resource":"*"}}"#;

/// Has every change of access judged.
#[derive(Default)]
struct Collector {
    /// The number of changes that it has stored.
    stored: Mutex<usize>,
    openings: Mutex<Vec<String>>,
}

/// An account with three keys, and the role `shared`, which another account can assume.
struct Account {
    bench: Bench,
    collector: Arc<Collector>,
}

impl AuditWatcher for Collector {
    fn stage<'w>(
        &'w self,
        core: &'w Core,
        record: &'w [u8],
        _: Option<&'w Value>,
        changes: Changes,
    ) -> Task<'w, Changes> {
        if !affect_access(core, &changes) {
            return Box::pin(ready(changes));
        }
        *self.stored.lock().unwrap() += 1;
        let pending = PendingChange::of(&Subject {
            record: &Record::decode(record).unwrap(),
            core: Some(core),
            changes: Some(&changes),
            found: None,
            verdict: None,
        });
        Box::pin(ready(pending.unwrap().store(changes)))
    }

    fn conclude(&self, _: &Core, _: Record, verdict: &Verdict, changes: Changes) -> Changes {
        self.openings
            .lock()
            .unwrap()
            .extend(verdict.opening.clone());
        changes
    }

    fn observe(&self, _: &[u8], _: Arrival) {}

    fn flush<'w>(&'w self, _: &'w Core, _: Flush) -> Task<'w, Result<(), Failure>> {
        Box::pin(ready(Ok(())))
    }
}

impl Account {
    async fn new() -> Self {
        let (bench, collector) = (Bench::new().await, Arc::default());
        let mut account = Self { bench, collector };
        for _ in 0..3 {
            account.bench.call("CreateKey", &json!({})).await.unwrap();
        }
        let trust = trusting(OTHER);
        let parameters = [("AssumeRolePolicyDocument", trust.as_str())];
        account.change_role("CreateRole", &parameters).await;
        let watcher = Arc::<Collector>::clone(&account.collector);
        let core = Arc::get_mut(&mut account.bench.core).unwrap();
        core.settings.audit_watcher = Some(watcher);
        account
    }

    async fn change_role(&self, operation: &str, parameters: &[(&str, &str)]) {
        let (root, iam) = (self.bench.root(), &strongroom_service_iam::SERVICE);
        let parameters = [&[("RoleName", "shared")], parameters].concat();
        let call = self.bench.query_with(&root, iam, operation, &parameters);
        Box::pin(call).await.unwrap();
    }

    async fn new_key(&self) -> String {
        let created = self.bench.call("CreateKey", &json!({})).await.unwrap();
        created["KeyMetadata"]["Arn"].as_str().unwrap().to_owned()
    }

    /// Makes each call of `service`, and checks whether it has stored a change to be judged.
    async fn check_judged(&self, service: &str, calls: &[(&str, serde_json::Value, bool)]) {
        let (bench, root) = (&self.bench, self.bench.root());
        let service = bench.core.catalog.definition(service).unwrap().service;
        for (operation, input, is_judged) in calls {
            *self.collector.stored.lock().unwrap() = 0;
            let call = bench.json_with(&root, "us-east-1", service, operation, input);
            Box::pin(call).await.unwrap();
            let stored = *self.collector.stored.lock().unwrap();
            assert_eq!(stored, usize::from(*is_judged), "{operation} {input}");
        }
    }

    async fn share_keys(&self) {
        let parameters = [("PolicyName", "work"), ("PolicyDocument", USE_KEYS)];
        self.change_role("PutRolePolicy", &parameters).await;
    }

    async fn openings(&self, limits: Limits) -> Vec<String> {
        let judged = Box::pin(judge_backlog(&self.bench.core, limits)).await;
        judged.unwrap();
        take(&mut *self.collector.openings.lock().unwrap())
    }
}

fn trusting(account: &str) -> String {
    let principal = json!({"AWS": account});
    let statement = json!({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": principal});
    json!({"Version": "2012-10-17", "Statement": statement}).to_string()
}

#[tokio::test]
async fn a_change_beyond_any_limit_is_reported_once_as_unchecked() {
    let with = |lower: fn(&mut Limits)| {
        let mut limits = LIMITS;
        lower(&mut limits);
        limits
    };
    for (limits, end) in [
        (LIMITS, "to account 444455556666 through role/shared."),
        (with(|it| it.decisions = 10), "the account is too large."),
        (with(|it| it.records = 2), "the account is too large."),
        (with(|it| it.backlog_bytes = 1), "changes were waiting."),
    ] {
        let account = Account::new().await;
        account.share_keys().await;
        let openings = account.openings(limits).await;
        assert_eq!(openings.len(), 1, "{openings:?}");
        assert!(openings[0].ends_with(end), "{openings:?}");
        assert!(account.openings(LIMITS).await.is_empty());
    }
}

#[tokio::test]
async fn a_waiting_change_is_judged_with_the_trust_policies_of_its_time() {
    let account = Account::new().await;
    let root = account.bench.root();
    let named = [root.arn.clone(), root.arn.replace(":root", ":role/shared")];
    let policy = json!({"Version": "2012-10-17", "Statement": {
        "Effect": "Allow", "Action": "kms:*", "Resource": "*", "Principal": {"AWS": named},
    }});
    let input = json!({"Policy": policy.to_string()});
    account.bench.call("CreateKey", &input).await.unwrap();
    let own = trusting(root.account.as_str());
    let parameters = [("PolicyDocument", own.as_str())];
    account
        .change_role("UpdateAssumeRolePolicy", &parameters)
        .await;
    let openings = account.openings(LIMITS).await;
    assert_eq!(openings.len(), 1, "{openings:?}");
    assert!(
        openings[0].ends_with("through role/shared."),
        "{openings:?}"
    );
}

#[tokio::test]
async fn a_write_of_a_secret_is_judged_only_if_it_can_affect_access() {
    let account = Account::new().await;
    let (first, second) = (account.new_key().await, account.new_key().await);
    let id = |number: u8| format!("{number:032}");
    let put =
        |number| json!({"SecretId": "db", "SecretString": "x", "ClientRequestToken": id(number)});
    let label = |label: &str, from: Option<u8>, to: u8| {
        let mut input = json!({"SecretId": "db", "VersionStage": label, "MoveToVersionId": id(to)});
        if let Some(from) = from {
            input["RemoveFromVersionId"] = json!(id(from));
        }
        input
    };
    let alias = |key: &str| json!({"AliasName": "alias/db", "TargetKeyId": key});
    account
        .check_judged("kms", &[("CreateAlias", alias(&first), true)])
        .await;
    let creation = json!({"Name": "db", "KmsKeyId": "alias/db"});
    let stage = "UpdateSecretVersionStage";
    let calls = [
        ("CreateSecret", creation, false),
        ("PutSecretValue", put(1), false),
        ("PutSecretValue", put(2), false),
        (
            "UpdateSecret",
            json!({"SecretId": "db", "Description": "a"}),
            false,
        ),
        (stage, label("live", None, 1), false),
        (stage, label("live", Some(1), 2), false),
    ];
    account.check_judged("secretsmanager", &calls).await;
    account
        .check_judged("kms", &[("UpdateAlias", alias(&second), true)])
        .await;
    let tags = json!({"SecretId": "db", "Tags": [{"Key": "team", "Value": "shop"}]});
    let calls = [
        ("PutSecretValue", put(3), true),
        ("PutSecretValue", put(4), false),
        (stage, label("live", Some(2), 4), true),
        (stage, label("AWSCURRENT", Some(4), 3), false),
        (stage, label("AWSCURRENT", Some(3), 1), true),
        ("TagResource", tags, true),
    ];
    account.check_judged("secretsmanager", &calls).await;
}

#[tokio::test]
async fn a_write_of_a_parameter_or_key_is_judged_only_if_it_can_affect_access() {
    let account = Account::new().await;
    let (first, second) = (account.new_key().await, account.new_key().await);
    let put = |key: &str| json!({"Name": "/a", "Value": "x", "Type": "SecureString", "KeyId": key, "Overwrite": true});
    let label =
        |version: u8| json!({"Name": "/a", "ParameterVersion": version, "Labels": ["live"]});
    let calls = [
        ("PutParameter", put(&first), false),
        ("PutParameter", put(&first), false),
        ("PutParameter", put(&second), true),
        ("LabelParameterVersion", label(1), false),
        ("LabelParameterVersion", label(2), false),
        ("LabelParameterVersion", label(3), true),
    ];
    account.check_judged("ssm", &calls).await;
    let tags = json!({"KeyId": first, "Tags": [{"TagKey": "team", "TagValue": "shop"}]});
    let calls = [
        ("CreateKey", json!({}), false),
        ("EnableKeyRotation", json!({"KeyId": first}), false),
        ("TagResource", tags, true),
    ];
    account.check_judged("kms", &calls).await;
}
