use super::InvalidMailUrl::{Address, Credentials, Form, Recipients};
use super::*;

const BOTH: &str = "from=kms@example.com&to=ops+kms@example.com";

#[test]
fn the_scheme_chooses_the_port_and_when_tls_begins() {
    for (origin, expected) in [
        ("smtp://mail.example.com", ("mail.example.com", 587, false)),
        ("smtps://mail.example.com/", ("mail.example.com", 465, true)),
        ("smtp://[::1]:25", ("::1", 25, false)),
    ] {
        let url: MailUrl = format!("{origin}?{BOTH}&user=a%40b").parse().unwrap();
        assert_eq!((url.address(), url.port, url.is_implicit_tls), expected);
        assert_eq!(
            (url.to.as_str(), url.user.as_deref()),
            ("ops+kms@example.com", Some("a@b"))
        );
    }
}

#[test]
fn a_url_is_understood_completely_or_refused() {
    for (url, expected) in [
        ("smtp://h".to_owned(), Form),
        ("smtp://h?to=a@b".to_owned(), Form),
        (format!("smtp://h:99999?{BOTH}"), Form),
        (format!("smtp://h/path?{BOTH}"), Form),
        (format!("smtp://h?{BOTH}#part"), Form),
        (format!("smtp://h?{BOTH}&password=p"), Form),
        (format!("smtp://h?{BOTH}&user=a%00b"), Form),
        (format!("smtp://u:p@h?{BOTH}"), Credentials),
        (format!("smtp://h?{BOTH}&to=c@d"), Recipients),
        ("smtp://h?from=a@b&to=c@d,e@f".to_owned(), Recipients),
        (
            "smtp://h?from=a@b&to=c@d%0D%0ADATA".to_owned(),
            Address("to"),
        ),
        ("smtp://h?from=a%3E@b&to=c@d".to_owned(), Address("from")),
        ("smtp://h?from=a&to=c@d".to_owned(), Address("from")),
    ] {
        assert_eq!(url.parse::<MailUrl>(), Err(expected), "{url}");
    }
}
