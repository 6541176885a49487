//! What must be there before a load: keys, and what their first calls answer. Made through the same endpoint, over some connections
//! at once; only [`time_each`] measures them.

use std::io::{Read, Write};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use serde_json::Value;

use crate::operation::{Operation, Places, fill};
use crate::reply;
use crate::request::{Call, Signer};
use crate::stream::{Endpoint, Stream};
use crate::{Outcome, fault};

/// Calls that are under way at once.
const CONNECTIONS: usize = 48;
/// How long a server may take until it answers.
const START_TIME_MAX: Duration = Duration::from_secs(120);
/// How long after a refused connection the next is tried.
const KNOCK_PAUSE: Duration = Duration::from_micros(500);

/// Makes `count` keys as `operation` needs them; their ids.
pub fn make_keys(
    endpoint: &Endpoint,
    signer: &Signer,
    operation: &Operation<'_>,
    count: usize,
) -> Outcome<Vec<String>> {
    let call = |_| Call::Kms("CreateKey".to_owned(), operation.create.to_owned());
    call_all(endpoint, signer, count, call, |reply| {
        Some(reply.get("KeyMetadata")?.get("KeyId")?.as_str()?.to_owned())
    })
}

/// The calls of `count` requests of `operation`, spread evenly over `keys`.
pub fn calls(
    endpoint: &Endpoint,
    signer: &Signer,
    operation: &Operation<'_>,
    keys: &[String],
    count: usize,
) -> Outcome<Vec<Call>> {
    let key = |number: usize| {
        let index = number * keys.len().max(1) / count.max(1);
        let index = if keys.len() < count { number } else { index };
        let key = keys.get(index % keys.len().max(1));
        key.map(String::as_str).unwrap_or_default()
    };
    let places = |number| Places {
        key: key(number),
        number,
        first: "",
    };
    let kms = |action: &str, body: String| Call::Kms(action.to_owned(), body);
    let Some(first) = operation.first else {
        let body = |number| kms(operation.action, fill(operation.body, places(number)));
        return Ok((0..count).map(body).collect());
    };
    let call = |number| kms(first.action, fill(first.body, places(number)));
    let firsts = call_all(endpoint, signer, count, call, |reply| {
        Some(reply.get(first.member)?.as_str()?.to_owned())
    })?;
    let made = firsts.iter().enumerate().map(|(number, first)| {
        let places = Places {
            first,
            ..places(number)
        };
        kms(operation.action, fill(operation.body, places))
    });
    Ok(made.collect())
}

/// Makes each of `calls` once, some at a time. Fails at the first that is not good.
pub fn call_each(endpoint: &Endpoint, signer: &Signer, calls: &[Call]) -> Outcome<()> {
    time_each(endpoint, signer, calls, CONNECTIONS).map(drop)
}

/// As [`call_each`], on so many connections. Returns the time that the calls took.
pub fn time_each(
    endpoint: &Endpoint,
    signer: &Signer,
    calls: &[Call],
    connections: usize,
) -> Outcome<Duration> {
    let call = |number| {
        let call: Option<&Call> = calls.get(number);
        call.cloned()
            .unwrap_or_else(|| Call::Raw(String::new(), Vec::new(), String::new()))
    };
    let (begun, read) = (Instant::now(), |_: &Value| Some(String::new()));
    call_on(endpoint, signer, connections, calls.len(), call, read)?;
    Ok(begun.elapsed())
}

/// Asks until the server, which may not even listen yet, answers well; the time when it did.
pub fn await_answer(endpoint: &Endpoint, signer: &Signer, call: &Call) -> Outcome<SystemTime> {
    let begun = Instant::now();
    loop {
        let answered = endpoint
            .connect()
            .map_err(fault("connecting"))
            .and_then(|mut stream| ask(&mut stream, &signer.bytes(call)?));
        match answered {
            Ok(_) => return Ok(SystemTime::now()),
            Err(error) if begun.elapsed() > START_TIME_MAX => return Err(error),
            Err(_) => thread::sleep(KNOCK_PAUSE),
        }
    }
}

/// Makes `count` calls and reads something from every reply, in their order. Fails at the first that is not good.
pub fn call_all(
    endpoint: &Endpoint,
    signer: &Signer,
    count: usize,
    call: impl Fn(usize) -> Call + Sync,
    read: impl Fn(&Value) -> Option<String> + Sync,
) -> Outcome<Vec<String>> {
    call_on(endpoint, signer, CONNECTIONS, count, call, read)
}

fn call_on(
    endpoint: &Endpoint,
    signer: &Signer,
    connections: usize,
    count: usize,
    call: impl Fn(usize) -> Call + Sync,
    read: impl Fn(&Value) -> Option<String> + Sync,
) -> Outcome<Vec<String>> {
    let next = AtomicUsize::new(0);
    let all = Mutex::new(vec![String::new(); count]);
    let work = || -> Outcome<()> {
        let mut stream = endpoint.connect().map_err(fault("connecting"))?;
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= count {
                return Ok(());
            }
            let done = ask(&mut stream, &signer.bytes(&call(number))?);
            let (reply, stays_open) = done.inspect_err(|_| next.store(count, Ordering::Relaxed))?;
            let told = read(&reply).ok_or_else(|| format!("in the set-up: {reply}"))?;
            let mut all = all.lock().map_err(fault("the set-up"))?;
            if let Some(place) = all.get_mut(number) {
                *place = told;
            }
            drop(all);
            if !stays_open {
                stream = endpoint.connect().map_err(fault("connecting"))?;
            }
        }
    };
    thread::scope(|scope| {
        let threads: Vec<_> = (0..connections.min(count))
            .map(|_| scope.spawn(work))
            .collect();
        let ended = threads.into_iter().map(|thread| thread.join());
        let ended: Vec<_> = ended.collect();
        ended.into_iter().try_for_each(|ended| {
            ended.unwrap_or_else(|_| Err("a thread of the set-up ended".to_owned()))
        })
    })?;
    all.into_inner().map_err(fault("the set-up"))
}

/// The reply to a request, and whether the connection takes another. Fails unless its status is 200.
fn ask(stream: &mut Stream, request: &[u8]) -> Outcome<(Value, bool)> {
    let (text, stays_open) = exchange(stream, request)?;
    // An operation without output, and XML, of which nothing is needed here.
    if text.is_empty() || text.starts_with('<') {
        return Ok((Value::Null, stays_open));
    }
    let value = serde_json::from_str(&text).map_err(fault(&text))?;
    Ok((value, stays_open))
}

/// The text of the reply to a request, and whether the connection takes another. Fails unless its status is 200.
pub(crate) fn exchange(stream: &mut Stream, request: &[u8]) -> Outcome<(String, bool)> {
    stream.write_all(request).map_err(fault("sending"))?;
    stream.flush().map_err(fault("sending"))?;
    let (mut received, mut part) = (Vec::new(), [0; 4096]);
    loop {
        let count = stream.read(&mut part).map_err(fault("receiving"))?;
        received.extend_from_slice(part.get(..count).unwrap_or_default());
        let reply = reply::read(&received).map_err(|fault| fault.0.to_owned())?;
        if let Some(reply) = reply {
            let text = String::from_utf8_lossy(reply.body).into_owned();
            return match reply.status {
                200 => Ok((text, reply.stays_open)),
                status => Err(format!("in the set-up: {status} {text}")),
            };
        }
        if count == 0 {
            return Err("in the set-up: closed by the server".to_owned());
        }
    }
}
