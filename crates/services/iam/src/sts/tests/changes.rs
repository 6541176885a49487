//! What STS answers of sessions in the order and the words that were seen of AWS.

use strongroom_aws::sigv4::Credentials;
use strongroom_service_kms as kms;

use super::{
    ALLOW_ALL, OWN, Parameters, ROLE, assume, bench, denied, role, session, sts, told, trusting,
};
use crate::{self as iam, sts as service};

/// Who may not begin a session is told that, and nothing of what was wrong with it besides.
#[tokio::test]
async fn rights_come_before_what_a_session_is_to_be_like() {
    let bench = bench().await;
    let dave = bench.user_of(OWN, "dave");
    let absent = "arn:aws:iam::000000000000:role/Absent";
    let wrong: [&Parameters<'_>; 3] = [
        &[("Policy", "{")],
        &[("PolicyArns.member.1.arn", "arn:aws:iam::aws:policy/no")],
        &[("TransitiveTagKeys.member.1", "k")],
    ];
    for more in wrong {
        let answer = assume(&bench, &dave, absent, more).await;
        let text = denied(&dave.arn, "sts:AssumeRole", absent);
        assert_eq!(told(&answer), ("AccessDenied", text), "{more:?}");
        assert_ne!(
            told(&assume(&bench, &dave, ROLE, more).await).0,
            "AccessDenied"
        );
    }
    super::make_user(&bench, OWN, "idle", "AIDAIDLEIDLEIDLEIDLEI", None).await;
    let idle = bench.user_of(OWN, "idle");
    let parameters = [("Name", "fed"), ("Policy", "{")];
    for (caller, exception) in [(&idle, "AccessDenied"), (&dave, "MalformedPolicyDocument")] {
        let answer = sts(&bench, caller, "GetFederationToken", &parameters).await;
        assert_eq!(told(&answer).0, exception);
    }
}

#[tokio::test]
async fn a_session_has_ten_managed_policies_at_most() {
    let bench = bench().await;
    let dave = bench.user_of(OWN, "dave");
    let names: Vec<String> = (1..=11)
        .map(|number| format!("PolicyArns.member.{number}.arn"))
        .collect();
    let arn = "arn:aws:iam::aws:policy/IAMFullAccess";
    let policies: Vec<_> = names.iter().map(|name| (name.as_str(), arn)).collect();
    assert_eq!(
        told(&assume(&bench, &dave, ROLE, &policies[..10]).await).0,
        ""
    );
    let text = "The limit of ARNs for the PolicyArns parameter was exceeded. 10 ARNs can be requested at most in an API request.";
    let answer = assume(&bench, &dave, ROLE, &policies).await;
    assert_eq!(told(&answer), ("ValidationError", text.to_owned()));
}

#[tokio::test]
async fn federated_users_are_always_told_the_packed_size() {
    let bench = bench().await;
    let dave = bench.user_of(OWN, "dave");
    for (more, size) in [(&[][..], "0"), (&[("Policy", ALLOW_ALL)], "5")] {
        let parameters = [&[("Name", "fed")], more].concat();
        let answer = sts(&bench, &dave, "GetFederationToken", &parameters).await;
        assert_eq!(answer.unwrap().one("PackedPolicySize"), size);
    }
}

#[tokio::test]
async fn a_source_identity_has_up_to_256_characters() {
    let bench = bench().await;
    let dave = bench.user_of(OWN, "dave");
    for (length, exception) in [
        (1, "ValidationError"),
        (2, ""),
        (256, ""),
        (257, "ValidationError"),
    ] {
        let source = "x".repeat(length);
        let answer = assume(&bench, &dave, ROLE, &[("SourceIdentity", &source)]).await;
        assert_eq!(told(&answer).0, exception, "{length}");
    }
}

/// Whose role is gone may ask who it is, and do nothing else, whomever a role trusts.
#[tokio::test]
async fn a_session_whose_role_is_gone_knows_who_it_is() {
    let bench = bench().await;
    let everyone = role("/", "Open", "AROAOPENOPENOPENOPENO", &trusting("*"));
    bench.store(&everyone).await;
    let dave = bench.user_of(OWN, "dave");
    let answer = assume(&bench, &dave, ROLE, &[]).await.unwrap();
    let before = session(&bench, &answer).await;
    bench.delete_role(OWN, "Reader").await;
    let credentials = Credentials {
        access_key_id: answer.one("AccessKeyId"),
        secret_access_key: answer.one("SecretAccessKey").as_bytes(),
        session_token: Some(answer.one("SessionToken")),
    };
    for other in [&kms::SERVICE, &iam::SERVICE] {
        let caller = bench.signed_for(other, &credentials).await.unwrap();
        assert!(caller.is_none(), "{other:?}");
    }
    let caller = bench.signed_for(&service::SERVICE, &credentials).await;
    let caller = caller.unwrap().unwrap();
    let identity = sts(&bench, &caller, "GetCallerIdentity", &[]).await;
    let identity = identity.unwrap();
    assert_eq!(identity.one("Arn"), before.arn);
    assert_eq!(identity.one("UserId"), before.user_id);
    assert_eq!(identity.one("Account"), OWN);
    let open = "arn:aws:iam::000000000000:role/Open";
    assert_eq!(
        told(&assume(&bench, &before, open, &[]).await).0,
        "AccessDenied"
    );
    for (operation, parameters) in [
        (
            "AssumeRole",
            &[("RoleArn", open), ("RoleSessionName", "s1")][..],
        ),
        ("GetSessionToken", &[]),
        ("GetFederationToken", &[("Name", "fed")]),
        (
            "GetAccessKeyInfo",
            &[("AccessKeyId", "AKIAAAAAAAAAAAAAAAAA")],
        ),
    ] {
        let answer = sts(&bench, &caller, operation, parameters).await;
        assert_eq!(told(&answer).0, "AccessDenied", "{operation}");
    }
}
