use strongroom_workbench::causes::CAUSES;

use super::{kms_error, s3_error};

#[test]
fn internal_errors_name_their_cause() {
    for (cause, words) in CAUSES {
        for convert in [s3_error, kms_error] {
            let error = convert(&(*cause).into());
            assert_eq!(
                (error.code.status(), &*error.name()),
                (500, "InternalError")
            );
            assert!(error.message.contains(words), "{}", error.message);
        }
    }
}
