//! A line names the person, the resources, and whom the call concerns.

use serde::Deserialize;
use serde_json::json;

use super::Row;

#[test]
fn a_line_names_its_people_and_resources() {
    let ann = json!({"type": "IAMUser", "arn": "ann", "accountId": "1"});
    let server = json!({"accountId": "1", "invokedBy": "AWS Internal"});
    let cases = [
        (
            json!({"userIdentity": ann, "eventSource": "strongroom", "eventName": "AllowAccess",
                "requestParameters": {"principal": "bob", "dryRun": true, "resources": [
                    {"type": "secret", "name": "billing/*", "level": "read"}]}}),
            "strongroom:AllowAccess ann - Success secret:billing/* for bob level read (dry run)",
        ),
        (
            json!({"userIdentity": server, "eventSource": "cloudhsm.amazonaws.com",
                "eventName": "CN_LOGIN", "sourceIPAddress": "AWS Internal",
                "serviceEventDetails": {"user": "cu"}, "resources": [{"ARN": "cluster"}]}),
            "cloudhsm:CN_LOGIN cu - Success cluster",
        ),
        (
            json!({"userIdentity": server, "eventSource": "cloudhsm.amazonaws.com",
                "eventName": "UseHsmKey", "sourceIPAddress": "AWS Internal",
                "serviceEventDetails": {"user": "cu", "object": "26", "label": "a\" count 0\u{1b}",
                    "use": "sign", "count": "12", "first": "T1", "last": "T2", "source": "unix:app"}}),
            r#"cloudhsm:UseHsmKey cu unix:app Success key 0x000000000000001a label "a\" count 0\u001b" use sign count 12 from T1 to T2"#,
        ),
        (
            json!({"userIdentity": server, "eventSource": "cloudhsm.amazonaws.com",
                "eventName": "CN_SET_M_VALUE", "serviceEventDetails": {"user": "cu", "object": "0",
                    "approvers": ["ann", "bob"], "approved": "A: 1\nB: 2\n", "approvalKind": "request"}}),
            r#"cloudhsm:CN_SET_M_VALUE cu - Success approved by ann,bob approval request text "A: 1; B: 2""#,
        ),
        (
            json!({"userIdentity": server, "eventSource": "strongroom", "eventName": "UnsealDomain",
                "errorCode": "WrongShare", "serviceEventDetails": {"share": "2"},
                "additionalEventData": {"operator": "unix:root", "operatorLogin": "unix:ann"}}),
            "strongroom:UnsealDomain unix:ann as unix:root - WrongShare share 2",
        ),
        (
            json!({"userIdentity": server, "eventSource": "kms.amazonaws.com", "eventName": "RotateKey"}),
            "kms:RotateKey Internal - Success",
        ),
        (
            json!({"userIdentity": ann, "eventSource": "kms.amazonaws.com", "eventName": "CreateGrant",
                "errorCode": "AccessDenied", "sourceIPAddress": "::1",
                "errorMessage": "User: ann is not authorized on resource: arn:key because",
                "requestParameters": {"granteePrincipal": "a\n\u{1b}\u{202e}"}}),
            "kms:CreateGrant ann ::1 AccessDenied arn:key for a \u{fffd}\\u202e",
        ),
    ];
    for (event, line) in cases {
        assert_eq!(Row::deserialize(&event).unwrap().line(), line);
    }
}
