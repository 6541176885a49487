//! Has the gateways count and move the objects under a key. Only the leader keeps the counts and the
//! moves, and only in memory, so none outlasts a restart or a restore. Other nodes pass their
//! messages on to it.

mod ledger;
mod moves;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};
use strongroom_aws::s3::admission::{ExchangeCounts, Tasks};
use strongroom_aws::s3::moving::MoveEnd;
use strongroom_core::call::Source;
use strongroom_core::identity::Caller;
use strongroom_core::nodes;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;

use self::ledger::Ledger;
pub(crate) use self::ledger::{Answer, Count, Phase, Purpose, Question};
use self::moves::Moves;
pub(crate) use self::moves::TooMany;

/// A caller waits for new counts at most this often, for [`WAIT`] each.
const WAITS_MAX: u32 = 60;
const WAIT: Duration = Duration::from_millis(50);
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// The most questions in one message.
const QUESTIONS_MAX: usize = 1000;

/// The caller of a move, as of its last call.
#[derive(Clone)]
pub(crate) struct Mover {
    pub(crate) caller: Caller,
    pub(crate) source: Source,
}

#[derive(Serialize, Deserialize)]
enum Request {
    /// A gateway's report, with the name of its store.
    Exchange(String, ExchangeCounts),
    Ask(Purpose, Vec<Question>),
}

#[derive(Serialize, Deserialize)]
enum Reply {
    Tasks(Tasks),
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
pub(crate) fn serve(core: &Arc<Core>) {
    core.handle(|core, Forwarded { request }| async move {
        let request: Request = serde_json::from_str(&request).ok()?;
        let reply = handle(&core, request).await;
        serde_json::to_string(&reply).ok()
    });
}

/// Takes the report of a gateway that uses `store`, and returns its tasks.
pub(crate) async fn exchange(core: &Core, store: &str, report: ExchangeCounts) -> Tasks {
    match send(core, Request::Exchange(store.to_owned(), report)).await {
        Some(Reply::Tasks(tasks)) => tasks,
        Some(Reply::Answers(_)) | None => Tasks::default(),
    }
}

/// Returns an answer for each question, and has the counts renewed that are too old for `purpose`.
pub(crate) async fn ask(core: &Core, purpose: Purpose, questions: &[Question]) -> Vec<Answer> {
    let mut all = Vec::new();
    for questions in questions.chunks(QUESTIONS_MAX) {
        match send(core, Request::Ask(purpose, questions.to_vec())).await {
            Some(Reply::Answers(answers)) if answers.len() == questions.len() => {
                all.extend(answers)
            }
            _ => all.resize(all.len() + questions.len(), Answer::NoLeader),
        }
    }
    all
}

/// Returns whether a gateway asks this node for tasks, and gets them.
pub(crate) fn has_gateway(core: &Core) -> bool {
    let ledger = core.extensions.get::<Mutex<Ledger>>();
    locked(&ledger).has_gateway(core.env.clock.monotonic())
}

/// Passes the moves of this node to `visit`. Only the leader has any.
pub(crate) fn with_moves<T>(core: &Core, visit: impl FnOnce(&mut Moves<Mover>) -> T) -> T {
    let moves = core.extensions.get::<Mutex<Moves<Mover>>>();
    visit(&mut locked(&moves))
}

/// Takes a gateway's report on the move `id`, and discards the counts that it has made wrong. Its end
/// discards them too, because the caller's next search must wait for a count that began after it.
pub(crate) fn report_move(core: &Core, id: &str, moved: u64, end: Option<MoveEnd>) {
    let outdates_counts = moved > 0 || end.is_some();
    let task = with_moves(core, |moves| moves.report(id, moved, end).cloned());
    if let Some(task) = task.filter(|_| outdates_counts) {
        let ledger = core.extensions.get::<Mutex<Ledger>>();
        for key_arn in [task.source, task.destination] {
            locked(&ledger).discard(core.env.clock.monotonic(), &task.bucket.id, key_arn);
        }
    }
}

/// Returns `None` if the leader does not answer, as one of an earlier release does not.
async fn send(core: &Core, request: Request) -> Option<Reply> {
    let Some(nodes) = core.nodes() else {
        return Some(handle(core, request).await);
    };
    let (leader, request) = (nodes.leader()?, serde_json::to_string(&request).ok()?);
    let message = Forwarded { request };
    let reply = nodes.ask(leader, &message, LEADER_TIMEOUT).await.ok()??;
    serde_json::from_str(&reply).ok()
}

async fn handle(core: &Core, request: Request) -> Reply {
    let (ledger, env) = (core.extensions.get::<Mutex<Ledger>>(), &core.env);
    match request {
        Request::Exchange(store, report) => {
            let (gateway, now) = (report.gateway.clone(), env.clock.monotonic());
            let mut ledger = locked(&ledger);
            let counts = ledger.exchange(env, store, report);
            let moves = match ledger.has_gateway(now) {
                true => with_moves(core, |it| it.assign(now, &gateway, |id| ledger.knows(id))),
                false => Vec::new(),
            };
            Reply::Tasks(Tasks { counts, moves })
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

#[cfg(test)]
mod tests;
