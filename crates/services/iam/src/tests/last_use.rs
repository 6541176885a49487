use std::time::Duration;

use strongroom_aws::sigv4::Credentials;
use strongroom_core::storage::records::{Millis, Record};
use strongroom_core::timers;
use strongroom_core::usage::credentials::CredentialUsageRecord;
use strongroom_core::usage::last_use::FLUSH_INTERVAL;
use strongroom_store::{Name, Table};

use super::{done, new_key, root, signer};
use crate::workbench::Bench;

const DAVE: (&str, &str) = ("UserName", "dave");
const ROLE: (&str, &str) = ("RoleName", "deploy");
const TRUST: &str = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRole",
    "Principal":{"AWS":"arn:aws:iam::000000000000:user/dave"}}}"#;

/// Runs a tick after `time`, and returns the version of the stored use of `id`.
async fn version_after(bench: &Bench, time: Duration, id: &str) -> Option<u64> {
    bench.clock.run(time);
    timers::flush_usage_if_due(&bench.core).await;
    let name = Name::new(Table::CredentialUsage, &[id.as_bytes()]);
    let stored = bench.core.records.read::<CredentialUsageRecord>(&name);
    stored.unwrap().map(|stored| stored.version)
}

#[tokio::test]
async fn a_first_use_is_stored_at_once_later_ones_in_batches_and_nothing_while_idle() {
    let mut bench = Bench::new().await;
    done(&bench, &[("CreateUser", &[DAVE])]).await;
    let key = new_key(&bench, "dave").await;
    let id = ("AccessKeyId", key.0.as_str());
    signer(&bench, &key).await.unwrap();
    let first = version_after(&bench, Duration::ZERO, &key.0).await;
    assert!(first.is_some());
    for _ in 0..10 {
        signer(&bench, &key).await.unwrap();
        assert_eq!(
            version_after(&bench, Duration::from_secs(1), &key.0).await,
            first
        );
    }
    let second = version_after(&bench, FLUSH_INTERVAL, &key.0).await;
    assert!(second > first);
    assert_eq!(version_after(&bench, FLUSH_INTERVAL, &key.0).await, second);

    signer(&bench, &key).await.unwrap();
    bench.restart().await;
    let used = root(&bench, "GetAccessKeyLastUsed", &[id]).await.unwrap();
    assert_eq!(used.one("LastUsedDate"), "2027-01-15T08:01:10Z");

    signer(&bench, &key).await.unwrap();
    done(&bench, &[("DeleteAccessKey", &[DAVE, id])]).await;
    assert_eq!(version_after(&bench, FLUSH_INTERVAL, &key.0).await, None);
    assert_eq!(bench.core.signers.uses.count(), 0);
}

#[tokio::test]
async fn a_role_is_used_when_it_is_assumed_and_when_its_session_signs() {
    let mut bench = Bench::new().await;
    let role = [ROLE, ("AssumeRolePolicyDocument", TRUST)];
    done(&bench, &[("CreateUser", &[DAVE]), ("CreateRole", &role)]).await;
    let created = root(&bench, "GetRole", &[ROLE]).await.unwrap();
    let check = async |bench: &Bench, expected: &[&str]| {
        let role = root(bench, "GetRole", &[ROLE]).await.unwrap();
        let all = root(bench, "GetAccountAuthorizationDetails", &[])
            .await
            .unwrap();
        assert_eq!(role.all("LastUsedDate"), expected);
        assert_eq!(all.all("LastUsedDate"), expected);
    };
    check(&bench, &[]).await;
    let input = [("RoleArn", created.one("Arn")), ("RoleSessionName", "job")];
    let session = bench
        .query_with(
            &bench.user("dave"),
            &crate::sts::SERVICE,
            "AssumeRole",
            &input,
        )
        .await
        .unwrap();
    check(&bench, &["2027-01-15T08:00:00Z"]).await;

    bench.clock.run(Duration::from_secs(5));
    let credentials = Credentials {
        access_key_id: session.one("AccessKeyId"),
        secret_access_key: session.one("SecretAccessKey").as_bytes(),
        session_token: Some(session.one("SessionToken")),
    };
    bench.signed(&credentials).await.unwrap().unwrap();
    bench.restart().await;
    check(&bench, &["2027-01-15T08:00:05Z"]).await;

    done(&bench, &[("DeleteRole", &[ROLE]), ("CreateRole", &role)]).await;
    check(&bench, &[]).await;
    assert_eq!(
        version_after(&bench, Duration::ZERO, created.one("RoleId")).await,
        None
    );
}

#[test]
fn a_use_has_fixed_bytes_and_is_the_tuple_that_released_nodes_exchange() {
    let record = CredentialUsageRecord {
        time: Millis(5),
        service: "s3".to_owned(),
        region: "us-east-1".to_owned(),
    };
    let bytes = b"\x01\x83\x05\x62s3\x69us-east-1";
    assert_eq!(record.to_bytes(), bytes);
    let tuple = minicbor::to_vec((Millis(5), "s3", "us-east-1")).unwrap();
    assert_eq!(minicbor::to_vec(&record).unwrap(), tuple);
    assert_eq!(CredentialUsageRecord::from_bytes(bytes), Ok(record));
}
