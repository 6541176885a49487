use super::{Unreadable, find, read};

const REPLY: &[u8] =
    b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\ndate: now\r\n\r\n{}HTTP/1.1 400 Bad\r\n";

#[test]
fn a_reply_ends_with_its_body() {
    for length in 0..REPLY.len() {
        let whole = b"HTTP/1.1 400 Bad\r\n".len();
        let read = read(&REPLY[..length]).unwrap();
        assert_eq!(read.is_some(), length >= REPLY.len() - whole, "{length}");
    }
    let reply = read(REPLY).unwrap().unwrap();
    assert_eq!((reply.status, reply.body), (200, &b"{}"[..]));
    assert!(reply.stays_open);
}

#[test]
fn a_chunked_reply_ends_with_its_empty_chunk() {
    let bytes =
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\na\r\n12\r\n0\r\n\r\n3\r\n0\r\n\r\n";
    for length in 0..bytes.len() {
        assert_eq!(read(&bytes[..length]), Ok(None), "{length}");
    }
    assert_eq!(read(bytes).unwrap().unwrap().length, bytes.len());
}

#[test]
fn servers_that_close_are_understood() {
    for (head, stays_open) in [
        ("HTTP/1.0 200 OK", false),
        ("HTTP/1.0 200 OK\r\nConnection: keep-alive", true),
        ("HTTP/1.1 200 OK\r\nconnection: Close", false),
    ] {
        let bytes = format!("{head}\r\n\r\n");
        let reply = read(bytes.as_bytes()).unwrap().unwrap();
        assert_eq!(reply.stays_open, stays_open, "{head}");
        assert_eq!(reply.length, bytes.len());
    }
}

#[test]
fn rubbish_is_refused() {
    for bytes in [
        "\r\n\r\n",
        "HTTP/1.1 abc OK\r\n\r\n",
        "HTTP/1.1 200 OK\r\ncontent-length: -1\r\n\r\n",
        "HTTP/1.1 200 OK\r\ncontent-length: 99999999999\r\n\r\n",
        "HTTP/1.1 200 OK\r\ntransfer-encoding: gzip\r\n\r\n",
        "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\nx\r\n",
    ] {
        assert!(read(bytes.as_bytes()).is_err(), "{bytes}");
    }
    let endless = vec![b'a'; 40_000];
    assert_eq!(read(&endless), Err(Unreadable("a head without end")));
}

#[test]
fn texts_are_found() {
    for (bytes, wanted, at) in [
        (&b"abc"[..], &b"bc"[..], Some(1)),
        (b"abc", b"cd", None),
        (b"", b"a", None),
        (b"", b"", Some(0)),
    ] {
        assert_eq!(find(bytes, wanted), at, "{bytes:?} {wanted:?}");
    }
}
