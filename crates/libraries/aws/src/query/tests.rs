use proptest::prelude::*;

use super::{NotForm, PARAMETERS_MAX, is_form, parse, parse_with_url};

#[test]
fn reads_action_version_and_parameters() {
    let form =
        parse(b"Action=GetCallerIdentity&Version=2011-06-15&A.member.1=a+b%2Fc%C3%A9&E=").unwrap();
    assert_eq!(form.action, "GetCallerIdentity");
    assert_eq!(form.version, "2011-06-15");
    assert_eq!(form.get("A.member.1"), Some("a b/cé"));
    assert_eq!(form.get("E"), Some(""));
    assert_eq!(form.get("Action"), None);
}

#[test]
fn refuses_what_is_not_one_plain_form() {
    for (body, error) in [
        ("", NotForm::NoAction),
        ("Version=1", NotForm::NoAction),
        ("action=X", NotForm::NoAction),
        ("Action=X&Action=X", NotForm::Malformed),
        ("Action=X&A=1&%41=2", NotForm::Malformed),
        ("Action=X&", NotForm::Malformed),
        ("Action=X&=1", NotForm::Malformed),
        ("Action=%", NotForm::Malformed),
        ("Action=%4", NotForm::Malformed),
        ("Action=%+4", NotForm::Malformed),
        ("Action=%ff", NotForm::Malformed),
    ] {
        assert_eq!(parse(body.as_bytes()), Err(error), "{body}");
    }
}

#[test]
fn the_number_of_parameters_is_bounded() {
    let form = |count: usize| {
        let rest: String = (1..count).map(|index| format!("&P{index}=")).collect();
        format!("Action=X{rest}")
    };
    assert!(parse(form(PARAMETERS_MAX).as_bytes()).is_ok());
    let error = parse(form(PARAMETERS_MAX + 1).as_bytes());
    assert_eq!(error, Err(NotForm::TooManyParameters));
}

#[test]
fn url_and_body_are_one_form() {
    let whole = parse(b"Action=A&Version=1&B=b+b&C=%26");
    for (query, body) in [
        ("Action=A&Version=1&B=b+b&C=%26", ""),
        ("", "Action=A&Version=1&B=b+b&C=%26"),
        ("Action=A&Version=1", "B=b+b&C=%26"),
        ("B=b%20b&C=%26", "Action=A&Version=1"),
    ] {
        let whole = whole.as_ref().ok();
        let mut form = parse_with_url(query, body.as_bytes()).unwrap();
        form.parameters.sort();
        assert_eq!(Some(&form), whole, "{query} {body}");
    }
    for (query, body, error) in [
        ("Action=A", "Action=A", NotForm::Malformed),
        ("Action=A&B=1", "B=1", NotForm::Malformed),
        ("B=1", "", NotForm::NoAction),
        ("Action=A&", "", NotForm::Malformed),
    ] {
        let found = parse_with_url(query, body.as_bytes());
        assert_eq!(found, Err(error), "{query} {body}");
    }
    let half: String = (0..=PARAMETERS_MAX / 2)
        .map(|index| format!("&P{index}="))
        .collect();
    let found = parse_with_url(&format!("Action=A{half}"), &half.as_bytes()[1..]);
    assert_eq!(found, Err(NotForm::TooManyParameters));
}

#[test]
fn a_url_is_a_form_when_it_names_an_action() {
    for (query, expected) in [
        ("Action=A", true),
        ("Version=1&Action=A", true),
        ("", false),
        ("a=1&XAction=A", false),
        ("Action", false),
    ] {
        assert_eq!(is_form(query), expected, "{query}");
    }
}

proptest! {
    #[test]
    fn never_panics(body in any::<Vec<u8>>()) {
        let _ = parse(&body);
    }

    #[test]
    fn never_panics_on_nearly_a_form(body in "(Action=)?[A-Za-z0-9=&%+.é]{0,64}") {
        let _ = parse(body.as_bytes());
    }
}
