use serde_json::{Value, json};

use super::{Bench, DENIED};

fn statement(effect: &str, action: &str, path: &str) -> Value {
    json!({"Effect": effect, "Action": action, "Resource": format!("arn:aws:ssm:*:*:parameter{path}")})
}

#[tokio::test]
async fn no_spelling_of_a_name_escapes_a_deny() {
    let bench = Bench::new().await;
    let tags = json!([{"Key": "Tier", "Value": "top"}]);
    bench
        .put("a", json!({"Tags": tags, "Overwrite": false}))
        .await
        .unwrap();
    bench.put("b", json!({})).await.unwrap();
    let by_tag = |key: &str| {
        let mut deny = statement("Deny", "ssm:*", "/*");
        deny["Condition"] = json!({"StringEquals": {key: "top"}});
        deny
    };
    let arn = format!("arn:aws:ssm:us-east-1:{}:parameter/a", bench.root().account);
    for deny in [
        statement("Deny", "ssm:*", "/a"),
        by_tag("ssm:resourceTag/Tier"),
        by_tag("aws:ResourceTag/tier"),
    ] {
        let user = bench
            .user_with("app", json!([statement("Allow", "ssm:*", "/*"), deny]))
            .await;
        let call = async |operation, input| bench.ssm_as(&user, operation, input).await;
        for name in ["a", "/a", " /a ", "a:1", &arn, &format!("{arn}:1")] {
            assert_eq!(call("GetParameter", json!({"Name": name})).await, DENIED);
            assert_eq!(
                call("GetParameters", json!({"Names": ["b", name]})).await,
                DENIED
            );
        }
        assert_eq!(
            call("DeleteParameters", json!({"Names": ["b", " a"]})).await,
            DENIED
        );
        let tags = json!({"ResourceType": "Parameter", "ResourceId": arn, "TagKeys": ["Tier"]});
        assert_eq!(call("RemoveTagsFromResource", tags).await, DENIED);
        let listed = bench
            .walk(&user, "GetParametersByPath", json!({"Path": "/"}), "Name")
            .await;
        assert_eq!(listed, json!(["b"]));
    }
}

#[tokio::test]
async fn a_path_omits_exactly_the_children_that_may_not_be_read() {
    let bench = Bench::new().await;
    for name in ["/a/open", "/a/shut"] {
        bench.put(name, json!({})).await.unwrap();
    }
    for (action, expected) in [
        ("ssm:GetParameter", json!(["/a/open"])),
        ("ssm:GetParameters", json!(["/a/open"])),
        ("ssm:GetParametersByPath", json!(["/a/open"])),
        ("ssm:PutParameter", json!(["/a/open", "/a/shut"])),
    ] {
        let policy = [
            statement("Allow", "ssm:GetParametersByPath", "/a"),
            statement("Deny", action, "/a/shut"),
        ];
        let user = bench.user_with("app", json!(policy)).await;
        let input = json!({"Path": "/a", "MaxResults": 1, "WithDecryption": true});
        assert_eq!(
            bench
                .walk(&user, "GetParametersByPath", input, "Name")
                .await,
            expected
        );
    }
}

#[tokio::test]
async fn each_decryption_needs_permission_and_an_enabled_key() {
    let bench = Bench::new().await;
    let user = bench
        .user_with("app", json!([statement("Allow", "ssm:*", "/*")]))
        .await;
    for tier in ["Standard", "Advanced"] {
        let key = bench.call("CreateKey", &json!({})).await.unwrap()["KeyMetadata"]["KeyId"].take();
        bench
            .put(tier, json!({"Tier": tier, "KeyId": key, "Value": "CANARY"}))
            .await
            .unwrap();
        // A new version keeps the key and the tier.
        bench.put(tier, json!({"Value": "CANARY"})).await.unwrap();
        assert_eq!(bench.get(tier).await, Ok(json!("CANARY")));
        let input = json!({"Name": tier, "WithDecryption": true});
        assert_eq!(bench.ssm_as(&user, "GetParameter", input).await, DENIED);
        bench
            .call("DisableKey", &json!({"KeyId": key}))
            .await
            .unwrap();
        assert_eq!(bench.get(tier).await, Err("InvalidKeyId"));
        let encrypted = bench
            .ssm_as(&user, "GetParameter", json!({"Name": tier}))
            .await;
        assert!(!encrypted.unwrap().to_string().contains("CANARY"));
    }
}

#[tokio::test]
async fn a_deny_of_all_other_resources_hides_no_child() {
    let bench = Bench::new().await;
    bench.put("/a/b/c", json!({})).await.unwrap();
    let others = json!({"Effect": "Deny", "Action": "ssm:*", "NotResource": "arn:aws:ssm:*:*:parameter/a/*"});
    let user = bench
        .user_with("app", json!([statement("Allow", "ssm:*", "/*"), others]))
        .await;
    let input = json!({"Path": "/a/", "Recursive": true});
    assert_eq!(
        bench
            .walk(&user, "GetParametersByPath", input, "Name")
            .await,
        json!(["/a/b/c"])
    );
}

#[tokio::test]
async fn not_action_hides_only_the_children_that_it_singles_out() {
    let bench = Bench::new().await;
    for name in ["open", "shut"] {
        let tags = json!({"Tags": [{"Key": "door", "Value": name}], "Overwrite": false});
        bench.put(&format!("/a/{name}"), tags).await.unwrap();
    }
    let arn = |path| format!("arn:aws:ssm:*:*:parameter{path}");
    let when = |operator: &str, key: &str, value| json!({"Resource": "*", "Condition": {operator: {key: value}}});
    let deny = |mut scope: Value| {
        scope["Effect"] = json!("Deny");
        scope["NotAction"] = json!(["ssm:GetParametersByPath", "kms:Decrypt"]);
        scope
    };
    for (scope, count) in [
        (json!({"Resource": arn("/*")}), 2),
        (json!({"Resource": [arn("/a"), arn("/a/*")]}), 0),
        (json!({"Resource": arn("/a*")}), 0),
        (json!({"NotResource": "arn:aws:s3:::*"}), 2),
        (json!({"NotResource": arn("/*n")}), 1),
        (when("StringEquals", "aws:RequestedRegion", "us-east-1"), 2),
        (json!({"Resource": [arn("/"), arn("/a/shut")]}), 1),
        (json!({"NotResource": arn("/a/open")}), 1),
        (when("StringEquals", "ssm:resourceTag/door", "shut"), 1),
        (when("StringNotEquals", "aws:ResourceTag/door", "open"), 1),
        (json!({"Resource": arn("/a/*")}), 0),
    ] {
        let policy = json!([
            statement("Allow", "ssm:*", "/*"),
            deny(json!({"Resource": "*"})),
            deny(scope)
        ]);
        let user = bench.user_with("app", policy.clone()).await;
        let input = json!({"Path": "/a/", "WithDecryption": true});
        let page = bench
            .ssm_as(&user, "GetParametersByPath", input)
            .await
            .unwrap();
        assert_eq!(
            page["Parameters"].as_array().unwrap().len(),
            count,
            "{policy}"
        );
        assert_eq!(page["OmittedByDeny"] == true, count < 2, "{policy}");
        assert_eq!(page.to_string().contains("shut"), count == 2, "{policy}");
    }
}

#[tokio::test]
async fn an_omission_reveals_neither_position_nor_properties() {
    let bench = Bench::new().await;
    let names = ["/a/1", "/a/2", "/a/3"];
    for name in names {
        bench.put(name, json!({})).await.unwrap();
    }
    for hidden in names {
        let policy = [
            statement("Allow", "ssm:*", "/*"),
            statement("Deny", "ssm:*", hidden),
        ];
        let user = bench.user_with("app", json!(policy)).await;
        let read = async |input| {
            bench
                .ssm_as(&user, "GetParametersByPath", input)
                .await
                .unwrap()
        };
        let first = read(json!({"Path": "/a", "MaxResults": 1})).await;
        let last = read(json!({"Path": "/a", "NextToken": first["NextToken"]})).await;
        let filter = json!({"Key": "Type", "Values": ["String"]});
        let filtered = read(json!({"Path": "/a", "ParameterFilters": [filter]})).await;
        let other = read(json!({"Path": "/b"})).await;
        assert_eq!(
            [first, last, filtered, other].map(|page| page["OmittedByDeny"] == true),
            [false, true, true, false]
        );
    }
}
