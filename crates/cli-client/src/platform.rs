//! The functions that depend on the operating system.

use rustix::process::{DumpableBehavior, Resource, Rlimit, set_dumpable_behavior, setrlimit};

use crate::Failed;

/// Keeps what passes through the service from core dumps, and from other processes of the same user.
pub fn forbid_dumps() -> Result<(), Failed> {
    let none = Rlimit {
        current: Some(0),
        maximum: Some(0),
    };
    setrlimit(Resource::Core, none)?;
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    Ok(())
}
