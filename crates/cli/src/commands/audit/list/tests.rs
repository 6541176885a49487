use super::*;

#[test]
fn a_search_for_the_uses_of_hsm_keys_covers_all_nodes() {
    for (operation, own, expected) in [
        ("UseHsmKey", false, OtherNodes::All),
        ("usehsmkey", false, OtherNodes::All),
        ("UseHsmKey", true, OtherNodes::None),
        ("Decrypt", false, OtherNodes::Former),
    ] {
        let filter = Filter {
            operations: vec![operation.to_owned()],
            ..Filter::default()
        };
        assert!(
            other_nodes(own, false, &filter) == expected,
            "{operation} {own}"
        );
    }
}
