use std::net::Ipv4Addr;

use super::Request;
use crate::s3::admission::Head;
use crate::s3::input::Tagging;
use crate::s3::{Code, Operation};

fn read(line: &str, headers: &[(&str, &str)]) -> Result<Request, Code> {
    let (method, target) = line.split_once(' ').unwrap();
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let head = Head {
        method: method.to_owned(),
        target: target.to_owned(),
        headers: headers.iter().map(owned).collect(),
        peer: Ipv4Addr::LOCALHOST.into(),
        is_secure: true,
        is_trusted_loopback: false,
        tls_version: None,
        host_bucket: None,
        form: None,
    };
    Request::parse(&head).map_err(|error| error.code)
}

#[test]
fn parameters_select_the_operation_or_are_refused() {
    for (line, expected) in [
        ("GET /", Ok(Operation::ListBuckets)),
        ("GET /b?prefix=a", Ok(Operation::ListObjects)),
        ("GET /b?list-type=2", Ok(Operation::ListObjectsV2)),
        (
            "GET /b/k?versionId=1&nocache&session=7",
            Ok(Operation::GetObject),
        ),
        (
            "PUT /b/k?x-id=PutObject&_=1&1700000",
            Ok(Operation::PutObject),
        ),
        ("PUT /b/k?X-Amz-Copy-Source=b/c", Ok(Operation::CopyObject)),
        (
            "PUT /b/k?partNumber=1&uploadId=u",
            Ok(Operation::UploadPart),
        ),
        ("POST /b/k?uploads=", Ok(Operation::CreateMultipartUpload)),
        (
            "PUT /b/k?nocache&cb=&part=1&session=a&k3x9",
            Ok(Operation::PutObject),
        ),
        ("PUT /b/k?metadataV2", Err(Code::MethodNotAllowed)),
        ("GET /b/k?torrent", Err(Code::MethodNotAllowed)),
        ("PUT /b/k?uploads", Err(Code::MethodNotAllowed)),
        ("PUT /b/k?tagging&acl", Err(Code::MethodNotAllowed)),
        (
            "DELETE /b?metadataConfiguration",
            Err(Code::MethodNotAllowed),
        ),
        ("DELETE /b?notYetInvented", Err(Code::MethodNotAllowed)),
        ("PUT /b/k?partNumber=1", Err(Code::InvalidArgument)),
        ("PUT /b/k?uploadId=u", Err(Code::InvalidArgument)),
        ("PUT /b/k?versionId=1", Err(Code::InvalidArgument)),
        ("DELETE /b/?versionId=1", Err(Code::InvalidArgument)),
        ("DELETE /b/k?versionId=", Err(Code::InvalidArgument)),
        ("DELETE /b/k?uploadid=u", Err(Code::InvalidArgument)),
        ("PUT /b/k?x-amz-meta-a=%0A", Err(Code::InvalidArgument)),
        ("GET /b/%zz", Err(Code::InvalidUri)),
        ("GET /b?a=1&a=2", Err(Code::InvalidUri)),
        ("GET //k", Err(Code::InvalidUri)),
    ] {
        let operation = read(line, &[]).map(|request| request.route.operation);
        assert_eq!(operation, expected, "{line}");
    }
}

#[test]
fn non_ascii_headers_are_read_as_utf8_or_latin1() {
    for sent in ["\u{c3}\u{a4}", "\u{e4}", "%C3%A4"] {
        let copy = read("PUT /b/k", &[("x-amz-copy-source", &format!("/b/{sent}"))]).unwrap();
        assert_eq!(copy.input.source.unwrap().key, "ä");
        let put = read("PUT /b/k", &[("x-amz-tagging", &format!("z={sent}"))]).unwrap();
        assert_eq!(
            put.input.tagging,
            Tagging::Given(vec![("z".into(), "ä".into())])
        );
    }
}

#[test]
fn headers_of_other_operations_are_hidden_or_refused() {
    let part = "PUT /b/k?partNumber=1&uploadId=u";
    for (line, name, expected) in [
        ("PUT /b/k", "if-match", Ok(true)),
        ("HEAD /b/k", "x-amz-server-side-encryption", Ok(false)),
        (part, "x-amz-server-side-encryption", Ok(false)),
        ("PUT /b/k?tagging", "x-amz-tagging", Ok(false)),
        ("PUT /b/k?tagging", "if-match", Err(Code::NotImplemented)),
        (
            "DELETE /b/k",
            "if-unmodified-since",
            Err(Code::NotImplemented),
        ),
        ("PUT /b/k", "x-amz-if-new", Err(Code::NotImplemented)),
        ("PUT /b/k", "content-range", Err(Code::NotImplemented)),
        ("PUT /b/k", "x-amz-rename-source", Err(Code::NotImplemented)),
    ] {
        let is_visible = read(line, &[(name, "a")]).map(|it| it.header(name).is_some());
        assert_eq!(is_visible, expected, "{line} {name}");
    }
}

#[test]
fn ambiguous_headers_are_refused() {
    let acl = ("x-amz-acl", "a");
    for (line, headers, expected) in [
        ("PUT /b", &[acl, acl][..], Some(Code::InvalidArgument)),
        ("PUT /b?X-Amz-Acl=b", &[acl], Some(Code::InvalidArgument)),
        ("PUT /b?X-Amz-Acl=a", &[acl], None),
        ("PUT /b", &[("a b", "")], Some(Code::InvalidRequest)),
        ("PUT /b", &[("a", "\u{100}")], Some(Code::InvalidRequest)),
    ] {
        assert_eq!(read(line, headers).err(), expected, "{line} {headers:?}");
    }
}
