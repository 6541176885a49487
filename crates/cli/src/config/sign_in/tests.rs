use std::sync::Arc;

use strongroom_server::protocol::sign_in::SignIn;

use crate::config::identity_provider::{IdentityProvider, sign_in_of};

const PROVIDER: &str = r#"
issuer = "https://idp.example.com/realms/staff/"
keys = "keys.json"
audiences = ["console"]
[sign_in]
client_id = "console"
roles = [{ arn = "arn:aws:iam::111122223333:role/staff/admin", groups = ["admins"] }]
"#;

fn configured(tables: &[&str]) -> Result<Option<Arc<SignIn>>, String> {
    let providers: Vec<IdentityProvider> = tables
        .iter()
        .map(|table| toml::from_str(table).unwrap())
        .collect();
    sign_in_of(&providers).map_err(|error| error.to_string())
}

#[test]
fn discovery_defaults_to_the_standard_path_below_the_issuer() {
    assert_eq!(
        configured(&[PROVIDER])
            .unwrap()
            .unwrap()
            .settings
            .discovery_url,
        "https://idp.example.com/realms/staff/.well-known/openid-configuration"
    );
}

#[test]
fn unusable_settings_are_refused_with_their_cause() {
    let with = |line: &str| format!("{PROVIDER}{line}");
    for (table, cause) in [
        (PROVIDER.replace(r#"["console"]"#, r#"["a"]"#), "audiences"),
        (PROVIDER.replace(":role/", ":user/"), "role/NAME"),
        (PROVIDER.replace(r#"["admins"]"#, "[]"), "has no groups"),
        (with(r#"scopes = ["email"]"#), "openid"),
        (with(r#"discovery_url = "http://a.example/""#), "https"),
        (with(r#"discovery_url = "https://a;sandbox/""#), "https"),
        (with(r#"discovery_url = "https://me@a.example/""#), "https"),
    ] {
        let error = configured(&[&table]).err().unwrap();
        assert!(error.contains(cause), "{error}");
    }
    let error = configured(&[PROVIDER, PROVIDER]).err().unwrap();
    assert!(error.contains("only one"), "{error}");
}
