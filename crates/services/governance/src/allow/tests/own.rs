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
        self.write_own_policy(effect, statement).await;
    }

    async fn write_own_policy(&self, name: &str, statements: Value) {
        let document = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
        let parameters = [
            ("UserName", "dave"),
            ("PolicyName", name),
            ("PolicyDocument", &document),
        ];
        self.iam("PutUserPolicy", &parameters).await;
    }

    /// Returns the ARN of a resource that is written as `SERVICE:RESOURCE`.
    fn arn_of(&self, resource: &str) -> String {
        let account = self.bench.root().account;
        match resource.split_once(':') {
            None if resource == "key" => self.key.clone(),
            None => resource.to_owned(),
            Some(("iam", rest)) => format!("arn:aws:iam::{account}:{rest}"),
            Some((service, rest)) => format!("arn:aws:{service}:us-east-1:{account}:{rest}"),
        }
    }

    async fn denied_actions(&self, resource: &str, actions: Option<[&str; 1]>) -> Vec<Value> {
        let input = json!({"Checks": [{"Resource": self.arn_of(resource), "Actions": actions}]});
        let own = self.as_dave("DescribeOwnAccess", input).await.unwrap();
        let denied = own["Results"][0]["DeniedActions"].as_array();
        denied.unwrap().clone()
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
    for action in [
        "kms:ListKeys",
        "iam:ListUsers",
        "secretsmanager:ListSecrets",
    ] {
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
async fn an_action_is_denied_unless_some_input_would_let_this_session_take_it() {
    let team = Team::new().await;
    let allow = |action: &str, resource: &str, condition: Value| {
        let mut statement = json!({"Effect": "Allow", "Action": action});
        statement["Resource"] = team.arn_of(resource).into();
        if !condition.is_null() {
            statement["Condition"] = condition;
        }
        statement
    };
    let equals = |key: &str, value: &str| json!({"StringEquals": {key: value}});
    let with_context = allow("kms:*", "*", equals("kms:EncryptionContext:app", "shop"));
    let with_mfa = json!({"Bool": {"aws:MultiFactorAuthPresent": "true"}});
    let in_part = allow(
        "secretsmanager:*",
        "secretsmanager:secret:shop/app-*",
        Value::Null,
    );
    let without_key = allow("ssm:*", "*", Value::Null);
    let (create, parameter) = ("secretsmanager:CreateSecret", "ssm:parameter/shop/db");
    for (statement, resource, action, is_allowed) in [
        (&with_context, "key", "kms:Encrypt", true),
        (&with_context, "key", "kms:DescribeKey", false),
        (&with_context, "key", "kms:DisableKey", false),
        (&with_context, "*", "kms:ListKeys", false),
        (
            &allow("kms:*", "*", with_mfa),
            "key",
            "kms:DisableKey",
            false,
        ),
        (
            &allow("kms:*", "*", equals("kms:KeySpec", "HMAC_256")),
            "*",
            "kms:CreateKey",
            true,
        ),
        (
            &allow("kms:*", "*", equals("kms:KeySpec", "HMAC_256")),
            "key",
            "kms:DisableKey",
            false,
        ),
        (
            &allow("kms:*", "key", Value::Null),
            "kms:alias/orders",
            "kms:DisableKey",
            true,
        ),
        (
            &allow("kms:*", "key", Value::Null),
            "kms:alias/orders",
            "kms:DeleteAlias",
            false,
        ),
        (&in_part, "secretsmanager:secret:*", create, true),
        (&in_part, "secretsmanager:secret:shop/*", create, true),
        (&in_part, "secretsmanager:secret:shopping/*", create, false),
        (&without_key, parameter, "ssm:DeleteParameter", true),
        (&without_key, parameter, "ssm:GetParameter", false),
        (&without_key, parameter, "ssm:PutParameter", false),
        (
            &allow("iam:*", "iam:user/${aws:username}", Value::Null),
            "iam:user/dave",
            "iam:CreateAccessKey",
            true,
        ),
        (
            &allow("iam:*", "iam:user/${aws:username}", Value::Null),
            "iam:user/*",
            "iam:CreateUser",
            false,
        ),
        (
            &allow("*", "*", Value::Null),
            "key",
            "strongroom:ShareAccess",
            false,
        ),
    ] {
        team.write_own_policy("only", statement.clone()).await;
        let denied = team.denied_actions(resource, Some([action])).await;
        assert_eq!(
            denied.is_empty(),
            is_allowed,
            "{action} on {resource} with {statement}"
        );
    }
}

#[tokio::test]
async fn the_actions_on_a_hidden_resource_are_those_on_a_missing_one() {
    let team = Team::new().await;
    let tags = json!([{"Key": "hidden", "Value": "yes"}]);
    for (operation, input) in [
        (
            "secretsmanager:TagResource",
            json!({"SecretId": "shop/db", "Tags": tags}),
        ),
        (
            "ssm:AddTagsToResource",
            json!({"ResourceType": "Parameter", "ResourceId": "/shop/db", "Tags": tags}),
        ),
        (
            "kms:TagResource",
            json!({"KeyId": team.key, "Tags": [{"TagKey": "hidden", "TagValue": "yes"}]}),
        ),
    ] {
        team.root(operation, input).await;
    }
    team.iam("CreateUser", &[("UserName", "boss"), ("Path", "/hidden/")])
        .await;
    let if_hidden = json!({"StringEquals": {"aws:ResourceTag/hidden": "yes"}});
    let statements = json!([
        {"Effect": "Allow", "Action": "*", "Resource": "*"},
        {"Effect": "Deny", "Action": "*", "Resource": "*", "Condition": if_hidden},
        {"Effect": "Deny", "Action": "*", "Resource": team.arn_of("iam:user/hidden/*")},
    ]);
    team.write_own_policy("only", statements).await;
    for (hidden, missing) in [
        ("kms:alias/orders", "kms:alias/missing"),
        (
            "secretsmanager:secret:shop/db",
            "secretsmanager:secret:missing",
        ),
        ("ssm:parameter/shop/db", "ssm:parameter/missing"),
        ("iam:user/boss", "iam:user/missing"),
    ] {
        let denied = team.denied_actions(hidden, None).await;
        assert_eq!(denied, team.denied_actions(missing, None).await, "{hidden}");
    }
    let describe = Some(["secretsmanager:DescribeSecret"]);
    for (name, count) in [("shop/db", 1), ("shopping/db", 0)] {
        let resource = format!("secretsmanager:secret:{name}");
        assert_eq!(team.denied_actions(&resource, describe).await.len(), count);
    }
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
