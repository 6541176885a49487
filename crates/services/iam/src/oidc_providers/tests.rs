use std::sync::Arc;

use strongroom_aws::error::Refusal;
use strongroom_workbench::Xml;

use crate as iam;
use crate::oidc_tests::{self as oidc, Signer};
use crate::workbench::Bench;

type Parameters<'p> = [(&'p str, &'p str)];
/// An operation, what is asked of it, and its exception and text.
type Row<'r> = (&'r str, Vec<(&'r str, &'r str)>, &'r str, &'r str);

const ARN: &str = "arn:aws:iam::000000000000:oidc-provider/id.example.com/a";
const BY_ARN: (&str, &str) = ("OpenIDConnectProviderArn", ARN);
const THUMBPRINT: &str = "0123456789012345678901234567890123456789";

async fn call(bench: &Bench, operation: &str, parameters: &Parameters<'_>) -> Result<Xml, Refusal> {
    let root = bench.root();
    bench
        .query_with(&root, &iam::SERVICE, operation, parameters)
        .await
}

async fn done(bench: &Bench, operation: &str, parameters: &Parameters<'_>) -> Xml {
    let answer = call(bench, operation, parameters).await;
    answer.unwrap_or_else(|refusal| panic!("{operation}: {refusal:?}"))
}

async fn create(bench: &Bench) -> Xml {
    let parameters = [
        ("Url", "https://id.example.com/a"),
        ("ClientIDList.member.1", "one"),
        ("ClientIDList.member.2", "two"),
        ("ClientIDList.member.3", "one"),
        ("ThumbprintList.member.1", THUMBPRINT),
        ("Tags.member.1.Key", "b"),
        ("Tags.member.1.Value", "1"),
        ("Tags.member.2.Key", "a"),
        ("Tags.member.2.Value", "2"),
    ];
    done(bench, "CreateOpenIDConnectProvider", &parameters).await
}

#[tokio::test]
async fn providers_are_made_shown_changed_and_deleted() {
    let bench = Bench::new().await;
    let made = create(&bench).await;
    assert_eq!(made.one("OpenIDConnectProviderArn"), ARN);
    assert_eq!(made.all("Key"), ["a", "b"]);
    let listed = done(&bench, "ListOpenIDConnectProviders", &[]).await;
    assert_eq!(listed.all("Arn"), [ARN]);
    let thumbprints = [
        BY_ARN,
        (
            "ThumbprintList.member.1",
            "1111111111222222222233333333334444444444",
        ),
    ];
    let operation = "UpdateOpenIDConnectProviderThumbprint";
    done(&bench, operation, &thumbprints).await;
    for (operation, id) in [
        ("AddClientIDToOpenIDConnectProvider", "three"),
        ("AddClientIDToOpenIDConnectProvider", "two"),
        ("RemoveClientIDFromOpenIDConnectProvider", "one"),
        ("RemoveClientIDFromOpenIDConnectProvider", "none"),
    ] {
        done(&bench, operation, &[BY_ARN, ("ClientID", id)]).await;
    }
    let tags = [
        BY_ARN,
        ("Tags.member.1.Key", "A"),
        ("Tags.member.1.Value", "3"),
        ("Tags.member.2.Key", "c"),
        ("Tags.member.2.Value", "4"),
    ];
    done(&bench, "TagOpenIDConnectProvider", &tags).await;
    let keys = [BY_ARN, ("TagKeys.member.1", "B")];
    done(&bench, "UntagOpenIDConnectProvider", &keys).await;
    let shown = done(&bench, "GetOpenIDConnectProvider", &[BY_ARN]).await;
    // AWS leaves the scheme out.
    assert_eq!(shown.one("Url"), "id.example.com/a");
    assert_eq!(shown.one("CreateDate"), "2027-01-15T08:00:00Z");
    assert_eq!(
        shown.all("member")[..3],
        ["two", "three", "1111111111222222222233333333334444444444"]
    );
    assert_eq!(
        (shown.all("Key"), shown.all("Value")),
        (vec!["A", "c"], vec!["3", "4"])
    );
    let page = [BY_ARN, ("MaxItems", "1")];
    let first = done(&bench, "ListOpenIDConnectProviderTags", &page).await;
    assert_eq!((first.one("Key"), first.one("IsTruncated")), ("A", "true"));
    let next = [BY_ARN, ("Marker", first.one("Marker"))];
    let rest = done(&bench, "ListOpenIDConnectProviderTags", &next).await;
    assert_eq!((rest.one("Key"), rest.one("IsTruncated")), ("c", "false"));
    for _ in 0..2 {
        done(&bench, "DeleteOpenIDConnectProvider", &[BY_ARN]).await;
    }
    let listed = done(&bench, "ListOpenIDConnectProviders", &[]).await;
    assert_eq!(listed.all("Arn"), [""; 0]);
}

#[tokio::test]
async fn what_cannot_be_is_refused_in_awss_words() {
    let bench = Bench::new().await;
    create(&bench).await;
    let six: Vec<(String, &str)> = (1..=6)
        .map(|number| (format!("ThumbprintList.member.{number}"), THUMBPRINT))
        .collect();
    let six: Vec<(&str, &str)> = six
        .iter()
        .map(|(name, value)| (name.as_str(), *value))
        .collect();
    let other = "arn:aws:iam::111122223333:oidc-provider/id.example.com/a";
    let rows: [Row<'_>; 8] = [
        (
            "CreateOpenIDConnectProvider",
            vec![("Url", "https://id.example.com/a")],
            "EntityAlreadyExists",
            "Provider with url https://id.example.com/a already exists.",
        ),
        (
            "CreateOpenIDConnectProvider",
            vec![("Url", "http://id.example.com")],
            "InvalidInput",
            "http://id.example.com is not a valid provider URL. Use https, a lower-case host name and an optional path.",
        ),
        (
            "CreateOpenIDConnectProvider",
            [&[("Url", "https://b.example.com")], &six[..]].concat(),
            "InvalidInput",
            "Thumbprint list must contain fewer than 5 entries.",
        ),
        (
            "UpdateOpenIDConnectProviderThumbprint",
            vec![BY_ARN, ("ThumbprintList", "")],
            "InvalidInput",
            "Thumbprint list must contain at least one entry.",
        ),
        (
            "GetOpenIDConnectProvider",
            vec![("OpenIDConnectProviderArn", other)],
            "NoSuchEntity",
            "OpenIDConnect Provider not found for arn arn:aws:iam::111122223333:oidc-provider/id.example.com/a",
        ),
        (
            "AddClientIDToOpenIDConnectProvider",
            vec![
                ("OpenIDConnectProviderArn", &ARN[..ARN.len() - 1]),
                ("ClientID", "x"),
            ],
            "NoSuchEntity",
            "OpenIDConnect Provider not found for arn arn:aws:iam::000000000000:oidc-provider/id.example.com/",
        ),
        (
            "TagOpenIDConnectProvider",
            vec![
                BY_ARN,
                ("Tags.member.1.Key", "aws:a"),
                ("Tags.member.1.Value", ""),
            ],
            "InvalidInput",
            "",
        ),
        (
            "DeleteOpenIDConnectProvider",
            vec![("OpenIDConnectProviderArn", "this is not an ARN at all")],
            "InvalidInput",
            "Invalid ARN:  Could not be parsed!",
        ),
    ];
    for (operation, parameters, exception, text) in rows {
        let refusal = call(&bench, operation, &parameters).await.unwrap_err();
        let (found, message) = refusal.query();
        assert_eq!(found.name(), exception, "{operation}: {message}");
        assert!(text.is_empty() || message == text, "{operation}: {message}");
    }
    // An account may have a hundred, and a provider a hundred client ids.
    for number in 1..100 {
        let url = format!("https://{number}.example.com");
        done(&bench, "CreateOpenIDConnectProvider", &[("Url", &url)]).await;
    }
    let one_more = [("Url", "https://100.example.com")];
    let refusal = call(&bench, "CreateOpenIDConnectProvider", &one_more).await;
    let expected = "Cannot exceed quota for OpenIdConnectProvidersPerAccount: 100";
    assert_eq!(refusal.unwrap_err().query().1, expected);
    for number in 2..100 {
        let id = number.to_string();
        let operation = "AddClientIDToOpenIDConnectProvider";
        done(&bench, operation, &[BY_ARN, ("ClientID", &id)]).await;
    }
    let operation = "AddClientIDToOpenIDConnectProvider";
    let refusal = call(&bench, operation, &[BY_ARN, ("ClientID", "more")]).await;
    let expected = "Cannot exceed quota for ClientIdsPerOpenIdConnectProvider: 100";
    assert_eq!(refusal.unwrap_err().query().1, expected);
}

/// Providers of the configuration are not the account's to show, but to delete.
#[tokio::test]
async fn deletion_ends_what_the_configuration_has() {
    let bench = Bench::new().await;
    let providers = oidc::providers(&[Signer::es256().jwk("k1")]);
    let configured = &bench.core.settings.identity_providers;
    configured.store(Arc::new(providers));
    let listed = done(&bench, "ListOpenIDConnectProviders", &[]).await;
    assert_eq!(listed.all("Arn"), [""; 0]);
    let arn = format!("arn:aws:iam::000000000000:oidc-provider/{}", oidc::HOST);
    let by_arn = [("OpenIDConnectProviderArn", arn.as_str())];
    let account = "000000000000".parse().unwrap();
    for _ in 0..2 {
        done(&bench, "DeleteOpenIDConnectProvider", &by_arn).await;
        let known = bench.core.records.oidc_provider(&account, oidc::HOST);
        assert!(known.unwrap().unwrap().record.is_deleted);
        assert!(
            call(&bench, "GetOpenIDConnectProvider", &by_arn)
                .await
                .is_err()
        );
    }
    done(
        &bench,
        "CreateOpenIDConnectProvider",
        &[("Url", oidc::ISSUER)],
    )
    .await;
    done(&bench, "GetOpenIDConnectProvider", &by_arn).await;
}

#[tokio::test]
async fn a_deletion_outlives_the_configuration() {
    // Which has no provider now.
    let bench = Bench::new().await;
    let url = [("Url", oidc::ISSUER)];
    done(&bench, "CreateOpenIDConnectProvider", &url).await;
    let arn = format!("arn:aws:iam::000000000000:oidc-provider/{}", oidc::HOST);
    let by_arn = [("OpenIDConnectProviderArn", arn.as_str())];
    let account = "000000000000".parse().unwrap();
    for _ in 0..2 {
        done(&bench, "DeleteOpenIDConnectProvider", &by_arn).await;
        let known = bench.core.records.oidc_provider(&account, oidc::HOST);
        assert!(known.unwrap().unwrap().record.is_deleted);
    }
}
