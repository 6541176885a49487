use strongroom_base::hex;

use super::*;

fn decision() -> DecisionRecord {
    let tag = |key: &str| TagRecord {
        key: key.into(),
        value: "v".into(),
    };
    DecisionRecord {
        principal: "p".into(),
        action: "x:Y".into(),
        resource: "*".into(),
        resource_type: Some(ResourceType::Key),
        is_explicit: false,
        reason: "r".into(),
        missing: Some("m".into()),
        policies: vec!["n".into()],
        statements: vec![StatementRecord {
            policy_type: "t".into(),
            policy: "n".into(),
            number: 1,
            sid: Some("s".into()),
            text: Some("{}".into()),
            conditions: vec![ConditionRecord {
                key: "k".into(),
                values: vec!["v".into()],
            }],
        }],
        request: Some(RequestRecord {
            principal_id: "i".into(),
            session: None,
            region: "us-east-1".parse().unwrap(),
            address: "::1".parse().unwrap(),
            user_agent: "u".into(),
            is_secure: true,
            via: Some(ViaRecord {
                principal: "s".into(),
                source_arn: Some("a".into()),
                source_account: Some("b".into()),
            }),
            keys: vec![RequestKeyRecord {
                key: "k".into(),
                values: vec!["v".into()],
                is_multivalued: true,
            }],
            encryption_context: vec![tag("c")],
            request_tags: vec![tag("q")],
        }),
        holder: Some(HolderRecord {
            id: "i".into(),
            arn: "a".into(),
        }),
    }
}

#[test]
fn decision_record_bytes_do_not_change() {
    let golden = concat!(
        "018b617063783a59612a01f46172616d81616e",
        "81866174616e016173627b7d8182616b816176",
        "8a6169f66975732d656173742d31633a3a316175f5836173616161628183616b816176f5",
        "8182616361768182617161768261696161",
    );
    assert_eq!(hex::encode(&decision().to_bytes()), golden);
    let text = decision().to_text().unwrap();
    assert_eq!(DecisionRecord::from_text(&text), Ok(decision()));
}

#[test]
fn an_oversized_decision_keeps_the_name_of_its_statement() {
    let mut record = decision();
    record.statements[0].text = Some("x".repeat(DECISION_BYTES_MAX));
    let stored = DecisionRecord::from_text(&record.to_text().unwrap()).unwrap();
    assert_eq!(stored.request, None);
    assert_eq!(stored.statements[0].text, None);
    assert_eq!(stored.statements[0].sid.as_deref(), Some("s"));
}
