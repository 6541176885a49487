use proptest::proptest;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::{Exemption, InvalidProxy, Proxy};

fn from_variables(variables: &[(&str, &str)]) -> Option<Proxy> {
    Proxy::from_variables(|wanted| {
        let found = variables.iter().find(|(name, _)| *name == wanted);
        found.map(|(_, value)| (*value).to_owned())
    })
}

/// Returns the request to a proxy that sends `response`, and the error if there is one.
async fn exchange(response: &str) -> (String, Option<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://ann:p%40ss@{}", listener.local_addr().unwrap());
    let proxy = from_variables(&[("HTTPS_PROXY", &url)]).unwrap();
    let serving = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = String::new();
        while !request.ends_with("\r\n\r\n") {
            request.push(stream.read_u8().await.unwrap().into());
        }
        let _closed_early = stream.write_all(response.as_bytes()).await;
        request
    };
    let (request, tunnel) = tokio::join!(serving, proxy.tunnel("2001:db8::1", 8443));
    (request, tunnel.err().map(|error| error.to_string()))
}

#[test]
fn loopback_and_listed_hosts_are_exempt() {
    for (list, host, expected) in [
        ("", "LOCALHOST.", true),
        ("", "bucket.localhost", true),
        ("", "127.8.0.1", true),
        ("", "[::1]", true),
        ("", "::ffff:127.0.0.1", true),
        ("", "0.0.0.0", true),
        (",.,", "localhost.test", false),
        ("*", "a.test", true),
        ("<local>, A.test", "kms.a.test", true),
        (".a.test", "a.test", true),
        ("*.a.test", "kms.a.test", true),
        ("a.test", "data.test", false),
        ("a.test:443", "a.test", true),
        ("a.test:8443", "a.test", false),
        ("192.0.2.0/25", "192.0.2.127", true),
        ("192.0.2.0/25", "192.0.2.128", false),
        ("192.0.2.1", "192.0.2.10", false),
        ("0.0.0.0/0", "a.test", false),
        ("2001:db8::/32", "[2001:db8::1]", true),
        ("[2001:db8::1]:443", "2001:db8::1", true),
        ("2001:db8::1:443", "2001:db8::1", false),
    ] {
        let proxy = from_variables(&[("HTTPS_PROXY", "socks5://p"), ("NO_PROXY", list)]).unwrap();
        assert_eq!(proxy.is_exempt(host, 443), expected, "{list} {host}");
    }
}

#[test]
fn a_setting_names_an_http_proxy_without_a_password() {
    for (url, expected) in [
        (" HTTP://p:3128/ ", Ok("p:3128")),
        ("p:3128", Ok("p:3128")),
        ("http://[::1]", Ok("[::1]:80")),
        ("https://p", Err(InvalidProxy::Scheme)),
        ("http://p/proxy.pac", Err(InvalidProxy::Address)),
        ("http://p:99999", Err(InvalidProxy::Address)),
        ("http://:1", Err(InvalidProxy::Address)),
        ("", Err(InvalidProxy::Address)),
        ("http://a:b@p", Err(InvalidProxy::Password)),
    ] {
        let address = Proxy::new(url, None, Vec::new()).and_then(|proxy| proxy.address);
        assert_eq!(address, expected.map(str::to_owned), "{url}");
    }
}

#[test]
fn the_lower_case_variable_takes_precedence_even_if_it_is_empty() {
    let proxy = from_variables(&[("HTTPS_PROXY", "a:1"), ("https_proxy", "b:1")]).unwrap();
    assert_eq!(proxy.address.unwrap(), "b:1");
    assert!(from_variables(&[("HTTPS_PROXY", "a:1"), ("https_proxy", "")]).is_none());
}

#[tokio::test]
async fn the_request_has_the_target_and_the_decoded_login() {
    let expected = "CONNECT [2001:db8::1]:8443 HTTP/1.1\r\nHost: [2001:db8::1]:8443\r\n\
                    Proxy-Authorization: Basic YW5uOnBAc3M=\r\n\r\n";
    let response = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.0 200\r\nVia: a\r\n\r\n";
    assert_eq!(exchange(response).await, (expected.to_owned(), None));
}

#[tokio::test]
async fn an_error_names_the_proxy_and_the_cause() {
    let oversized = format!("HTTP/1.1 200 OK\r\nVia: {}\r\n\r\n", "a".repeat(20_000));
    for (response, cause) in [
        ("HTTP/1.1 407 No\r\n\r\n", "user name and password"),
        ("HTTP/1.1 302 Found\r\n\r\n", "status 302"),
        ("HTTP/1.1 200 OK\r\n", "no valid HTTP"),
        ("SSH-2.0\r\n", "no valid HTTP"),
        ("", "no valid HTTP"),
        (oversized.as_str(), "no valid HTTP"),
    ] {
        let error = exchange(response).await.1.unwrap();
        assert!(
            error.starts_with("the proxy 127.0.0.1:") && error.contains(cause),
            "{error}"
        );
    }
}

proptest! {
    #[test]
    fn no_text_causes_a_panic(text in "[a1é%@:/.*\\[\\] ]{0,16}") {
        let exemptions = Exemption::parse(&text).into_iter().collect();
        if let Ok(proxy) = Proxy::new(&text, None, exemptions) {
            assert!(proxy.is_exempt("localhost", 443));
        }
    }
}
