//! `strongroom audit list` for a data folder. The client's command searches through the API.

use std::io::Write;

use strongroom_audit::cloudtrail::Event;
use strongroom_base::input;
use strongroom_cli_client::commands::audit::list::{self, Format};
use strongroom_cli_client::commands::audit::source::Coverage;

use super::local_search::{self, OtherNodes};
use super::source::Source;
use crate::Failed;

pub(super) type Arguments = Source<list::Arguments>;

pub(super) fn run(arguments: &Arguments) -> Result<(), Failed> {
    let options = &arguments.options;
    if arguments.is_remote(&options.api)? {
        return list::run(options);
    }
    options.check()?;
    options.export(None, |out| search_folder(arguments, out))
}

fn search_folder(arguments: &Arguments, out: &mut dyn Write) -> Result<Coverage, Failed> {
    let Source { server, options } = arguments;
    let region = options.api.region_option().map(input::region).transpose();
    let region = region.map_err(|reason| format!("--region: {reason}"))?;
    let others = match (options.own, options.all_nodes || options.has_names()) {
        (true, _) => OtherNodes::None,
        (false, false) => OtherNodes::Former,
        (false, true) => OtherNodes::All,
    };
    let data = server.data()?;
    local_search::search(
        &data,
        others,
        options.filter(),
        region.as_ref(),
        &options.period(),
        |record, events| {
            if options.format() != Format::Text {
                return events
                    .iter()
                    .try_for_each(|event| options.write(out, &event.json()));
            }
            write!(out, "{} {record}", record.event_id)?;
            if let Some(session) = events.iter().find_map(Event::signed_in_as) {
                write!(out, " {}", session.escape_debug())?;
            }
            if let Some(person) = events.iter().find_map(Event::started_by) {
                write!(out, " started by {}", person.escape_debug())?;
            }
            Ok(writeln!(out)?)
        },
    )
}
