use super::{IamRejection, require_accepted};
use crate::{Grammar, Policy};

fn check(statement: &str, grammar: Grammar, wanted: Result<(), IamRejection<'_>>) {
    let text = format!(r#"{{"Statement":{{"Effect":"Allow",{statement}}}}}"#);
    let policy = Policy::parse(&text, grammar).unwrap();
    assert_eq!(require_accepted(&policy), wanted, "{text}");
    // A stored policy must still parse, even if IAM would reject it as a new one.
    assert!(Policy::parse_stored(&text, grammar).is_ok(), "{text}");
}

#[test]
fn a_trust_policy_is_about_assuming_roles() {
    for (actions, is_accepted) in [
        (r#""sts:AssumeRole""#, true),
        (r#""STS:assumerole""#, true),
        (
            r#"["sts:AssumeRoleWithSAML","sts:AssumeRoleWithWebIdentity","sts:TagSession","sts:SetSourceIdentity","sts:SetContext"]"#,
            true,
        ),
        (r#""sts:*""#, true),
        (r#""*""#, true),
        (r#""s3:GetObject""#, false),
        (r#"["sts:AssumeRole","kms:*"]"#, false),
        (r#""sts:GetSessionToken""#, false),
        (r#""sts:TagSessions""#, false),
    ] {
        let statement = format!(r#""Principal":{{"AWS":"111122223333"}},"Action":{actions}"#);
        let wanted = match is_accepted {
            true => Ok(()),
            false => Err(IamRejection::TrustAction),
        };
        check(&statement, Grammar::Trust, wanted);
    }
    let all_but = r#""Principal":{"AWS":"111122223333"},"NotAction":"s3:*""#;
    check(all_but, Grammar::Trust, Ok(()));
}

#[test]
fn the_parts_of_a_resource_are_those_of_its_service() {
    use IamRejection::{Account, KindOfIam, Part, Partition, Region, RegionOfIam, Service};
    for (resource, wanted) in [
        ("*", Ok(())),
        ("arn:aws:s3:::b", Ok(())),
        ("arn:aws:s3:::b/${aws:username}/*", Ok(())),
        ("arn:aws:s3", Ok(())),
        ("arn:aws-cn:s3:::b", Ok(())),
        ("arn:*:s3:::b", Ok(())),
        ("arn:aws:s3:us-east-1:111122223333:accesspoint/a", Ok(())),
        ("arn:aws:kms:us-east-1:111122223333:key/*", Ok(())),
        ("arn:aws:kms:*:*:key/*", Ok(())),
        ("arn:aws:sqs:us-east-1:111122223333:q", Ok(())),
        ("arn:aws:iam::111122223333:role/a", Ok(())),
        ("arn:aws:iam::111122223333:root", Ok(())),
        ("arn:aws:iam::aws:policy/*", Ok(())),
        ("arn:aws:iam::*", Ok(())),
        ("arn:aws:apigateway:us-east-1::/restapis/*", Ok(())),
        ("arn:aws:s3::b", Err(Part)),
        ("arn:aws:sqs::queue", Err(Part)),
        ("arn:aws:iam:111122223333:role/a", Err(Part)),
        ("arn:aws:iam::${aws:PrincipalAccount}:role/a", Err(Part)),
        ("arn:aws", Err(Service)),
        ("arn:aws:*:*:*:*", Err(Service)),
        ("arn:aws::::b", Err(Service)),
    ] {
        check_resource(resource, wanted);
    }
    let partition = |resource| {
        let wanted = Partition {
            partition: "red",
            resource,
        };
        check_resource(resource, Err(wanted));
    };
    partition("arn:red:s3:::b");
    let of = |resource, wanted: fn(&'static str) -> IamRejection<'static>| {
        check_resource(resource, Err(wanted(resource)));
    };
    of("arn:aws:iam:us-east-1:111122223333:role/a", RegionOfIam);
    of("arn:aws:s3:us-east-1:111122223333:b/k", Region);
    of("arn:aws:s3:us-east-1:111122223333:*", Region);
    of(
        "arn:aws:route53:eu-west-1:111122223333:hostedzone/*",
        Region,
    );
    of("arn:aws:route53::111122223333:hostedzone/*", Account);
    for resource in [
        "arn:aws:iam::111122223333:roles/a",
        "arn:aws:iam::*:role*/a",
    ] {
        check_resource(resource, Err(KindOfIam));
    }
}

fn check_resource(resource: &str, wanted: Result<(), IamRejection<'_>>) {
    for element in ["Resource", "NotResource"] {
        let statement = format!(r#""Action":"*","{element}":["*","{resource}"]"#);
        check(&statement, Grammar::Identity, wanted);
    }
}
