use http::Request;

use super::{AllowedOrigins, Origin, is_preflight};

fn allows(origins: &AllowedOrigins, path: &str, origin: &str) -> bool {
    let request = Request::post(path).header("origin", origin);
    origins.check(&request.body(()).unwrap()).is_some()
}

#[test]
fn development_allows_only_localhost() {
    let origins = AllowedOrigins::Localhost;
    for origin in [
        "http://localhost:3000",
        "https://app.localhost",
        "http://127.0.0.1",
        "http://[::1]:8080",
    ] {
        assert!(allows(&origins, "/", origin), "{origin}");
        assert!(!allows(&origins, "/_strongroom/reset", origin));
    }
    for origin in [
        "null",
        "http://localhost.example.com",
        "http://notlocalhost",
        "http://127.0.0.1.example.com",
        "http://localhost@example.com",
        "http://example.com/.localhost",
        "http://192.168.0.1",
    ] {
        assert!(!allows(&origins, "/", origin), "{origin}");
    }
}

#[test]
fn listed_origins_match_by_scheme_host_and_port() {
    let origin = Origin::parse(" HTTPS://App.example.com:443/").unwrap();
    let origins = AllowedOrigins::Listed(vec![origin]);
    assert!(allows(&origins, "/", "https://app.example.com"));
    for origin in [
        "http://app.example.com:443",
        "https://app.example.com:8443",
        "https://a.app.example.com",
        "http://localhost",
    ] {
        assert!(!allows(&origins, "/", origin), "{origin}");
    }
    for invalid in [
        "*",
        "a.test",
        "https://*.a.test",
        "https://a.test/app",
        "https://a.test:99999",
        "https://a.test#b",
    ] {
        assert_eq!(Origin::parse(invalid), None, "{invalid}");
    }
}

#[test]
fn preflights_for_buckets_are_left_to_s3() {
    for (target, method, headers, expected) in [
        ("/", "POST", "content-type, X-Amz-Target", true),
        ("/", "POST", "authorization,x-amz-date", true),
        ("/", "POST", "x-requested-with", false),
        ("/", "GET", "authorization", false),
        ("/?delete", "POST", "authorization", false),
        ("/bucket", "POST", "authorization", false),
    ] {
        let request = Request::options(target)
            .header("access-control-request-method", method)
            .header("access-control-request-headers", headers);
        let request = request.body(()).unwrap();
        assert_eq!(is_preflight(&request), expected, "{request:?}");
    }
}
