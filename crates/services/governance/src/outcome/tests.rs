//! Tests the limits of the judgement, and the state in which it sees a waiting change.

use std::future::ready;
use std::sync::Mutex;

use serde_json::json;
use strongroom_audit::Value;
use strongroom_core::audit::log::Arrival;
use strongroom_core::catalog::Task;
use strongroom_core::harm::Subject;
use strongroom_core::unsealed::{AuditWatcher, Flush};

use super::*;
use crate::workbench::Bench;

const OTHER: &str = "444455556666";
const USE_KEYS: &str = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:Encrypt","Resource":"*"}}"#;

/// Has every change judged, and collects the sentences about openings.
#[derive(Default)]
struct Collector(Mutex<Vec<String>>);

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
        self.0.lock().unwrap().extend(verdict.opening.clone());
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

    async fn share_keys(&self) {
        let parameters = [("PolicyName", "work"), ("PolicyDocument", USE_KEYS)];
        self.change_role("PutRolePolicy", &parameters).await;
    }

    async fn openings(&self, limits: Limits) -> Vec<String> {
        let judged = Box::pin(judge_backlog(&self.bench.core, limits)).await;
        judged.unwrap();
        take(&mut *self.collector.0.lock().unwrap())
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
