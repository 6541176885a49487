mod help;

use clap::CommandFactory;
use clap::error::ErrorKind;

use crate::input::{SECRET_COMMANDS, parse_arguments, relax_command};

#[test]
fn every_command_stays_valid() {
    relax_command(crate::Arguments::command()).debug_assert();
}

#[test]
fn refused_urls_and_file_names_are_not_quoted() {
    for line in [
        "strongroom unseal --secret-file $hunter2/x",
        "strongroom s3 --service s --store-credentials c --store id:hunter2@host:1",
    ] {
        let error = parse_arguments::<crate::Arguments>(line.split(' '))
            .err()
            .unwrap();
        assert_eq!(error.kind(), ErrorKind::ValueValidation);
        assert!(!error.to_string().contains("hunter2"), "{error}");
    }
}

#[test]
fn a_secret_given_as_an_argument_is_not_quoted() {
    for command in SECRET_COMMANDS {
        let error = parse_arguments::<crate::Arguments>(["strongroom", command, "hunter2"]);
        let error = error.err().unwrap().to_string();
        assert!(!error.contains("hunter2"), "{error}");
        assert!(error.contains("at the prompt"), "{error}");
    }
}
