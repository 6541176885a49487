use serde_json::json;
use strongroom_core::identity::{Holder, PolicyName};

use super::*;

fn administers(document: &str) -> bool {
    let region = "us-east-1".parse().unwrap();
    let root = Caller::root("111122223333".parse().unwrap(), String::new(), &region);
    let document = Document {
        name: PolicyName::Session,
        holder: Holder::Session,
        text: document.to_owned(),
    };
    let user = Principal::user_of(root).holding(vec![document]);
    user.administers_directly()
}

#[test]
fn a_policy_administers_if_it_can_extend_permissions() {
    let cases = [
        ("Allow", "Action", "*", "*", true),
        (
            "Allow",
            "Action",
            "IAM:Put*",
            "arn:aws:iam::111122223333:user/a",
            true,
        ),
        ("Allow", "NotAction", "kms:*", "*", true),
        ("Allow", "NotAction", "iam:*", "*", false),
        ("Allow", "Action", "iam:Get*", "*", false),
        (
            "Allow",
            "Action",
            "*",
            "arn:aws:kms:*:111122223333:key/*",
            false,
        ),
        ("Allow", "Action", "iam:CreateAccessKey", "*", true),
        (
            "Allow",
            "Action",
            "iam:CreateAccessKey",
            "arn:aws:iam::*:user/ceo",
            true,
        ),
        (
            "Allow",
            "Action",
            "iam:*AccessKey*",
            "arn:aws:iam::*:user/${aws:username}",
            false,
        ),
        (
            "Allow",
            "Action",
            "iam:PutUserPolicy",
            "arn:aws:iam::*:user/${aws:username}",
            true,
        ),
        (
            "Allow",
            "Action",
            "iam:PutRolePolicy",
            "arn:*:iam::*:role/app-*",
            true,
        ),
        ("Deny", "Action", "*", "*", false),
    ];
    for (effect, element, action, resource, expected) in cases {
        let statement = json!({"Effect": effect, element: action, "Resource": resource});
        let document = json!({"Version": "2012-10-17", "Statement": [statement]});
        assert_eq!(administers(&document.to_string()), expected, "{statement}");
    }
}
