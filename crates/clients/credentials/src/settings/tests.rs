use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use super::{Context, Options, Settings, left_by_development};
use crate::BoxError;

const KEYS: [(&str, &str); 2] = [
    ("AWS_ACCESS_KEY_ID", "id"),
    ("AWS_SECRET_ACCESS_KEY", "secret"),
];

fn api(endpoint_url: Option<&str>, region: Option<&str>) -> Options {
    Options {
        endpoint_url: endpoint_url.map(str::to_owned),
        region: region.map(str::to_owned),
        ..Options::default()
    }
}

fn find(api: &Options, variable: &dyn Fn(&str) -> Option<String>) -> Result<Settings, BoxError> {
    let context = Context {
        service_id: "kms",
        variable,
        load_login: |_| Ok(None),
        process_time_max: None,
    };
    Settings::find(api, &context, None)
}

fn settings(api: &Options, variables: &[(&str, &str)]) -> Result<Settings, String> {
    let variable = |wanted: &str| {
        let mut all = variables.iter().chain(&KEYS);
        let found = all.find(|(name, _)| *name == wanted);
        found.map(|(_, value)| (*value).to_owned())
    };
    find(api, &variable).map_err(|error| error.to_string())
}

/// Where a call goes, with these arguments and variables.
fn check(api: &Options, variables: &[(&str, &str)], url: &str) {
    let settings = settings(api, variables).unwrap();
    assert_eq!(settings.url(&settings.region).unwrap(), url);
}

#[test]
fn endpoint_and_region_are_found_as_by_aws() {
    let region = ("AWS_REGION", "eu-west-1");
    let all = ("AWS_ENDPOINT_URL", "http://all");
    let kms = ("AWS_ENDPOINT_URL_KMS", "http://kms");
    let ignored = ("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true");
    let none = api(None, None);
    check(&none, &[region], "https://kms.eu-west-1.amazonaws.com");
    check(
        &none,
        &[("AWS_DEFAULT_REGION", "cn-north-1")],
        "https://kms.cn-north-1.amazonaws.com.cn",
    );
    check(
        &none,
        &[region, ("AWS_DEFAULT_REGION", "us-east-1")],
        "https://kms.eu-west-1.amazonaws.com",
    );
    check(
        &api(None, Some("us-west-2")),
        &[region],
        "https://kms.us-west-2.amazonaws.com",
    );
    check(&none, &[region, all], "http://all");
    check(&none, &[region, all, kms], "http://kms");
    check(
        &none,
        &[region, all, kms, ignored],
        "https://kms.eu-west-1.amazonaws.com",
    );
    check(
        &api(Some("http://own"), None),
        &[region, all, kms, ignored],
        "http://own",
    );
}

#[test]
fn what_is_missing_is_asked_for() {
    let refused = |variables: &[(&str, &str)]| settings(&api(None, None), variables).err().unwrap();
    assert!(refused(&[]).contains("AWS_REGION"));
    assert!(refused(&[("AWS_REGION", "evil.example/")]).contains("is not a valid Region"));
    let none = find(&api(None, Some("us-east-1")), &|_| None);
    assert!(
        none.err()
            .unwrap()
            .to_string()
            .contains("AWS_ACCESS_KEY_ID")
    );
}

#[test]
fn what_development_left_counts_when_nobody_else_could_have_written_it() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("aws.env");
    assert!(left_by_development(&path).unwrap().is_empty());
    fs::write(
        &path,
        "unset AWS_SESSION_TOKEN\nexport AWS_REGION=us-east-1\nexport AWS_X=a=b\n",
    )
    .unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
    let left = left_by_development(&path).unwrap();
    assert_eq!(
        (left.len(), &left["AWS_REGION"][..], &left["AWS_X"][..]),
        (2, "us-east-1", "a=b")
    );
    fs::set_permissions(&path, Permissions::from_mode(0o666)).unwrap();
    assert!(left_by_development(&path).is_err());
}

#[test]
fn a_token_is_only_for_a_strongroom_server_that_can_keep_it_secret() {
    let variable = |name: &str| match name {
        "AWS_WEB_IDENTITY_TOKEN_FILE" => Some("token".to_owned()),
        "AWS_ROLE_ARN" => Some("arn:aws:iam::111122223333:role/orders".to_owned()),
        _ => None,
    };
    let only_ours = "only at a Strongroom server";
    for (endpoint, expected) in [
        (Some("https://kms.example.com:4599"), "web identity"),
        (
            Some("https://kms-1.elb.us-east-1.amazonaws.com"),
            "web identity",
        ),
        (Some("http://127.0.0.1:4599"), "web identity"),
        (Some("http://kms.example.com"), "must be an https URL"),
        (Some("https://sts.amazonaws.com"), only_ours),
        (
            Some("https://KMS-fips.us-east-1.amazonaws.com.:443/"),
            only_ours,
        ),
        (
            Some("https://vpce-1.kms.us-east-1.vpce.amazonaws.com"),
            only_ours,
        ),
        (Some("https://ssm.us-east-1.api.aws"), only_ours),
        (None, "set AWS_ENDPOINT_URL"),
    ] {
        let outcome = find(&api(endpoint, Some("us-east-1")), &variable)
            .map_or_else(|error| error.to_string(), |settings| settings.source);
        assert!(outcome.contains(expected), "{endpoint:?}: {outcome}");
    }
}
