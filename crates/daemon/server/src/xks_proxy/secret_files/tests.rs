//! The syntax of a credentials file.

use super::Credential;

/// `expected` is the number of credentials, or the line of the error.
fn check(text: &str, expected: Result<usize, usize>) {
    let text = text.replace("ID", &"A".repeat(20));
    let parsed = Credential::parse_all(&text.replace("SECRET", &"s".repeat(43)));
    let found = parsed.map(|all| all.len()).map_err(|(line, _)| line);
    assert_eq!(found, expected, "{text}");
}

#[test]
fn each_line_is_one_credential() {
    check("", Ok(0));
    check("ID:SECRET", Ok(1));
    check("# old\r\n ID : SECRET \r\n\r\nID2:SECRET=\r\n", Ok(2));
    check("ID SECRET", Err(1));
    check("ID1:SECRET", Err(1));
    check("ID:short", Err(1));
    check("ID:SECRET:", Err(1));
    check("ID:SECRET\n\nID:SECRET=", Err(3));
}
