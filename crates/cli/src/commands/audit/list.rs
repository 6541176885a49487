//! `strongroom audit list` for a data folder. The client's command searches through the API.

use std::io::Write;

use strongroom_audit::cloudtrail::{Filter, USE_HSM_KEY};
use strongroom_base::input;
use strongroom_commands::commands::audit::list::{self, Format};
use strongroom_commands::commands::audit::source::Coverage;

use super::listing::OtherNodes;
use super::local_search;
use super::source::Source;
use crate::BoxError;

pub(super) type Arguments = Source<list::Arguments>;

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let options = &arguments.options;
    if arguments.is_remote(&options.api)? {
        return list::run(options);
    }
    options.check()?;
    options.export(None, |out| search_folder(arguments, out))
}

fn other_nodes(own: bool, all_nodes: bool, filter: &Filter) -> OtherNodes {
    let is_use = |name: &String| name.eq_ignore_ascii_case(USE_HSM_KEY);
    let needs_all = filter.needs_synonyms() || filter.operations.iter().any(is_use);
    match (own, all_nodes || needs_all) {
        (true, _) => OtherNodes::None,
        (false, false) => OtherNodes::Former,
        (false, true) => OtherNodes::All,
    }
}

fn search_folder(arguments: &Arguments, out: &mut dyn Write) -> Result<Coverage, BoxError> {
    let Source { server, options } = arguments;
    let region = options.api.region_option().map(input::region).transpose();
    let region = region.map_err(|reason| format!("--region: {reason}"))?;
    let others = other_nodes(options.own, options.all_nodes, &options.filter());
    let (data, _source) = (server.data()?, super::evicted::attach(server)?);
    local_search::search(
        &data,
        others,
        options.filter(),
        region.as_ref(),
        &options.period(),
        |_, events| {
            // The caller's event comes first, and says all that those of other accounts do.
            let shown = match options.format() {
                Format::Text => 1,
                Format::Json | Format::Csv => events.len(),
            };
            let mut events = events.iter().take(shown);
            events.try_for_each(|event| options.write(out, &event.json()))
        },
    )
}

#[cfg(test)]
mod tests;
