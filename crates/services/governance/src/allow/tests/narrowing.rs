use serde_json::{Value, json};

use super::Team;

fn secret(level: &str, name: &str) -> Value {
    json!({"Type": "secret", "Name": name, "Level": level})
}

fn narrowing(wide: &Value, parts: &[Value]) -> Value {
    json!({"Principal": "dave", "Resources": [], "Narrowing": {"From": wide, "To": parts}})
}

#[tokio::test]
async fn narrowing_keeps_the_named_parts_with_their_end() {
    let (team, wide) = (Team::new().await, secret("write", "shop/*"));
    let given = json!({"Principal": "dave", "Resources": [wide], "DurationSeconds": 3600});
    let end = team.root("AllowAccess", given).await["Added"][0]["Expires"].take();
    let parts = [secret("read", "shop/db"), secret("write", "shop/later")];
    team.root("RevokeAccess", narrowing(&wide, &parts)).await;
    let dave = team.dave().await;
    let left = dave["Permissions"].as_array().unwrap().iter();
    let mut left = Vec::from_iter(left.map(|held| {
        assert!(end.is_number() && held["Expires"] == end);
        secret(
            held["Level"].as_str().unwrap(),
            held["Name"].as_str().unwrap(),
        )
    }));
    left.sort_by_key(|held| held["Name"].to_string());
    assert_eq!(left, parts);
    for (name, is_allowed) in [("shop/db", true), ("shop/db-admin", false)] {
        let input = json!({"SecretId": name});
        assert_eq!(
            team.can("secretsmanager:GetSecretValue", input).await,
            is_allowed
        );
    }
}

#[tokio::test]
async fn a_narrowing_that_would_add_access_changes_nothing() {
    let (team, wide) = (Team::new().await, secret("read", "shop/*"));
    let given = json!({"Principal": "dave", "Resources": [wide]});
    team.root("AllowAccess", given).await;
    let (before, part) = (team.dave().await, secret("read", "shop/db"));
    let parameter = json!({"Type": "parameter", "Name": "/shop/db"});
    for (wide, parts, error) in [
        (
            &wide,
            vec![part.clone(), secret("write", "shop/db")],
            "is not a part",
        ),
        (
            &wide,
            vec![part.clone(), secret("read", "shopping/db")],
            "is not a part",
        ),
        (&wide, vec![part.clone(), parameter], "is not a part"),
        (&wide, vec![], "at least one part"),
        (
            &secret("write", "shop/*"),
            vec![part],
            "No administrator has given",
        ),
    ] {
        let (root, input) = (team.bench.root(), narrowing(wide, &parts));
        let refusal = team.call(&root, "RevokeAccess", input).await.unwrap_err();
        assert!(refusal.contains(error), "{refusal}");
        assert_eq!(team.dave().await, before);
    }
}
