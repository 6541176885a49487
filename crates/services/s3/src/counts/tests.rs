use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;
use strongroom_aws::s3::admission::{KeyCount, ObjectCounts, Versioning};
use strongroom_aws::s3::moving::MoveTask;
use strongroom_core::dependents;
use strongroom_core::storage::key::Key;

use super::*;
use crate::admission::to_gateway_bucket;
use crate::adoption::{Adoption, adopt};

strongroom_workbench::bench!(crate::DEFINITION, strongroom_service_kms::DEFINITION);

impl Bench {
    /// Adopts the bucket `orders` in us-east-1.
    async fn with_adopted_bucket() -> Self {
        let bench = Self::new().await;
        let adoption = Adoption {
            name: "orders".to_owned(),
            id: None,
            account: bench.root().account.to_string(),
            region: "us-east-1".to_owned(),
            versioning: Versioning::Never,
        };
        assert!(adopt(&bench.core, adoption).await.is_ok());
        bench
    }

    async fn new_key(&self, region: &str) -> Arc<Key> {
        let created = self.call_in(region, "CreateKey", &json!({})).await.unwrap();
        let arn = created["KeyMetadata"]["Arn"].as_str().unwrap();
        let region = region.parse().unwrap();
        let key = dependents::resolve_key(&self.core, self.root().account, &region, arn);
        key.unwrap().unwrap()
    }

    async fn report(&self, finished: BTreeMap<String, Option<ObjectCounts>>) -> Tasks {
        let report = ExchangeCounts {
            gateway: "gateway".to_owned(),
            running: BTreeSet::new(),
            finished,
        };
        exchange(&self.core, "folder", report).await
    }
}

#[tokio::test]
async fn an_adopted_bucket_is_counted_once_under_each_key_of_its_region() {
    let bench = Bench::with_adopted_bucket().await;
    let bucket = bench.core.records.bucket("orders").unwrap().unwrap();
    let check = async |keys: &[Arc<Key>], expected: &[usize]| {
        let found = dependents::find(&bench.core, None, keys).await.unwrap();
        let count = |key: &Arc<Key>| found[&key.arn].groups.iter().map(|it| it.count).sum();
        assert_eq!(keys.iter().map(count).collect::<Vec<usize>>(), expected);
    };
    let mut keys = Vec::new();
    for region in ["us-east-1", "us-east-1", "us-east-1", "eu-west-1"] {
        keys.push(bench.new_key(region).await);
    }
    let used = crate::dependents::used_key(&bucket.record, keys[0].arn.clone());
    used.remember(&bench.core).await;
    for (key, expected) in keys.chunks(1).zip([1, 1, 1, 0]) {
        check(key, &[expected]).await;
    }

    // A search for many keys counts only under those that are known, or are no longer enabled.
    let input = json!({"KeyId": keys[1].arn});
    bench.call("ScheduleKeyDeletion", &input).await.unwrap();
    keys[1] = bench.core.records.key(&keys[1].name).unwrap().unwrap();
    check(&keys, &[1, 1, 0, 0]).await;
}

#[tokio::test]
async fn the_end_of_a_move_discards_the_last_count_even_if_nothing_has_moved() {
    let bench = Bench::with_adopted_bucket().await;
    let core = &bench.core;
    let bucket = to_gateway_bucket(&core.records.bucket("orders").unwrap().unwrap());
    let questions = [Question {
        bucket: bucket.clone(),
        key_arn: "old".to_owned(),
        phase: Phase::Unscheduled,
    }];
    let answer = async || ask(core, Purpose::Watch, &questions).await[0];
    answer().await;
    let id = bench.report(BTreeMap::new()).await.counts.remove(0).id;
    let counts = ObjectCounts {
        keys: [("old".to_owned(), KeyCount::default())].into(),
        unreadable: 0,
    };
    bench.report([(id, Some(counts))].into()).await;
    assert!(matches!(answer().await, Answer::Counted(_)));

    let task = MoveTask {
        id: "move".to_owned(),
        bucket,
        source: "old".to_owned(),
        destination: "new".to_owned(),
    };
    let mover = Mover {
        caller: bench.root(),
        source: strongroom_core::request::nested::source(strongroom_aws::s3::PRINCIPAL),
    };
    let now = core.env.clock.monotonic();
    let id = with_moves(core, |moves| moves.renew(now, task, (String::new(), mover)));
    report_move(core, &id.unwrap(), 0, Some(MoveEnd::default()));
    assert_eq!(answer().await, Answer::Counting);
}
