//! `strongroom explain` for a server on this machine. The client's command serves all others.

mod audit_record;
mod past_call;

use strongroom_admin::socket::request;
use strongroom_commands::commands::explain;

use super::audit::source::Source;
use crate::BoxError;

pub(crate) type Arguments = Source<explain::Arguments>;

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let Source { server, options } = arguments;
    if arguments.is_remote(&options.api)? {
        return explain::run(options);
    }
    match &options.request {
        // The advice after a denial has `--region`, but this log has the calls of every Region.
        Some(id) => options.print_call(&past_call::explain(server, id)?),
        None => options.print(&*server.ask(request::Explain(options.question()?))?),
    }
}
