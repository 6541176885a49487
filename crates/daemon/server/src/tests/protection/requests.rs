//! What an approval is bound to, and how many requests an account keeps.

use std::time::Duration;

use serde_json::{Value, json};
use strongroom_audit::Value as Recorded;
use strongroom_core::identity::Caller;
use strongroom_core::protection::requests::{REQUESTS_MAX, delete_ended};
use strongroom_core::storage::records::{
    ApprovalRequestRecord, ApproverRecord, ApproversRecord, Millis, ProtectionRecord, Record,
    RowStateRecord,
};
use strongroom_core::storage::repository::Changes;
use strongroom_workbench::approvers::signature;
use strongroom_workbench::{DAY, all_at_once};

use super::{
    HOME, ROOT, awaited, message, new_key, protect, protected_key, send, send_as, sign, submit,
    text_of, with_approvers,
};
use crate::workbench::Bench;

const DELETE: &str = "kms:ScheduleKeyDeletion";
const GRANT: &str = "kms:CreateGrant";
const HOUR: Duration = Duration::from_hours(1);

fn grant(key: &str, number: usize) -> Value {
    let constraints = json!({"EncryptionContextSubset": {"number": number.to_string()}});
    json!({"KeyId": key, "GranteePrincipal": ROOT, "Operations": ["Decrypt"], "Constraints": constraints})
}

async fn administrator(bench: &Bench, name: &str) -> Caller {
    let everything = json!({"Effect": "Allow", "Action": "*", "Resource": "*"});
    bench.user_with(name, everything).await
}

async fn pending(bench: &Bench) -> Vec<String> {
    let listed = send(bench, "strongroom:ListApprovalRequests", &json!({})).await;
    let listed = listed.unwrap();
    let requests = listed["Requests"].as_array().unwrap().iter();
    Vec::from_iter(requests.map(|one| one["RequestId"].as_str().unwrap().to_owned()))
}

#[tokio::test]
async fn an_approval_fits_only_its_call_and_is_recorded_with_its_signers() {
    let bench = with_approvers().await;
    let (key, other) = (protected_key(&bench).await, protected_key(&bench).await);
    let input = json!({"KeyId": key, "PendingWindowInDays": 30});
    let id = awaited(send(&bench, DELETE, &input).await);
    sign(&bench, &id, &["carol", "alice"]).await;

    let (root, eve) = (bench.root(), administrator(&bench, "eve").await);
    for (caller, operation, input) in [
        (&eve, DELETE, input.clone()),
        (
            &root,
            DELETE,
            json!({"KeyId": key, "PendingWindowInDays": 7}),
        ),
        (
            &root,
            DELETE,
            json!({"KeyId": other, "PendingWindowInDays": 30}),
        ),
        (&root, "strongroom:UnprotectKey", json!({"KeyId": key})),
    ] {
        assert_ne!(
            awaited(send_as(&bench, caller, operation, &input).await),
            id
        );
    }
    let encryption = json!({"KeyId": key, "Plaintext": "YQ=="});
    bench.call("Encrypt", &encryption).await.unwrap();
    strongroom_core::timers::settle(&bench.core).await.unwrap();
    send(&bench, DELETE, &input).await.unwrap();

    let records = bench.records();
    let approved = records.iter().filter_map(|one| one.additional.as_ref());
    let approved = Vec::from_iter(approved.filter(|one| one.get("approvedBy").is_some()));
    assert!(!approved.is_empty());
    for noted in approved {
        let signers = Recorded::List(vec!["carol".into(), "alice".into()]);
        assert_eq!(noted.get("approvedBy"), Some(&signers));
        assert_eq!(noted.get("approvalRequestId"), Some(&id.as_str().into()));
    }
}

#[tokio::test]
async fn an_approval_ends_after_a_day_with_a_change_of_the_key_or_when_it_is_withdrawn() {
    let bench = with_approvers().await;
    for ending in ["day", "change", "withdrawal"] {
        let key = protected_key(&bench).await;
        let input = json!({"KeyId": key});
        let id = awaited(send(&bench, DELETE, &input).await);
        let old_text = text_of(&bench, &id).await;
        sign(&bench, &id, &["alice", "bob"]).await;
        match ending {
            "day" => {
                bench.clock.run(DAY - Duration::from_secs(1));
                assert!(pending(&bench).await.contains(&id));
                bench.clock.run(Duration::from_secs(1));
            }
            "change" => drop(bench.call("RotateKeyOnDemand", &input).await.unwrap()),
            _ => {
                let named = json!({"RequestId": id});
                let withdrawn = send(&bench, "strongroom:DeleteApprovalRequest", &named).await;
                withdrawn.unwrap();
            }
        }
        assert!(!pending(&bench).await.contains(&id), "{ending}");
        let late = submit(&bench, &id, &signature("carol", &old_text)).await;
        assert!(message(late).contains("no pending request"), "{ending}");
        let next = awaited(send(&bench, DELETE, &input).await);
        assert_ne!(next, id, "{ending}");
        assert!(
            submit(&bench, &next, &signature("alice", &old_text))
                .await
                .is_err()
        );
    }
}

/// Returns the ID of a new request that has enough signatures, and the input of its deletion.
async fn approved_deletion(bench: &Bench) -> (String, Value) {
    let input = json!({"KeyId": protected_key(bench).await});
    let id = awaited(send(bench, DELETE, &input).await);
    sign(bench, &id, &["alice", "bob"]).await;
    (id, input)
}

#[tokio::test]
async fn a_request_that_was_filed_while_the_clock_was_ahead_lasts_only_a_day() {
    // After a restart, domain time follows a clock that is hours ahead.
    for (lead, is_restarted) in [(DAY * 10, false), (HOUR, false), (HOUR, true)] {
        let mut bench = with_approvers().await;
        bench.clock.jump(lead);
        if is_restarted {
            bench.restart().await;
            assert_eq!(bench.core.deletion_delay(), lead);
        }
        let (id, input) = approved_deletion(&bench).await;
        bench.clock.run(HOUR * 2);
        bench.clock.jump_back(lead);
        assert_eq!(pending(&bench).await, [id.as_str()]);
        bench.clock.run(HOUR * 22 - Duration::from_secs(1));
        assert_eq!(pending(&bench).await, [id.as_str()]);
        bench.clock.run(Duration::from_secs(1));
        assert_ne!(awaited(send(&bench, DELETE, &input).await), id);
    }
}

#[tokio::test]
async fn setting_the_clock_back_revives_no_approval() {
    let bench = with_approvers().await;
    let (core, clock) = (&bench.core, &bench.clock);
    let confirm_clock = async || core.adopt_system_clock(Changes::default()).await.unwrap();
    for ending in ["day", "jump", "confirmed jump", "confirmed step back"] {
        let (id, input) = approved_deletion(&bench).await;
        delete_ended(core).await.unwrap();
        assert!(pending(&bench).await.contains(&id), "{ending}");
        match ending {
            "day" => clock.run(DAY),
            "confirmed step back" => clock.jump_back(DAY),
            _ => clock.jump(DAY),
        }
        if ending.starts_with("confirmed") {
            confirm_clock().await;
        }
        assert!(!pending(&bench).await.contains(&id), "{ending}");
        if ending != "day" {
            delete_ended(core).await.unwrap();
        }
        match ending {
            "confirmed step back" => clock.run(DAY),
            _ => clock.jump_back(DAY),
        }
        if ending == "confirmed jump" {
            confirm_clock().await;
        }
        let next = awaited(send(&bench, DELETE, &input).await);
        assert_ne!(next, id, "{ending}");
        confirm_clock().await;
    }
}

#[tokio::test]
async fn approvers_see_the_names_of_the_key_and_the_waiting_period() {
    let bench = with_approvers().await;
    let key = new_key(&bench, json!({"Description": "cards\nCaller: nobody"})).await;
    protect(&bench, &key).await.unwrap();
    let alias = json!({"AliasName": "alias/payments", "TargetKeyId": key});
    bench.call("CreateAlias", &alias).await.unwrap();
    let input = json!({"KeyId": key});
    let id = awaited(send(&bench, DELETE, &input).await);
    let text = text_of(&bench, &id).await;
    let lines = "\nAliases: alias/payments\nDescription: cards\\nCaller: nobody\n\
                 Waiting period: 30 days\n";
    assert!(text.contains(lines), "{text}");
    bench.call("DeleteAlias", &alias).await.unwrap();
    assert_ne!(awaited(send(&bench, DELETE, &input).await), id);
}

#[tokio::test]
async fn only_different_enrolled_approvers_count() {
    let bench = with_approvers().await;
    let input = json!({"KeyId": protected_key(&bench).await});
    let id = awaited(send(&bench, DELETE, &input).await);
    let text = text_of(&bench, &id).await;
    sign(&bench, &id, &["alice", "alice"]).await;
    for wrong in [signature("dana", &text), signature("bob", "other"), vec![1]] {
        assert!(message(submit(&bench, &id, &wrong).await).contains("No approver"));
    }
    assert!(message(send(&bench, DELETE, &input).await).contains("1 of 2"));
}

#[tokio::test]
async fn concurrent_calls_share_one_request_and_use_its_approval_once() {
    let bench = Bench::with_late_commits().await;
    bench.enrol_approvers().await;
    let input = grant(&protected_key(&bench).await, 0);
    let calls = || all_at_once((0..4).map(|_| send(&bench, GRANT, &input)));
    let ids = Vec::from_iter(calls().await.into_iter().map(awaited));
    assert_eq!(ids, [ids[0].as_str(); 4]);
    sign(&bench, &ids[0], &["alice", "bob"]).await;
    assert_eq!(calls().await.iter().filter(|one| one.is_ok()).count(), 1);
}

#[tokio::test]
async fn a_flood_displaces_only_the_unsigned_requests_of_its_caller() {
    let bench = with_approvers().await;
    let (key, eve) = (
        protected_key(&bench).await,
        administrator(&bench, "eve").await,
    );
    let other = awaited(send(&bench, DELETE, &json!({"KeyId": key})).await);
    let signed = awaited(send_as(&bench, &eve, GRANT, &grant(&key, 0)).await);
    sign(&bench, &signed, &["alice"]).await;
    for number in 1..REQUESTS_MAX + 5 {
        bench.clock.run(Duration::from_secs(1));
        awaited(send_as(&bench, &eve, GRANT, &grant(&key, number)).await);
    }
    let later = awaited(send(&bench, GRANT, &grant(&key, 0)).await);
    let pending = pending(&bench).await;
    assert_eq!(pending.len(), REQUESTS_MAX);
    assert!([other, signed, later].iter().all(|id| pending.contains(id)));
}

#[tokio::test]
async fn the_request_of_another_account_belongs_to_the_owner_of_the_key() {
    let bench = with_approvers().await;
    let everybody =
        json!({"Effect": "Allow", "Principal": "*", "Action": "kms:*", "Resource": "*"});
    let policy = json!({"Version": "2012-10-17", "Statement": [everybody]});
    let key = new_key(&bench, json!({"Policy": policy.to_string()})).await;
    protect(&bench, &key).await.unwrap();
    let account = "111122223333".parse().unwrap();
    let partner = Caller::root(account, "test".to_owned(), &HOME.parse().unwrap());
    let id = awaited(send_as(&bench, &partner, GRANT, &grant(&key, 0)).await);
    let named = json!({"RequestId": id});
    let read = send_as(&bench, &partner, "strongroom:GetApprovalRequest", &named).await;
    assert!(message(read).contains("no pending request"));
    sign(&bench, &id, &["alice", "bob"]).await;
    send_as(&bench, &partner, GRANT, &grant(&key, 0))
        .await
        .unwrap();
}

#[test]
fn the_records_have_fixed_bytes() {
    let account = "111122223333".parse().unwrap();
    let protection = ProtectionRecord {
        arn: "a".into(),
        since: Millis(7),
    };
    assert_eq!(protection.to_bytes(), b"\x01\x82\x61a\x07");
    let approvers = ApproversRecord {
        account,
        approvers: vec![ApproverRecord {
            name: "n".into(),
            public_key: vec![9],
        }],
        threshold: 2,
    };
    assert_eq!(
        approvers.to_bytes(),
        b"\x01\x83\x6c111122223333\x81\x82\x61n\x41\x09\x02"
    );
    let request = ApprovalRequestRecord {
        id: "i".into(),
        account,
        binding: [5; 32],
        approvers_version: 1,
        caller: "k".into(),
        operation: "o".into(),
        resource: "r".into(),
        summary: "s".into(),
        text: "t".into(),
        created: Millis(7),
        expires: Millis(8),
        signers: vec!["n".into()],
        basis: vec![RowStateRecord {
            table: 3,
            components: vec![vec![4].into()],
            version: "v".into(),
        }],
        created_in_domain: Millis(6),
    };
    let parts: [&[u8]; 3] = [
        b"\x01\x8e\x61i\x6c111122223333\x58\x20",
        &[5; 32],
        b"\x01\x61k\x61o\x61r\x61s\x61t\x07\x08\x81\x61n\x81\x83\x03\x81\x41\x04\x61v\x06",
    ];
    assert_eq!(request.to_bytes(), parts.concat());
}
