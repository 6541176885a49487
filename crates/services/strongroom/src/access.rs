//! Who can use a key, for all possible requests. The report and ListAccess both answer from here.

pub(crate) mod actions;
pub(crate) mod directory;
pub(crate) mod evaluation;
mod grants;
pub(crate) mod key_policy;
pub(crate) mod level;
pub(crate) mod routes;
pub(crate) mod subject;
pub(crate) mod subjects;
