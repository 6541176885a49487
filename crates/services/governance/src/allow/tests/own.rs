use std::time::Duration;

use serde_json::{Value, json};

use super::{Team, change, check};

impl Team {
    async fn as_dave(&self, operation: &str, input: Value) -> Result<Value, String> {
        self.call(&self.bench.user("dave"), operation, input).await
    }

    async fn own_names(&self) -> Vec<String> {
        let own = self.as_dave("DescribeOwnAccess", json!({})).await.unwrap();
        let permissions = own["Permissions"].as_array().unwrap().iter();
        permissions
            .map(|held| held["Name"].as_str().unwrap().to_owned())
            .collect()
    }

    async fn names_below(&self, kind: &str, prefix: &str) -> Result<Vec<Value>, String> {
        let (mut names, mut input) = (Vec::new(), json!({"Type": kind, "Prefix": prefix}));
        loop {
            let mut page = self.as_dave("ListOwnNames", input.clone()).await?;
            names.append(page["Names"].as_array_mut().unwrap());
            input["Marker"] = page["NextMarker"].take();
            if input["Marker"].is_null() {
                return Ok(names);
            }
        }
    }

    async fn write_statement(&self, effect: &str, action: &str, resource: &str) {
        let statement = json!({"Effect": effect, "Action": action, "Resource": resource});
        let document = json!({"Version": "2012-10-17", "Statement": statement}).to_string();
        let parameters = [
            ("UserName", "dave"),
            ("PolicyName", effect),
            ("PolicyDocument", &document),
        ];
        self.iam("PutUserPolicy", &parameters).await;
    }
}

#[tokio::test]
async fn a_caller_learns_only_the_names_that_allow_gave_and_that_are_in_effect() {
    let team = Team::new().await;
    team.write_statement("Allow", "secretsmanager:GetSecretValue", "*")
        .await;
    assert!(team.own_names().await.is_empty());

    team.root("AddPrincipal", json!({"Type": "group", "Name": "shop"}))
        .await;
    team.root("AddGroupMember", json!({"Group": "shop", "User": "dave"}))
        .await;
    let mut of_group = change("parameter", "/shop/*");
    of_group["Principal"] = "shop".into();
    let mut temporary = change("key", "orders");
    temporary["DurationSeconds"] = 60.into();
    let mut future = change("secret", "later");
    future["Future"] = true.into();
    for input in [change("secret", "shop/db"), of_group, temporary, future] {
        team.root("AllowAccess", input).await;
    }
    assert_eq!(
        team.own_names().await,
        ["alias/orders", "shop/db", "/shop/*"]
    );

    team.bench.run(Duration::from_secs(61)).await;
    team.write_statement("Deny", "secretsmanager:*", "*").await;
    assert_eq!(team.own_names().await, ["/shop/*"]);
}

#[tokio::test]
async fn a_prefix_lists_its_usable_names_only_to_its_holder() {
    let team = Team::new().await;
    team.write_statement("Allow", "secretsmanager:GetSecretValue", "*")
        .await;
    let before = team.names_below("secret", "shop/*").await.unwrap_err();
    check(&before, "AccessDenied");
    for (kind, prefix) in [("secret", "shop/*"), ("parameter", "/shop/*")] {
        team.root("AllowAccess", change(kind, prefix)).await;
    }
    for (kind, prefix) in [
        ("secret", "shopping/*"),
        ("secret", "absent/*"),
        ("secret", "shop*"),
        ("secret", "/*"),
        ("parameter", "/*"),
        ("key", "shop/*"),
    ] {
        assert_eq!(team.names_below(kind, prefix).await.unwrap_err(), before);
    }
    assert_eq!(
        team.names_below("parameter", "/shop/*").await.unwrap(),
        ["/shop/db"]
    );

    let hidden = "arn:aws:secretsmanager:*:*:secret:shop/db*";
    team.write_statement("Deny", "secretsmanager:*", hidden)
        .await;
    let names = Vec::from_iter((0..120).map(|number| format!("shop/n{number:03}")));
    for name in &names {
        team.root("secretsmanager:CreateSecret", json!({"Name": name}))
            .await;
    }
    assert_eq!(team.names_below("secret", "shop/*").await.unwrap(), names);
}

#[tokio::test]
async fn an_administrator_of_an_unlisted_account_is_denied_only_the_status() {
    let team = Team::new().await;
    let own = team.as_dave("DescribeOwnAccess", json!({})).await.unwrap();
    for action in ["kms:ListKeys", "iam:ListUsers", "cloudwatch:DescribeAlarms"] {
        check(&own["DeniedActions"].to_string(), action);
    }
    team.write_statement("Allow", "*", "*").await;
    let own = team.as_dave("DescribeOwnAccess", json!({})).await.unwrap();
    assert_eq!(
        own["DeniedActions"],
        json!(["strongroom:DescribeClusterStatus"])
    );
    let refusal = team.as_dave("DescribeClusterStatus", json!({})).await;
    check(&refusal.unwrap_err(), "status_accounts");
}

#[tokio::test]
async fn a_row_names_the_permissions_behind_it() {
    let team = Team::new().await;
    for name in ["shop/*", "shop/db", "shopping/db"] {
        team.root("AllowAccess", change("secret", name)).await;
    }
    for (name, is_prefix_only, expected) in [
        ("shop/db", false, &["shop/*", "shop/db"][..]),
        ("shop/*", true, &["shop/*"]),
    ] {
        let resource = json!({"Type": "secret", "Name": name});
        let input = json!({"Resource": resource, "PrefixOnly": is_prefix_only, "Limit": 1});
        let page = team.root("ListEffectiveAccess", input).await;
        let rows = page["Access"].as_array().unwrap().iter();
        let of_dave = rows.filter(|row| row["Principal"] == "user/dave");
        let sources = of_dave.flat_map(|row| row["Permissions"].as_array().unwrap());
        let names = sources.map(|held| {
            assert_eq!(held["Holder"], "user/dave");
            held["Name"].as_str().unwrap()
        });
        assert_eq!(Vec::from_iter(names), expected);
    }
}

#[tokio::test]
async fn a_rule_denies_a_stranger_before_the_handler_runs() {
    let team = Team::new().await;
    // The handlers refuse these inputs before they look at the caller.
    let input = json!({"Principal": "dave", "Resources": []});
    for operation in ["AllowAccess", "RevokeAccess"] {
        let root = team.bench.root();
        let invalid = team.call(&root, operation, input.clone()).await;
        assert!(invalid.unwrap_err().contains("Specify either Resources"));
        assert!(!team.can(operation, input.clone()).await);
    }
}
