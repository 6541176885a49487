use super::*;

#[test]
fn a_pending_change_has_fixed_bytes() {
    // The row of the table 16 with the name `u` changes from `abc` to `axc`.
    let bytes = b"\x01\x87\x61i\x07\x6c111122223333\x41r\x61u\x61n\
                  \x82\x81\x84\x10\x81\x41u\x43abc\x83\x01\x41x\x02\x40";
    let change = PendingChange::from_bytes(bytes).unwrap();
    assert_eq!(change.to_bytes(), bytes);
    assert_eq!((change.order, change.undo.as_deref()), (7, Some("u")));
    let [row] = change.rows().unwrap() else {
        panic!("it has one row");
    };
    assert!(row.is_in(Table::Users));
    assert_eq!(row.component(0), Some("u"));
    assert_eq!(row.record(Side::Before).unwrap(), b"abc");
    assert_eq!(row.record(Side::After).unwrap(), b"axc");
}
