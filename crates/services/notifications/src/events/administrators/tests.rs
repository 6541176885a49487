use serde_json::json;

use super::administers;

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
        ("Deny", "Action", "*", "*", false),
    ];
    for (effect, element, action, resource, expected) in cases {
        let statement = json!({"Effect": effect, element: action, "Resource": resource});
        let document = json!({"Version": "2012-10-17", "Statement": [statement]});
        assert_eq!(administers(&document.to_string()), expected, "{statement}");
    }
}
