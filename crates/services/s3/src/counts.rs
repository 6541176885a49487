//! Has the gateways count the objects under a key. Only the leader keeps the counts, and only in
//! memory, so none outlasts a restart or a restore. Other nodes pass their messages on to it.

mod ledger;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};
use strongroom_aws::s3::admission::{CountTask, ExchangeCounts};
use strongroom_core::kms::Kms;
use strongroom_core::nodes;
use strongroom_core::threads::sharded::locked;

use self::ledger::Ledger;
pub(crate) use self::ledger::{Answer, Count, Phase, Purpose, Question};

/// A caller waits for new counts at most this often, for [`WAIT`] each.
const WAITS_MAX: u32 = 60;
const WAIT: Duration = Duration::from_millis(50);
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// The most questions in one message.
const QUESTIONS_MAX: usize = 1000;

#[derive(Serialize, Deserialize)]
enum Request {
    /// A gateway's report, with the name of its store.
    Exchange(String, ExchangeCounts),
    Ask(Purpose, Vec<Question>),
}

#[derive(Serialize, Deserialize)]
enum Reply {
    Tasks(Vec<CountTask>),
    Answers(Vec<Answer>),
}

/// A [`Request`] in JSON, on its way to the leader.
#[derive(Encode, Decode)]
struct Forwarded {
    #[n(0)]
    request: String,
}

impl nodes::Message for Forwarded {
    const KIND: &'static str = "s3.counts";
    /// The [`Reply`] in JSON.
    type Reply = Option<String>;
}

/// Handles the requests of other nodes. Does nothing on a single machine.
pub(crate) fn serve(kms: &Arc<Kms>) {
    kms.handle(|kms, Forwarded { request }| async move {
        let request: Request = serde_json::from_str(&request).ok()?;
        let reply = handle(&kms, request).await;
        serde_json::to_string(&reply).ok()
    });
}

/// Takes the report of a gateway that uses `store`, and returns its new tasks.
pub(crate) async fn exchange(kms: &Kms, store: &str, report: ExchangeCounts) -> Vec<CountTask> {
    match send(kms, Request::Exchange(store.to_owned(), report)).await {
        Some(Reply::Tasks(tasks)) => tasks,
        Some(Reply::Answers(_)) | None => Vec::new(),
    }
}

/// Returns an answer for each question, and has the counts renewed that are too old for `purpose`.
pub(crate) async fn ask(kms: &Kms, purpose: Purpose, questions: &[Question]) -> Vec<Answer> {
    let mut all = Vec::new();
    for questions in questions.chunks(QUESTIONS_MAX) {
        match send(kms, Request::Ask(purpose, questions.to_vec())).await {
            Some(Reply::Answers(answers)) if answers.len() == questions.len() => {
                all.extend(answers)
            }
            _ => all.resize(all.len() + questions.len(), Answer::NoLeader),
        }
    }
    all
}

/// Returns `None` if the leader does not answer, as one of an earlier release does not.
async fn send(kms: &Kms, request: Request) -> Option<Reply> {
    let Some(nodes) = kms.nodes() else {
        return Some(handle(kms, request).await);
    };
    let (leader, request) = (nodes.leader()?, serde_json::to_string(&request).ok()?);
    let message = Forwarded { request };
    let reply = nodes.ask(leader, &message, LEADER_TIMEOUT).await.ok()??;
    serde_json::from_str(&reply).ok()
}

async fn handle(kms: &Kms, request: Request) -> Reply {
    let (ledger, env) = (kms.extensions.get::<Mutex<Ledger>>(), &kms.env);
    match request {
        Request::Exchange(store, report) => {
            Reply::Tasks(locked(&ledger).exchange(env, store, report))
        }
        Request::Ask(purpose, questions) => {
            let asked = locked(&ledger).ask(env, purpose, &questions);
            for _ in 0..WAITS_MAX {
                if purpose != Purpose::Show || !locked(&ledger).is_counting(&questions, asked) {
                    break;
                }
                tokio::time::sleep(WAIT).await;
            }
            Reply::Answers(locked(&ledger).answers(env, purpose, &questions, asked))
        }
    }
}
