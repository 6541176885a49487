use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;
use strongroom_base::UnixMillis;
use strongroom_core::storage::repository::views::View;

use super::Bench;
use crate::index::{NameIndex, Names};
use crate::name::ParameterName;
use crate::records::{Kind, ParameterRecord, Tier, Version};

fn index_of(paths: impl IntoIterator<Item = String>) -> NameIndex {
    let mut index = NameIndex::default();
    let place = (
        "111111111111".parse().unwrap(),
        "us-east-1".parse().unwrap(),
    );
    for path in paths {
        index.insert(ParameterRecord {
            name: ParameterName::at(&place, &path),
            is_rooted: true,
            id: [0; 16],
            latest: Version {
                number: 1,
                kind: Kind::String,
                tier: Tier::Standard,
                value: String::new(),
                description: String::new(),
                allowed_pattern: String::new(),
                written: UnixMillis(0).into(),
                writer: String::new(),
            },
            labels: [].into(),
            tags: Vec::new(),
            keys: [].into(),
            marks: Vec::new(),
        });
    }
    index
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn the_index_agrees_with_a_scan(
        names in btree_set("[a.]{1,2}(/[a.]{1,2}){0,2}", 0..40),
        sets in vec((0..3_usize, "([a.]/){0,2}a?"), 1..3),
        after in "[a./]{0,3}",
        limit in 1..8_usize,
    ) {
        let kinds = [Names::One, Names::Children, Names::Prefixed];
        let sets = Vec::from_iter(sets.into_iter().map(|(kind, text)| kinds[kind](text)));
        let found = index_of(names.clone()).find(&sets, &after, limit);
        let is_wanted = |name: &String| *name > after && sets.iter().any(|set| set.contains(name));
        prop_assert_eq!(found, Vec::from_iter(names.into_iter().filter(is_wanted).take(limit)));
    }
}

#[tokio::test]
async fn contains_ignores_case() {
    let bench = Bench::new().await;
    for name in ["/Shop/db", "/other"] {
        bench.put(name, json!({})).await.unwrap();
    }
    let filter = json!({"Key": "Name", "Option": "Contains", "Values": ["shop/D"]});
    let input = json!({"ParameterFilters": [filter]});
    let found = bench
        .walk(&bench.root(), "DescribeParameters", input, "Name")
        .await;
    assert_eq!(found, json!(["/Shop/db"]));
}

#[tokio::test]
async fn a_filter_searches_past_many_other_names() {
    let bench = Bench::new().await;
    for number in 100..240 {
        let kind = if number % 70 == 23 {
            "StringList"
        } else {
            "String"
        };
        bench
            .put(&format!("/a/{number}"), json!({"Type": kind}))
            .await
            .unwrap();
    }
    let filters = json!([{"Key": "Type", "Values": ["StringList"]}]);
    let input = json!({"Path": "/a", "ParameterFilters": filters, "MaxResults": 1});
    let found = bench
        .walk(&bench.root(), "GetParametersByPath", input.clone(), "Name")
        .await;
    assert_eq!(found, json!(["/a/163", "/a/233"]));
    let token = bench.ssm("GetParametersByPath", input).await.unwrap()["NextToken"].take();
    let foreign = json!({"Path": "/a", "NextToken": token});
    assert_eq!(
        bench.ssm("GetParametersByPath", foreign).await,
        Err("InvalidNextToken")
    );
}
