//! Sessions that begin while the right to them ends.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_base::Clock;
use strongroom_core::identity::Caller;
use strongroom_service_iam::{self as iam, sts};
use strongroom_workbench::meeting::Crossing;

use crate::workbench::Bench;

type Parameters = &'static [(&'static str, &'static str)];

const POLICY: &str =
    r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:*","Resource":"*"}}"#;
const TRUST: &str = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"000000000000"},"Action":"sts:AssumeRole"}}"#;
const TRUST_OF_OTHERS: &str = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"111122223333"},"Action":"sts:AssumeRole"}}"#;
const USER: (&str, &str) = ("UserName", "u");

/// What lets `u` begin sessions, made and unmade.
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

/// When the session began that `caller` gets, if it gets one.
async fn begin(
    bench: &Bench,
    caller: &Caller,
    (operation, parameters): (&str, Parameters),
) -> Option<i64> {
    let answer = bench.query_with(caller, &sts::SERVICE, operation, parameters);
    let answer = answer.await.ok()?;
    let token = STANDARD.decode(answer.one("SessionToken")).unwrap();
    let session = bench.kms.records.open_session(&token).unwrap();
    Some(session.issued.0)
}

/// Revoking sessions by aws:TokenIssueTime reaches every one that somebody got by a right that has ended (IAM User Guide,
/// "Revoking IAM role temporary security credentials").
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
            if let Some(begun) = met.host {
                let ended = met.guest;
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
