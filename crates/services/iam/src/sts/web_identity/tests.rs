use std::sync::Arc;

use serde_json::{Value, json};
use strongroom_aws::error::Refusal;
use strongroom_core::identity::Caller;
use strongroom_core::storage::records::{PoliciesRecord, RoleRecord};
use strongroom_workbench::{Xml, people};

use crate::oidc_tests::{self as oidc, Signer};
use crate::workbench::Bench;
use crate::{self as iam, sts};

/// The parameters of a form, by name and value.
type Parameters<'p> = [(&'p str, &'p str)];
/// A call of IAM, if there is one, and what two accounts are told afterwards.
type Step<'s> = (Option<(&'s str, &'s Parameters<'s>)>, &'s str, &'s str);

const OWN: &str = "000000000000";
const OTHER: &str = "111122223333";

/// A bench whose configuration has an identity provider, and its signer.
async fn bench() -> (Bench, Signer) {
    let bench = Bench::new().await;
    let signer = Signer::es256();
    let providers = Arc::new(oidc::providers(&[signer.jwk("k1")]));
    bench.core.settings.identity_providers.store(providers);
    (bench, signer)
}

/// Makes a role that trusts the provider under this condition: its ARN.
async fn role(bench: &Bench, account: &str, name: &str, condition: &Value) -> String {
    let provider = format!("arn:aws:iam::{account}:oidc-provider/{}", oidc::HOST);
    let trust = json!({"Version": "2012-10-17", "Statement": {
        "Effect": "Allow", "Principal": {"Federated": provider},
        "Action": "sts:AssumeRoleWithWebIdentity", "Condition": condition}});
    let id = format!("AROA{name:A<12}{}", &account[..5]).to_uppercase();
    let entity = people::entity(account, "/", name, &id);
    let record = RoleRecord {
        session_seconds_max: 7200,
        ..people::role(entity, PoliciesRecord::default(), &trust.to_string())
    };
    bench.store(&record).await;
    format!("arn:aws:iam::{account}:role/{name}")
}

async fn assume(
    bench: &Bench,
    role: &str,
    token: &str,
    more: &Parameters<'_>,
) -> Result<Xml, Refusal> {
    let account = role.split(':').nth(4).unwrap().parse().unwrap();
    let nobody = Caller::web_identity(account, "", None);
    let mut parameters = vec![("RoleArn", role), ("WebIdentityToken", token)];
    parameters.extend(more);
    let operation = "AssumeRoleWithWebIdentity";
    let answer = bench.query_with(&nobody, &sts::SERVICE, operation, &parameters);
    answer.await
}

fn told(answer: &Result<Xml, Refusal>) -> (&'static str, String) {
    match answer {
        Ok(_) => ("", String::new()),
        Err(refusal) => {
            let (exception, text) = refusal.query();
            (exception.name(), text.to_owned())
        }
    }
}

/// STS API, AssumeRoleWithWebIdentity: the claims of a provider that limits sessions.
#[tokio::test]
async fn claims_bind_the_session() {
    let (bench, signer) = bench().await;
    let named = json!({"Bool": {"sts:RoleAuthorizedByIdp": "true"}});
    let (any, named) = (
        role(&bench, OWN, "any", &json!({})).await,
        role(&bench, OWN, "named", &named).await,
    );
    let called = json!({"StringEquals": {"sts:RoleSessionName": "given"}});
    let called = role(&bench, OWN, "called", &called).await;
    let with = |claim: &str, value: Value| {
        let mut claims = oidc::claims();
        claims[format!("https://aws.amazon.com/{claim}")] = value;
        signer.token("ES256", &claims)
    };
    let plain = signer.token("ES256", &oidc::claims());
    let names_both = with("roles", json!([any, named]));
    let names_other = with("roles", json!([named]));
    let gives_name = with("role_session_name", json!("given"));
    let short = with("session_duration", json!("900"));
    let web = ("RoleSessionName", "web");
    let two_hours = ("DurationSeconds", "7200");
    let denied = (
        "AccessDenied",
        "Not authorized to perform sts:AssumeRoleWithWebIdentity",
    );
    let (ok, validation) = (("", ""), "ValidationError");
    let rows: [(&str, &str, &Parameters<'_>, (&str, &str)); 12] = [
        (&any, &names_both, &[web], ok),
        (&named, &names_both, &[web], ok),
        (&named, &plain, &[web], denied),
        (
            &any,
            &names_other,
            &[web],
            (
                "InvalidIdentityToken",
                "The ID Token does not name the requested role",
            ),
        ),
        (&any, &gives_name, &[], ok),
        (&any, &gives_name, &[("RoleSessionName", "given")], ok),
        (
            &any,
            &gives_name,
            &[("RoleSessionName", "Given")],
            (
                validation,
                "RoleSessionName must match the role_session_name claim of the ID Token",
            ),
        ),
        (
            &any,
            &plain,
            &[],
            (
                validation,
                "1 validation error detected: Value null at 'roleSessionName' failed to satisfy constraint: Member must not be null",
            ),
        ),
        (&called, &gives_name, &[], ok),
        (&called, &plain, &[web], denied),
        (&any, &short, &[web], ok),
        (
            &any,
            &short,
            &[web, ("DurationSeconds", "7201")],
            (
                validation,
                "The requested DurationSeconds exceeds the MaxSessionDuration set for this role.",
            ),
        ),
    ];
    for (number, (role, token, more, (exception, text))) in rows.into_iter().enumerate() {
        let found = told(&assume(&bench, role, token, more).await);
        assert_eq!(found, (exception, text.to_owned()), "{number}");
    }
    let name = assume(&bench, &any, &gives_name, &[]).await.unwrap();
    let arn = format!("arn:aws:sts::{OWN}:assumed-role/any/given");
    assert_eq!(name.one("Arn"), arn);
    // A claim shortens a session and never lengthens it.
    let long = with("session_duration", json!(43200));
    for (token, more, end) in [
        (&short, &[web][..], "08:15:00Z"),
        (&short, &[web, two_hours], "08:15:00Z"),
        (&long, &[web], "09:00:00Z"),
        (&long, &[web, two_hours], "10:00:00Z"),
    ] {
        let answer = assume(&bench, &any, token, more).await.unwrap();
        assert_eq!(answer.one("Expiration"), format!("2027-01-15T{end}"));
    }
}

/// What an account creates or deletes in IAM counts in it, and nowhere else.
#[tokio::test]
async fn accounts_say_whom_tokens_may_be_for() {
    let (bench, signer) = bench().await;
    let own = role(&bench, OWN, "own", &json!({})).await;
    let other = role(&bench, OTHER, "other", &json!({})).await;
    let mut claims = oidc::claims();
    let configured = signer.token("ES256", &claims);
    claims["aud"] = json!("app");
    let app = signer.token("ES256", &claims);
    let arn = format!("arn:aws:iam::{OWN}:oidc-provider/{}", oidc::HOST);
    let by_arn = ("OpenIDConnectProviderArn", arn.as_str());
    let create = [("Url", oidc::ISSUER), ("ClientIDList.member.1", "app")];
    let wrong = "Incorrect token audience";
    let unknown = format!(
        "No OpenIDConnect provider found in your account for {}",
        oidc::ISSUER
    );
    let steps: [Step<'_>; 6] = [
        (None, "", wrong),
        (Some(("CreateOpenIDConnectProvider", &create)), wrong, ""),
        (
            Some((
                "AddClientIDToOpenIDConnectProvider",
                &[by_arn, ("ClientID", oidc::AUDIENCE)],
            )),
            "",
            "",
        ),
        (
            Some((
                "RemoveClientIDFromOpenIDConnectProvider",
                &[by_arn, ("ClientID", "app")],
            )),
            "",
            wrong,
        ),
        (
            Some(("DeleteOpenIDConnectProvider", &[by_arn])),
            &unknown,
            &unknown,
        ),
        (Some(("CreateOpenIDConnectProvider", &create)), wrong, ""),
    ];
    let web = [("RoleSessionName", "web")];
    for (change, of_configured, of_app) in steps {
        if let Some((operation, parameters)) = change {
            let root = bench.root();
            let done = bench.query_with(&root, &iam::SERVICE, operation, parameters);
            assert_eq!(told(&done.await), ("", String::new()), "{operation}");
        }
        for (token, expected) in [(&configured, of_configured), (&app, of_app)] {
            let (_, text) = told(&assume(&bench, &own, token, &web).await);
            assert_eq!(text, expected, "{change:?}");
        }
        let elsewhere = told(&assume(&bench, &other, &configured, &web).await);
        assert_eq!(elsewhere, ("", String::new()), "{change:?}");
    }
}
