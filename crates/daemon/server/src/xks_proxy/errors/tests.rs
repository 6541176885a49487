use strongroom_workbench::causes::CAUSES;

#[test]
fn internal_errors_name_their_cause() {
    for (cause, words) in CAUSES {
        let error = super::internal(&(*cause).into());
        assert_eq!(error.name.as_str(), "InternalException");
        assert!(error.message.contains(words), "{}", error.message);
    }
}
