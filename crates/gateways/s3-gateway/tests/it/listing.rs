use crate::gateway::TestGateway;

async fn gateway(keys: &[&str]) -> TestGateway {
    let gateway = TestGateway::new().await;
    for key in keys {
        gateway
            .put(&format!("/orders/{key}"), &[], key.as_bytes())
            .await;
    }
    gateway
}

#[tokio::test]
async fn pagination_returns_every_entry_once() {
    let keys = [
        "a", "a/", "a/b", "a/c/d", "a0", "b/1", "b/2", "b/3", "c", "\u{e4}",
    ];
    let gateway = gateway(&keys.map(|key| key)).await;
    let check = async |query: &str, expected: &[&str]| {
        for max in 1..=4 {
            let (mut found, mut token) = (Vec::new(), String::new());
            loop {
                let target = format!("/orders?list-type=2&max-keys={max}{query}{token}");
                let page = gateway.get(&target, &[]).await;
                let entries = [page.elements("Key"), common_prefixes(&page)].concat();
                assert!(entries.len() <= max);
                found.extend(entries);
                match page.element("NextContinuationToken") {
                    Some(next) => token = format!("&continuation-token={next}"),
                    None => break,
                }
            }
            found.sort();
            assert_eq!(found, expected, "{query} {max}");
        }
    };
    check("", &keys).await;
    check("&delimiter=/", &["a", "a/", "a0", "b/", "c", "\u{e4}"]).await;
    check("&delimiter=/&prefix=a/", &["a/", "a/b", "a/c/"]).await;
    check("&delimiter=/&start-after=b/2", &["b/", "c", "\u{e4}"]).await;
    check("&prefix=b/&start-after=b/1", &["b/2", "b/3"]).await;
    check("&prefix=none", &[]).await;
}

fn common_prefixes(page: &crate::gateway::Reply) -> Vec<String> {
    let all = page.elements("CommonPrefixes");
    let prefix = |text: &String| text.replace("<Prefix>", "").replace("</Prefix>", "");
    all.iter().map(prefix).collect()
}

#[tokio::test]
async fn list_objects_v1_continues_after_its_marker() {
    let gateway = gateway(&["a", "b/1", "b/2", "c", "d"]).await;
    let (mut found, mut marker) = (Vec::new(), String::new());
    loop {
        let target = format!("/orders?delimiter=/&max-keys=2&marker={marker}");
        let page = gateway.get(&target, &[]).await;
        found.extend([page.elements("Key"), common_prefixes(&page)].concat());
        assert_eq!(page.element("MaxKeys").as_deref(), Some("2"));
        let Some(next) = page.element("NextMarker") else {
            break;
        };
        marker = next;
    }
    assert_eq!(found, ["a", "b/", "c", "d"]);
}

#[tokio::test]
async fn entries_have_size_etag_and_time() {
    let gateway = gateway(&["a"]).await;
    let put = gateway.put("/orders/a", &[], &[0; 70_000]).await;
    let page = gateway
        .get("/orders?list-type=2&fetch-owner=true", &[])
        .await;
    let etag = put.header("etag").unwrap().replace('"', "&quot;");
    for (name, value) in [
        ("Name", "orders"),
        ("Size", "70000"),
        ("ETag", &*etag),
        ("StorageClass", "STANDARD"),
        ("IsTruncated", "false"),
        ("KeyCount", "1"),
    ] {
        assert_eq!(page.element(name).as_deref(), Some(value), "{name}");
    }
    assert!(page.element("Owner").is_some());
    assert!(
        page.element("LastModified")
            .is_some_and(|time| time.ends_with(".000Z"))
    );
    for (query, code) in [
        ("max-keys=-1", "InvalidArgument"),
        ("encoding-type=xml", "InvalidArgument"),
        ("continuation-token=%21", "InvalidArgument"),
    ] {
        let refused = gateway
            .send("GET", &format!("/orders?list-type=2&{query}"), &[], "")
            .await;
        assert_eq!(refused.error(), (400, code.to_owned()), "{query}");
    }
}
