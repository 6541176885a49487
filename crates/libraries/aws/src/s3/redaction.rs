//! Hides secrets in the signed text that SignatureDoesNotMatch shows, because clients log errors.

/// The headers and parameters whose values are hidden. A browser or proxy adds the first three on
/// its own, so the author of a presigned URL could list them as signed to learn their values.
const SECRETS: [&str; 6] = [
    "authorization",
    "cookie",
    "proxy-authorization",
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-security-token",
    "x-amz-server-side-encryption-customer-key",
];
const HIDDEN: &str = "HIDDEN";

/// Each line of `signed` is a header, a query, or has no secrets.
pub(crate) fn hide_secrets(signed: &str) -> String {
    let lines: Vec<String> = signed.split('\n').map(hide_in_line).collect();
    lines.join("\n")
}

fn hide_in_line(line: &str) -> String {
    let header = hide(line, ':');
    let parameters: Vec<String> = header.split('&').map(|pair| hide(pair, '=')).collect();
    parameters.join("&")
}

fn hide(field: &str, separator: char) -> String {
    let is_secret = |name: &str| {
        SECRETS
            .iter()
            .any(|secret| secret.eq_ignore_ascii_case(name))
    };
    match field.split_once(separator) {
        Some((name, _)) if is_secret(name) => format!("{name}{separator}{HIDDEN}"),
        _ => field.to_owned(),
    }
}
