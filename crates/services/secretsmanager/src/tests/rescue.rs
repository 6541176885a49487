//! The deletions that 0.7.0 schedules when a Vault client deletes a secret's last version.

use serde_json::{Value, json};
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::repository::Changes;
use strongroom_workbench::DAY;

use super::{describe, put, read, stored_values};
use crate::queries::SecretQueries;
use crate::records::secrets::DeletionRecord;
use crate::repository::SecretRecords;
use crate::timers;
use crate::workbench::Bench;

/// Returns a bench with the secret `s`, whose deletion is scheduled. Each of its two versions was
/// deleted so many milliseconds earlier, or is destroyed.
async fn with_stored(earlier: [Option<i64>; 2]) -> Bench {
    let bench = Bench::new().await;
    let arn = bench.create_secret("s", "one").await;
    put(&bench, 2, "two", Value::Null).await.unwrap();
    let (records, now) = (&bench.core.records, bench.core.env.clock.now());
    let secret = records.secret_with_arn(&arn).unwrap().unwrap();
    let mut record = secret.record.clone();
    let (requested, due): (Millis, _) = (now.into(), now.plus(30 * DAY).into());
    record.deletion = Some(DeletionRecord { requested, due });
    for (version, earlier) in record.versions.iter_mut().zip(earlier) {
        version.deleted = earlier.map(|earlier| Millis(requested.0 - earlier));
    }
    crate::versions::destroy(&mut record, |_, version| version.deleted.is_none());
    let changes = records.change_secret(Changes::default(), Some(&secret), Some(&record));
    records.commit(changes.unwrap()).await.unwrap();
    bench
}

#[tokio::test]
async fn the_date_destroys_only_a_secret_whose_deletion_was_asked_for() {
    for (earlier, kept) in [
        ([Some(5), Some(0)], 2),
        // The version whose deletion scheduled it was destroyed afterwards.
        ([Some(5), None], 1),
        // DeleteSecret came after both.
        ([Some(9), Some(5)], 0),
    ] {
        let bench = with_stored(earlier).await;
        bench.clock.run(31 * DAY);
        for _ in 0..2 {
            timers::run_due(&bench.core).await.unwrap();
        }
        assert_eq!(stored_values(&bench), kept, "{earlier:?}");
    }
}

#[tokio::test]
async fn a_rescued_secret_is_listed_before_its_date_and_stays_unreadable() {
    let bench = with_stored([Some(5), Some(0)]).await;
    timers::tick(&bench.core).await.unwrap();
    assert_eq!(describe(&bench).await["DeletedDate"], Value::Null);
    let listed = bench.secrets("ListSecrets", json!({})).await.unwrap();
    assert_eq!(listed["SecretList"][0]["Name"], "s");
    for stage in ["AWSCURRENT", "AWSPREVIOUS"] {
        assert_eq!(read(&bench, stage).await, Err("ResourceNotFoundException"));
    }
}
