use serde_json::{Value, json};

use super::SERVICE;
use crate::workbench::Bench;

async fn call(bench: &Bench, operation: &str, input: &Value) -> Result<Value, &'static str> {
    let result = bench
        .json_with(&bench.root(), "us-east-1", &SERVICE, operation, input)
        .await;
    result.map_err(|refusal| refusal.exception.name())
}

/// Checks the resources of all pages.
async fn check(bench: &Bench, mut input: Value, expected: &[&Value]) {
    let mut found = Vec::new();
    while input["PaginationToken"] != "" {
        let mut page = call(bench, "GetResources", &input).await.unwrap();
        let resources = page["ResourceTagMappingList"].as_array().unwrap().iter();
        found.extend(resources.map(|resource| resource["ResourceARN"].clone()));
        input["PaginationToken"] = page["PaginationToken"].take();
    }
    assert_eq!(found.iter().collect::<Vec<_>>(), expected, "{input}");
}

#[tokio::test]
async fn keys_and_secrets_are_found_by_their_current_tags() {
    let bench = Bench::new().await;
    check(&bench, json!({}), &[]).await;
    let tagged = json!({"Tags": [{"TagKey": "team", "TagValue": "a"}]});
    let key = &bench.call("CreateKey", &tagged).await.unwrap()["KeyMetadata"]["Arn"].take();
    bench
        .call_as("111122223333", "CreateKey", &tagged)
        .await
        .unwrap();
    bench.create_secret("untagged", "one").await;
    let create = async |name, tags| {
        let created = bench
            .secrets("CreateSecret", json!({"Name": name, "Tags": tags}))
            .await;
        created.unwrap()["ARN"].take()
    };
    let a = &create("a", json!([{"Key": "team", "Value": "b"}, {"Key": "env"}])).await;
    let b = &create("b/c", json!([{"Key": "team", "Value": "a"}])).await;
    let filter = |values| json!([{"Key": "team", "Values": values}]);
    check(&bench, json!({"ResourcesPerPage": 1}), &[key, a, b]).await;
    check(
        &bench,
        json!({"ResourcesPerPage": 1, "TagFilters": filter(json!(["a", "b"]))}),
        &[key, a, b],
    )
    .await;
    check(
        &bench,
        json!({"TagFilters": filter(json!(["a"]))}),
        &[key, b],
    )
    .await;
    check(
        &bench,
        json!({"TagFilters": [{"Key": "team"}, {"Key": "env"}]}),
        &[a],
    )
    .await;
    check(&bench, json!({"ResourceTypeFilters": ["kms:key"]}), &[key]).await;
    check(
        &bench,
        json!({"ResourceARNList": [b, key, "other"]}),
        &[b, key],
    )
    .await;
    assert_eq!(
        call(&bench, "GetTagKeys", &json!({})).await.unwrap()["TagKeys"],
        json!(["env", "team"])
    );
    bench
        .call("UntagResource", &json!({"KeyId": key, "TagKeys": ["team"]}))
        .await
        .unwrap();
    bench
        .secrets(
            "DeleteSecret",
            json!({"SecretId": b, "ForceDeleteWithoutRecovery": true}),
        )
        .await
        .unwrap();
    check(&bench, json!({}), &[a]).await;
    let values = call(&bench, "GetTagValues", &json!({"Key": "team"})).await;
    assert_eq!(values.unwrap()["TagValues"], json!(["b"]));
}

#[tokio::test]
async fn input_that_cannot_be_honoured_is_refused() {
    let bench = Bench::new().await;
    for input in [
        json!({"ResourceTypeFilters": ["s3"]}),
        json!({"ResourcesPerPage": 0}),
        json!({"TagsPerPage": 99}),
        json!({"PaginationToken": "garbage"}),
        json!({"TagFilters": [{"Values": ["a"]}]}),
        json!({"ExcludeCompliantResources": true}),
        json!({"ResourceARNList": ["a"], "ResourcesPerPage": 1}),
    ] {
        assert_eq!(
            call(&bench, "GetResources", &input).await,
            Err("InvalidParameterException"),
            "{input}"
        );
    }
}
