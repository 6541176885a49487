use strongroom_base::{Secret, hex};
use strongroom_core::storage::records::{Millis, Record, SecretBytes};

use super::{
    AccountKeyRecord, AccountStatus, AcmeAccountRecord, BindingRecord, DomainRecord,
    EndpointRecord, OrderRecord, ScopeRecord,
};
use crate::acm_pca::records::ResourceName;

const NAME: &str = "836c3132333435363738393031326975732d656173742d316161";

fn name() -> ResourceName {
    ResourceName {
        account: "123456789012".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: "a".into(),
    }
}

/// Checks a record of `fields` fields, the first of which is the name of its endpoint.
fn check<R: Record>(record: &R, fields: u8, rest: &str) {
    let expected = format!("018{fields:x}{NAME}{rest}");
    assert_eq!(hex::encode(&record.to_bytes()), expected);
    let read = R::from_bytes(&hex::decode(&expected).unwrap()).unwrap();
    assert_eq!(read.to_bytes(), record.to_bytes());
}

#[test]
fn the_bytes_of_endpoints_domains_and_bindings_are_fixed() {
    let endpoint = EndpointRecord {
        name: name(),
        authority: name(),
        created: Millis(1),
        updated: Millis(2),
        requires_contact: true,
        key_algorithms: Some(vec!["b".into()]),
        tags: Vec::new(),
        request: None,
        former_authorities: None,
    };
    check(&endpoint, 7, &format!("{NAME}0102f581616280"));
    let moved = EndpointRecord {
        former_authorities: Some(vec!["c".into()]),
        ..endpoint
    };
    check(&moved, 9, &format!("{NAME}0102f581616280f6816163"));
    let domain = DomainRecord {
        endpoint: name(),
        id: "b".into(),
        domain: "c".into(),
        scope: ScopeRecord {
            exact: true,
            subdomains: false,
            wildcards: true,
        },
        created: Millis(1),
        updated: Millis(2),
        tags: Vec::new(),
        request: None,
    };
    check(&domain, 7, "6162616383f5f4f5010280");
    let binding = BindingRecord {
        endpoint: name(),
        id: "b".into(),
        role_arn: "c".into(),
        role_id: "d".into(),
        mac_key: SecretBytes(Secret::new(vec![9])),
        created: Millis(1),
        expires: Some(Millis(2)),
        revoked: Some(Millis(3)),
        last_used: Some(Millis(4)),
        tags: Vec::new(),
        accounts: Some(5),
    };
    check(&binding, 11, "6162616361644109010203048005");
}

#[test]
fn the_bytes_of_accounts_and_orders_are_fixed() {
    let account = AcmeAccountRecord {
        endpoint: name(),
        id: "b".into(),
        key: "c".into(),
        status: AccountStatus::Revoked,
        created: Millis(1),
        binding: "d".into(),
        role_id: "e".into(),
        contacts: vec!["f".into()],
    };
    check(&account, 8, "61626163030161646165816166");
    let index = AccountKeyRecord {
        endpoint: name(),
        thumbprint: "b".into(),
        account: "c".into(),
    };
    check(&index, 3, "61626163");
    let order = OrderRecord {
        endpoint: name(),
        id: "b".into(),
        account: "c".into(),
        names: vec!["d".into()],
        expires: Millis(1),
        is_deactivated: false,
        serial: Some([7; 16]),
        replaces: None,
    };
    check(
        &order,
        7,
        &format!("6162616381616401f450{}", "07".repeat(16)),
    );
    let renewal = OrderRecord {
        serial: None,
        replaces: Some("e".into()),
        ..order
    };
    check(&renewal, 8, "6162616381616401f4f66165");
}
