//! Form uploads: a line with the Content-Type, a line with the policy, then the body. The result
//! must not depend on how the body arrives, any file survives, and every policy expires.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::s3::Request;
use strongroom_aws::sigv4::s3 as signature;
use strongroom_s3_gateway::fuzzing::{self, Pairs};
use tokio::runtime::{Builder, Runtime};

use crate::s3_request::{NOW, PEER};
use crate::split;

thread_local! {
    static RUNTIME: Runtime = Builder::new_current_thread().enable_time().build().unwrap();
}

pub(crate) fn run(data: &[u8]) {
    let piece = data.len() % 61 + 1;
    check_as_file(data, piece);
    let (content_type, rest) = split::line(data);
    let (policy, body) = split::line(rest);
    let Some(content_type) = split::text(content_type) else {
        return;
    };
    let form = parse(content_type, body, usize::MAX);
    assert_eq!(parse(content_type, body, piece), form);
    if let Some((mut fields, _)) = form {
        fields.push(("policy".to_owned(), STANDARD.encode(policy)));
        check_fields(fields);
    }
}

fn parse(content_type: &str, body: &[u8], piece: usize) -> Option<(Pairs, Vec<u8>)> {
    RUNTIME.with(|runtime| {
        runtime
            .block_on(fuzzing::form(content_type, body, piece))
            .ok()
    })
}

fn check_as_file(file: &[u8], piece: usize) {
    if file.windows(5).any(|window| window == b"\r\n--Z") {
        return;
    }
    let start = b"--Z\r\nContent-Disposition: form-data; name=file\r\n\r\n";
    let body = [start, file, b"\r\n--Z--"].concat();
    let form = parse("multipart/form-data; boundary=Z", &body, piece);
    assert_eq!(form, Some((Pairs::new(), file.to_vec())));
}

fn check_fields(fields: Pairs) {
    let (parts, ()) = http::Request::post("/orders")
        .body(())
        .unwrap()
        .into_parts();
    let mut head = fuzzing::request(&parts, PEER).unwrap();
    head.form = Some(fields);
    let Ok(request) = Request::parse(&head) else {
        return;
    };
    let form = request.form.as_ref().unwrap();
    assert_eq!(request.address.key.as_deref(), form.field("key"));
    assert_eq!(request.input.source, None);
    if form.check_policy(NOW).is_ok() {
        assert!(form.check_policy(i64::MAX).is_err());
    }
    if let Ok(signature::Signature::None) = signature::read(&request, NOW) {
        assert_eq!(
            form.field("x-amz-signature").or(form.field("signature")),
            None
        );
    }
}
