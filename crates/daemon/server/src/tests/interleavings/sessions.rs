//! Tests of calls that begin a session while a concurrent change ends the permission to do so.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_base::Clock;
use strongroom_core::identity::ended_sessions::{self, End, Source};
use strongroom_core::identity::{Caller, Session};
use strongroom_core::storage::records::SessionRecord;
use strongroom_service_iam::{self as iam, sts};
use strongroom_store::{Marker, StoreVersion};
use strongroom_workbench::meeting::Crossing;

use crate::workbench::Bench;

type Parameters = &'static [(&'static str, &'static str)];

const POLICY: &str =
    r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:*","Resource":"*"}}"#;
const TRUST: &str = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"000000000000"},"Action":"sts:AssumeRole"}}"#;
const TRUST_OF_OTHERS: &str = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"111122223333"},"Action":"sts:AssumeRole"}}"#;
const USER: (&str, &str) = ("UserName", "u");

/// The calls that create a user `u` who may begin sessions, and a role. `UNMAKE` deletes them
/// again.
const MAKE: &[(&str, Parameters)] = &[
    ("CreateUser", &[USER]),
    (
        "PutUserPolicy",
        &[USER, ("PolicyName", "p"), ("PolicyDocument", POLICY)],
    ),
    (
        "CreateRole",
        &[("RoleName", "r"), ("AssumeRolePolicyDocument", TRUST)],
    ),
];
const UNMAKE: &[(&str, Parameters)] = &[
    ("DeleteRole", &[("RoleName", "r")]),
    ("DeleteUserPolicy", &[USER, ("PolicyName", "p")]),
    ("DeleteUser", &[USER]),
];

const ASSUME: (&str, Parameters) = (
    "AssumeRole",
    &[
        ("RoleArn", "arn:aws:iam::000000000000:role/r"),
        ("RoleSessionName", "s1"),
    ],
);
const FEDERATE: (&str, Parameters) = ("GetFederationToken", &[("Name", "fed")]);
const FORBID: (&str, Parameters) = ("DeleteUserPolicy", &[USER, ("PolicyName", "p")]);
const TRUST_NO_MORE: (&str, Parameters) = (
    "UpdateAssumeRolePolicy",
    &[("RoleName", "r"), ("PolicyDocument", TRUST_OF_OTHERS)],
);

async fn manage(bench: &Bench, (operation, parameters): (&str, Parameters)) {
    let root = bench.root();
    let answer = bench.query_with(&root, &iam::SERVICE, operation, parameters);
    answer.await.unwrap();
}

/// Returns the session that `caller` gets, if it gets one.
async fn begin(
    bench: &Bench,
    caller: &Caller,
    (operation, parameters): (&str, Parameters),
) -> Option<SessionRecord> {
    let answer = bench.query_with(caller, &sts::SERVICE, operation, parameters);
    let answer = answer.await.ok()?;
    let token = STANDARD.decode(answer.one("SessionToken")).unwrap();
    Some(bench.core.records.open_session(&token).unwrap())
}

/// Every session is issued before the permission for it ends, so revoking sessions by
/// aws:TokenIssueTime reaches all of them (IAM User Guide, "Revoking IAM role temporary security
/// credentials").
#[tokio::test]
async fn no_session_begins_after_the_right_to_it_ended() {
    let crossing = Arc::new(Crossing::default());
    let bench = Arc::new(Bench::on(Arc::clone(&crossing) as _).await);
    bench.clock.be_busy();
    for (session, end) in [
        (ASSUME, FORBID),
        (ASSUME, TRUST_NO_MORE),
        (FEDERATE, FORBID),
    ] {
        for step in 0.. {
            for one in MAKE {
                manage(&bench, *one).await;
            }
            let user = bench.user("u");
            let guest = Arc::clone(&bench);
            let ending = async move {
                manage(&guest, end).await;
                guest.clock.now().0
            };
            let met = crossing.meet(step, begin(&bench, &user, session), ending);
            let met = met.await;
            if let Some(record) = met.host {
                let (begun, ended) = (record.issued.0, met.guest);
                let is_early = !met.in_time || begun < ended;
                assert!(is_early, "{session:?} {end:?} {step}: {begun} {ended}");
            }
            for one in UNMAKE.iter().filter(|one| **one != end) {
                manage(&bench, *one).await;
            }
            if !met.in_time {
                assert!(step > 0, "they never met");
                break;
            }
        }
    }
}

#[tokio::test]
async fn a_session_that_begins_while_its_source_ends_is_not_valid() {
    let crossing = Arc::new(Crossing::default());
    let bench = Arc::new(Bench::on(Arc::clone(&crossing) as _).await);
    let records = &bench.core.records;
    let finalized = records.setting_marker(Marker::Finalized(StoreVersion::V5));
    records.commit(finalized.unwrap()).await.unwrap();
    // In the first case, the user loses its permission. In the chained case, it keeps the
    // permission, and only the parent session ends.
    for is_chained in [false, true] {
        for step in 0.. {
            for one in MAKE {
                manage(&bench, *one).await;
            }
            let mut caller = bench.user("u");
            let (guest, id) = (Arc::clone(&bench), caller.user_id.clone());
            if is_chained {
                let parent = begin(&bench, &caller, ("GetSessionToken", &[])).await;
                caller = bench.caller_of(parent.unwrap());
            }
            let ending = async move {
                if !is_chained {
                    manage(&guest, FORBID).await;
                }
                let ends = [End::all(Source::User(&id))];
                ended_sessions::end(&guest.core, &ends).await.unwrap();
            };
            let met = crossing.meet(step, begin(&bench, &caller, ASSUME), ending);
            let met = met.await;
            if let Some(record) = met.host {
                let session = Arc::new(Session::new(record).unwrap());
                let found = Caller::of_session(records, session, &"us-east-1".parse().unwrap());
                assert!(found.unwrap().is_none(), "{is_chained} {step}");
            }
            for one in UNMAKE.iter().filter(|one| is_chained || **one != FORBID) {
                manage(&bench, *one).await;
            }
            if !met.in_time {
                assert!(step > 0, "they never met");
                break;
            }
        }
    }
}
