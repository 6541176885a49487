//! Operators' questions on one of several nodes: the leader answers those that change records.

use std::pin::pin;
use std::sync::Arc;

use minicbor::{Decode, Encode};
use strongroom_core::audit::operator::{self, Operator};
use strongroom_core::nodes::Message;

use super::handlers::accounts::not_created;
use super::request::Place;
use super::{AdminRequest, Answer};
use strongroom_server::accounts::{self, Drafted};
use strongroom_server::server::{Server, StartError};

/// An [`AdminRequest`] as JSON, and its operator, whom version 0.7.0 omits and ignores. The reply is an [`Answer`] as JSON.
#[derive(Encode, Decode)]
struct Ask(#[n(0)] String, #[n(1)] Option<Operator>);

impl Message for Ask {
    const KIND: &'static str = "operator";
    type Reply = Option<String>;
}

pub(super) fn register(server: &Server) {
    server.handle(|server, asking, Ask(question, operator)| async move {
        let nodes = server.nodes()?;
        let lead = nodes.lead()?;
        let answer = match serde_json::from_str(&question) {
            Ok(question) => {
                let answering = pin!(super::answer(&server, question, asking));
                operator::act_for(operator, answering).await
            }
            Err(_) => refused("the leader does not know this command; finish the upgrade first"),
        };
        drop(lead);
        nodes.settle().await;
        serde_json::to_string(&answer).ok()
    });
    server.handle(|server, _, drafted: Drafted| async move {
        let core = server.core()?;
        let _lead = core.lead()?;
        let answer = match accounts::store_drafted(&core, &drafted).await {
            Err(failure) if failure.is_not_leader() => return None,
            stored => Answer::of(stored.map_err(not_created)),
        };
        serde_json::to_string(&answer).ok()
    });
}

/// Answers `question` where it must be answered.
pub(super) async fn answer(server: &Arc<Server>, question: AdminRequest) -> Answer {
    let needs_store =
        !matches!(question.place(), Place::Here) || matches!(question, AdminRequest::ShowAnchor(_));
    if needs_store && server.is_standby() {
        return refused(StartError::Standby.to_string());
    }
    let Some(nodes) = server.nodes() else {
        return super::answer(server, question, 0).await;
    };
    match question.place() {
        Place::Copy | Place::Leader if !nodes.check_lease() => {
            let problem = nodes.status().problem;
            let problem = problem.as_deref().unwrap_or("try again in a moment");
            refused(format!("this node is not serving: {problem}"))
        }
        Place::Here | Place::Copy => super::answer(server, question, nodes.id()).await,
        Place::Leader => match serde_json::to_string(&question) {
            Ok(question) => {
                Answer::relayed(nodes.ask_leader(&Ask(question, operator::current())).await)
            }
            Err(error) => refused(error.to_string()),
        },
    }
}

fn refused(reason: impl Into<String>) -> Answer {
    let reason = reason.into();
    Answer::Refused { reason }
}

#[cfg(test)]
mod tests;
