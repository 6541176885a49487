use std::sync::mpsc;
use std::time::{Duration, Instant};

use strongroom_bench::drive::{Group, Window, drive};
use strongroom_bench::request::{Call, Prepared, Signer};
use strongroom_bench::stream::Endpoint;
use strongroom_bench::tally::Tally;

use crate::stub::{Answers, reply, serve};

const LENGTH: Duration = Duration::from_millis(400);

/// What a load of `connections` comes to; with an interval, an open loop.
fn load(url: &str, connections: usize, interval: Option<Duration>) -> Tally {
    let endpoint = Endpoint::read(url, None).unwrap();
    let signer = Signer {
        host: endpoint.host.clone(),
        access_key_id: "test".to_owned(),
        secret_access_key: "test".to_owned(),
        session_token: None,
        region: "us-east-1".to_owned(),
    };
    let call = |number| Call::Kms("Encrypt".to_owned(), format!("{{\"Number\":{number}}}"));
    let requests = (0..3).map(|number| Prepared::new(&signer, call(number)).unwrap());
    let group = Group {
        requests: requests.collect(),
        connections,
        wanted: b"\"Good\"".to_vec(),
        interval,
    };
    let opens = Instant::now();
    let window = Window {
        opens,
        closes: opens + LENGTH,
        is_overload: false,
    };
    let mut tallies = drive(&endpoint, &signer, vec![group], window).unwrap();
    assert_eq!(tallies.len(), 1);
    tallies.remove(0)
}

fn kinds(tally: &Tally) -> Vec<(&str, &str)> {
    let kinds = tally.errors.kinds();
    kinds.map(|(kind, _, first)| (kind, first)).collect()
}

#[test]
fn good_answers_are_counted() {
    let answers = [
        Answers {
            pieces: |_| vec![reply("200 OK", r#"{"Good":1}"#)],
            closes: false,
        },
        // A reply may come in pieces.
        Answers {
            pieces: |_| {
                let whole = reply("200 OK", r#"{"Good":1}"#);
                let (start, end) = whole.split_at(30);
                vec![start.to_owned(), end.to_owned()]
            },
            closes: false,
        },
        // And on a connection that ends with it.
        Answers {
            pieces: |_| {
                let whole = reply("200 OK", r#"{"Good":1}"#);
                vec![whole.replace("OK\r\n", "OK\r\nconnection: close\r\n")]
            },
            closes: true,
        },
    ];
    for answers in answers {
        let tally = load(&serve(answers), 3, None);
        assert_eq!(kinds(&tally), []);
        assert!(tally.good > 3, "{}", tally.good);
        assert!(tally.latencies.total() >= tally.good);
    }
}

#[test]
fn what_is_not_good_is_an_error_with_its_text() {
    type Pieces = fn(usize) -> Vec<String>;
    let answers: [(Pieces, &str); 3] = [
        (
            |_| {
                vec![reply(
                    "400 Bad Request",
                    r#"{"__type":"NotFoundException"}"#,
                )]
            },
            "400 NotFoundException",
        ),
        // The status is good, the answer is not.
        (|_| vec![reply("200 OK", r#"{"Bad":1}"#)], "200"),
        (|_| vec!["rubbish\r\n\r\n".to_owned()], "connection"),
    ];
    for (pieces, kind) in answers {
        let closes = false;
        let tally = load(&serve(Answers { pieces, closes }), 1, None);
        assert_eq!(tally.good, 0, "{kind}");
        assert!(
            kinds(&tally)
                .iter()
                .any(|(found, text)| found == &kind && !text.is_empty()),
            "{kind}"
        );
    }
}

#[test]
fn a_server_that_closes_early_is_an_error() {
    let tally = load(
        &serve(Answers {
            pieces: |_| vec![],
            closes: true,
        }),
        1,
        None,
    );
    assert_eq!(kinds(&tally), [("connection", "closed by the server")]);
}

/// A server that stalls once keeps those waiting, too, whose requests were due meanwhile.
#[test]
fn a_stall_is_told_by_all_whom_it_kept_waiting() {
    let answers = Answers {
        pieces: |number| {
            if number == 0 {
                let (_held, nothing) = mpsc::channel::<()>();
                let stalled = nothing.recv_timeout(LENGTH / 2);
                assert!(stalled.is_err());
            }
            vec![reply("200 OK", r#"{"Good":1}"#)]
        },
        closes: false,
    };
    // One request every 4 ms: half of all are due during the stall.
    let tally = load(&serve(answers), 1, Some(LENGTH / 100));
    assert_eq!(kinds(&tally), []);
    let all = tally.latencies.total() + tally.unsent;
    assert!((50..=101).contains(&all), "{all}");
    if tally.unsent == 0 {
        let third = tally.latencies.quantile(700);
        assert!(third > 60_000_000, "{third} ns");
    }
}
