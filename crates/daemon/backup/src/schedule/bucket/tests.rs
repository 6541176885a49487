//! A bucket before a server that gives scripted answers.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Barrier, mpsc};
use std::time::Duration;
use std::{io, thread};

use strongroom_base::Secret;
use strongroom_base::env::SystemClock;
use strongroom_http_client::{S3Client, S3Options};

use super::BucketTarget;
use crate::schedule::target::Journals;
use crate::schedule::unreadable::{Obstacle, Unreadable};

const CONTENT: &str = "content";
/// Ends an answer after which the connection is closed.
const CLOSE: &str = "\0";
const SILENCE: &str = "";

/// Returns a bucket whose store passes the head of each request to `answer`, and the number of its
/// connections.
fn bucket(
    answer: impl Fn(&str) -> String + Send + Sync + 'static,
) -> (BucketTarget, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let (answer, connections) = (Arc::new(answer), Arc::new(AtomicUsize::new(0)));
    let accepted = Arc::clone(&connections);
    thread::spawn(move || {
        for stream in listener.incoming() {
            accepted.fetch_add(1, SeqCst);
            let answer = Arc::clone(&answer);
            thread::spawn(move || serve(&stream?, &*answer));
        }
    });
    let client = S3Client::new(S3Options {
        endpoint: endpoint.parse().unwrap(),
        region: "us-east-1".into(),
        access_key_id: "test".into(),
        secret_access_key: Secret::new(b"test".to_vec()),
        trusted: None,
        clock: Arc::new(SystemClock),
    });
    (
        BucketTarget::new(
            &client.unwrap(),
            super::Addressing::Path,
            "b".into(),
            String::new(),
        )
        .unwrap(),
        connections,
    )
}

fn serve(mut stream: &TcpStream, answer: &dyn Fn(&str) -> String) -> io::Result<()> {
    let (mut reader, mut head) = (BufReader::new(stream), String::new());
    while reader.read_line(&mut head)? > 0 {
        if !head.ends_with("\r\n\r\n") {
            continue;
        }
        if head.starts_with("PUT") {
            let mut body = [0; CONTENT.len()];
            reader.read_exact(&mut body)?;
            assert!(body == CONTENT.as_bytes() && head.contains("if-none-match: *"));
        }
        let answer = answer(&std::mem::take(&mut head));
        stream.write_all(answer.trim_end_matches(CLOSE).as_bytes())?;
        if answer.ends_with(CLOSE) {
            break;
        }
    }
    Ok(())
}

/// Gives `answers` in turn, and then repeats the last. One that lacks its end stalls.
fn scripted(answers: &[&str]) -> BucketTarget {
    let answers = Vec::from_iter(answers.iter().map(ToString::to_string));
    let count = AtomicUsize::new(0);
    let (bucket, _) =
        bucket(move |_| answers[count.fetch_add(1, SeqCst).min(answers.len() - 1)].clone());
    bucket
}

fn response(status: u16, headers: &str, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status} X\r\n{headers}content-length: {length}\r\n\r\n{body}")
}

fn ok(body: &str) -> String {
    response(200, "", body)
}

fn error(status: u16, code: &str) -> String {
    response(status, "", &format!("<Error><Code>{code}</Code></Error>"))
}

fn create(bucket: &BucketTarget) -> io::Result<()> {
    let mut file = tempfile::spooled_tempfile(CONTENT.len());
    file.write_all(CONTENT.as_bytes())?;
    bucket.create("j", 1, file)
}

fn text(found: io::Result<Option<Box<dyn Read>>>) -> Option<String> {
    found.unwrap().map(|file| io::read_to_string(file).unwrap())
}

#[test]
fn transient_failures_are_retried_and_others_are_not() {
    for (first, is_retried) in [
        (error(503, "SlowDown"), true),
        (error(500, "InternalError"), true),
        (response(502, "", "<html>"), true),
        (response(429, "", ""), true),
        (error(400, "RequestTimeout"), true),
        (error(409, "ConditionalRequestConflict"), true),
        (CLOSE.into(), true),
        (SILENCE.into(), true),
        (error(403, "AccessDenied"), false),
        (error(501, "NotImplemented"), false),
    ] {
        let created = create(&scripted(&[&first, &ok("")]));
        assert_eq!(created.is_ok(), is_retried, "{first}");
    }
}

#[test]
fn a_lasting_failure_is_reported_with_its_cause() {
    let failure = create(&scripted(&[&error(503, "SlowDown")])).unwrap_err();
    assert_eq!(
        failure.to_string(),
        "the store answered with status 503 and SlowDown"
    );
}

#[test]
fn after_a_lost_answer_only_the_same_content_counts_as_created() {
    for (found, expected) in [
        (ok(CONTENT), Ok(())),
        (ok("another"), Err(ErrorKind::AlreadyExists)),
        (ok("content and more"), Err(ErrorKind::AlreadyExists)),
        (error(404, "NoSuchKey"), Err(ErrorKind::AlreadyExists)),
        (error(403, "AccessDenied"), Err(ErrorKind::Other)),
    ] {
        let bucket = scripted(&[CLOSE, &error(412, "PreconditionFailed"), &found]);
        assert_eq!(
            create(&bucket).map_err(|error| error.kind()),
            expected,
            "{found}"
        );
    }
}

#[test]
fn a_slow_attempt_can_still_succeed_after_the_next_has_begun() {
    let (count, both) = (AtomicUsize::new(0), Barrier::new(2));
    let (bucket, _) = bucket(move |_| {
        let is_first = count.fetch_add(1, SeqCst) == 0;
        both.wait();
        if is_first { ok("") } else { SILENCE.into() }
    });
    create(&bucket).unwrap();
}

#[test]
fn a_broken_download_continues_only_with_the_rest_of_the_same_object() {
    let content = "a".repeat(100_000) + "rest";
    let whole = response(200, "etag: 1\r\n", &content);
    let rest = |etag| {
        let headers = format!("etag: {etag}\r\ncontent-range: bytes 100000-100003/100004\r\n");
        response(206, &headers, "rest")
    };
    let most = whole.trim_end_matches("rest");
    for (start, end, second, succeeds) in [
        (most, CLOSE, rest(1), true),
        (most, SILENCE, rest(1), true),
        (most, CLOSE, rest(2), false),
        (most, CLOSE, whole.clone(), false),
        (most.trim_end_matches('a'), CLOSE, whole.clone(), true),
    ] {
        let bucket = scripted(&[&format!("{start}{end}"), &second]);
        let read = io::read_to_string(bucket.read("j", 1).unwrap().unwrap());
        assert_eq!(
            read.ok().map(|read| read == content),
            succeeds.then_some(true)
        );
    }
}

#[test]
fn an_object_is_unreadable_only_if_it_exists() {
    let listing = |key: &str| {
        ok(&format!(
            "<ListBucketResult><Key>{key}</Key></ListBucketResult>"
        ))
    };
    let (own, other) = (listing("j/000000000001.journal"), listing("other"));
    let (denied, archived) = (error(403, "AccessDenied"), error(403, "InvalidObjectState"));
    let check = |answers: &[&str], expected: Option<Obstacle>| {
        let found = scripted(answers).read("j", 1).ok();
        let failure = found.map(|file| io::read_to_string(file.unwrap()).unwrap_err());
        assert_eq!(
            failure.map(|error| Unreadable::of(&error).unwrap().obstacle),
            expected
        );
    };
    check(&[&archived], Some(Obstacle::Archived));
    check(&[&denied, &own, &denied], Some(Obstacle::Denied));
    check(&[&denied, &other], None);
    check(&[&denied], None);
}

#[test]
fn requests_share_connections() {
    let (bucket, connections) = bucket(|head| match head.starts_with("PUT") {
        true => ok(""),
        false => error(404, "NoSuchKey"),
    });
    for _ in 0..20 {
        create(&bucket).unwrap();
        assert_eq!(text(bucket.read("j", 2)), None);
    }
    assert!(connections.load(SeqCst) <= 3);
}

#[test]
fn a_reader_requests_files_early_and_still_finds_those_written_since() {
    static LAST: AtomicU64 = AtomicU64::new(10);
    let (sender, missed) = mpsc::channel();
    let (bucket, _) = bucket(move |head| {
        let number: u64 = head.split(['/', '.']).nth(3).unwrap().parse().unwrap();
        if number <= LAST.load(SeqCst) {
            return ok(&number.to_string());
        }
        let _ended = sender.send(number);
        error(404, "NoSuchKey")
    });
    let mut read = bucket.reader("j");
    for number in [1, 2, 3, 7, 8, 9, 10] {
        assert_eq!(text(read(number)), Some(number.to_string()));
    }
    while missed.recv_timeout(Duration::from_secs(60)).unwrap() != 11 {}
    LAST.store(11, SeqCst);
    assert_eq!(text(read(11)).as_deref(), Some("11"));
    assert_eq!(text(read(12)), None);
}
