//! Nodes that join without an operator. Every node listens on a join port, where holders of the
//! join credential can ask for an invitation. See `docs/design/cluster.md`.

mod answering;
mod asking;
pub(crate) mod credential;
pub(crate) mod invitations;
mod protocol;

pub(crate) use answering::JoinPort;
pub(crate) use asking::{is_founder, join};
