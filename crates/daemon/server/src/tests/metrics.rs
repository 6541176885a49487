use serde_json::json;
use strongroom_core::metrics::{CacheName, CommitResult};

use crate::workbench::Bench;

#[tokio::test]
async fn what_a_call_looks_up_and_commits_is_counted() {
    let bench = Bench::new().await;
    let metrics = &bench.core.metrics;
    let hits = || metrics.hits(CacheName::Keys);
    let misses = || metrics.misses(CacheName::Keys);
    let commits = || metrics.commits(CommitResult::Committed);
    let before = commits();
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    assert_eq!(commits() - before, 1);
    let input = json!({"KeyId": made["KeyMetadata"]["KeyId"]});
    bench.call("DescribeKey", &input).await.unwrap();
    let (hits_before, misses_before) = (hits(), misses());
    assert_eq!(misses_before, 1);
    bench.call("DescribeKey", &input).await.unwrap();
    assert_eq!((hits() - hits_before, misses()), (1, misses_before));
    assert_eq!(commits() - before, 1);
}
