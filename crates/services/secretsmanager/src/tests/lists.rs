use std::time::Duration;

use serde_json::{Value, json};

use super::{put, token};
use crate::workbench::Bench;

/// Returns `member` of every item of a list, which is read in pages of one.
async fn all(
    bench: &Bench,
    operation: &str,
    mut input: Value,
    [list, member]: [&str; 2],
) -> Vec<String> {
    let mut found = Vec::new();
    input["MaxResults"] = 1.into();
    loop {
        let mut page = bench.secrets(operation, input.clone()).await.unwrap();
        let items = page[list].as_array().unwrap().iter();
        found.extend(items.map(|item| item[member].as_str().unwrap().to_owned()));
        input["NextToken"] = page["NextToken"].take();
        if input["NextToken"].is_null() {
            return found;
        }
    }
}

async fn check(bench: &Bench, input: Value, expected: &str) {
    let names = all(bench, "ListSecrets", input.clone(), ["SecretList", "Name"]).await;
    assert_eq!(names.join(" "), expected, "{input}");
}

#[tokio::test]
async fn lists_are_filtered_and_ordered_and_follow_changes() {
    let mut bench = Bench::new().await;
    check(&bench, json!({}), "").await;
    for (name, description, team) in [
        ("prod/db", "Main database", "a"),
        ("dev/db", "Old data-base", "ab"),
        ("prod/api", "", "b"),
    ] {
        let input = json!({"Name": name, "Description": description, "Tags": [{"Key": "team", "Value": team}]});
        bench.secrets("CreateSecret", input).await.unwrap();
        bench.clock.run(Duration::from_secs(1));
    }
    for (key, values, expected) in [
        ("name", json!(["prod"]), "prod/db prod/api"),
        ("name", json!(["Prod", "db"]), ""),
        ("name", json!(["prod", "dev", "!prod/a"]), "prod/db dev/db"),
        ("name", json!(["!prod"]), "dev/db"),
        ("description", json!(["DATA"]), "prod/db dev/db"),
        ("description", json!(["base"]), "dev/db"),
        ("description", json!(["main data"]), "prod/db"),
        ("tag-key", json!(["te"]), "prod/db dev/db prod/api"),
        ("tag-value", json!(["a"]), "prod/db dev/db"),
        ("owning-service", json!(["rds"]), ""),
        ("all", json!(["DB old"]), "dev/db"),
    ] {
        let filters = json!([{"Key": key, "Values": values}]);
        check(&bench, json!({"Filters": filters}), expected).await;
        let reversed: Vec<&str> = expected.split(' ').rev().collect();
        check(
            &bench,
            json!({"Filters": filters, "SortOrder": "desc"}),
            &reversed.join(" "),
        )
        .await;
    }
    check(&bench, json!({"SortBy": "name"}), "dev/db prod/api prod/db").await;
    bench
        .secrets("DeleteSecret", json!({"SecretId": "prod/db"}))
        .await
        .unwrap();
    for _ in 0..2 {
        check(&bench, json!({}), "dev/db prod/api").await;
        let input = json!({"IncludePlannedDeletion": true, "SortBy": "last-changed-date"});
        check(&bench, input, "dev/db prod/api prod/db").await;
        bench.restart().await;
    }
}

#[tokio::test]
async fn a_token_continues_only_its_own_list() {
    let bench = Bench::new().await;
    for name in ["a", "b"] {
        bench.create_secret(name, "one").await;
    }
    let token = bench
        .secrets("ListSecrets", json!({"MaxResults": 1}))
        .await
        .unwrap()["NextToken"]
        .take();
    for input in [
        json!({"NextToken": token, "SortBy": "name"}),
        json!({"NextToken": "garbage"}),
    ] {
        assert_eq!(
            bench.secrets("ListSecrets", input).await,
            Err("InvalidNextTokenException")
        );
    }
}

#[tokio::test]
async fn versions_are_listed_newest_first() {
    let bench = Bench::new().await;
    bench
        .secrets("CreateSecret", json!({"Name": "s"}))
        .await
        .unwrap();
    for number in 1..=3 {
        put(&bench, number, "a", Value::Null).await.unwrap();
    }
    for (deprecated, expected) in [(false, vec![3, 2]), (true, vec![3, 2, 1])] {
        let input = json!({"SecretId": "s", "IncludeDeprecated": deprecated});
        let ids = all(
            &bench,
            "ListSecretVersionIds",
            input,
            ["Versions", "VersionId"],
        )
        .await;
        assert_eq!(ids, expected.into_iter().map(token).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn long_descriptions_and_long_lists_are_searched_completely() {
    let bench = Bench::new().await;
    for number in 0..300 {
        bench
            .secrets("CreateSecret", json!({"Name": format!("{number:03}")}))
            .await
            .unwrap();
    }
    let input = json!({"Name": "long", "Description": "a ".repeat(1000) + "zebra"});
    bench.secrets("CreateSecret", input).await.unwrap();
    for key in ["description", "all"] {
        check(
            &bench,
            json!({"Filters": [{"Key": key, "Values": ["zeb"]}]}),
            "long",
        )
        .await;
    }
}
