//! `strongroom key dependents` and `strongroom key dismiss`.

use serde_json::{Map, Value, json};
use strongroom_http_client::Service;

use super::{Target, recent_use, shown};
use crate::api_client::{ApiClient, Asked};
use crate::json::{self, items, member, text};
use crate::table::{printable, table};
use crate::{BoxError, output};

#[derive(clap::Args)]
pub(super) struct Dismiss {
    #[command(flatten)]
    target: Target,
    /// The ARN of the trail or client; omit it to accept the loss of a deleted key
    resource: Option<String>,
}

pub(super) fn list(target: &Target) -> Result<(), BoxError> {
    let mut api_client = target.open()?;
    let response = find(&mut api_client, &target.key)?;
    if target.json {
        json::print(&response)?;
        return Ok(());
    }
    let (mut rows, mut cautions) = (Vec::new(), Vec::new());
    for group in items(&response, "Dependents") {
        let (resources, count) = (items(group, "Resources"), member(group, "Count"));
        rows.extend(resources.iter().map(|resource| {
            let [name, arn, note] = ["Name", "Arn", "Note"].map(|field| text(resource, field));
            [text(group, "Type"), name, arn, note].map(printable)
        }));
        let (title, consequence) = (text(group, "Title"), text(group, "Consequence"));
        cautions.push(format!("{title} ({count}). {consequence}"));
        if *count != resources.len() {
            let listed = resources.len();
            cautions.push(format!("{title}: {listed} of {count} are shown."));
        }
    }
    output::print(&table(["TYPE", "NAME", "ARN", "NOTE"], &rows))?;
    let arn = text(&response, "KeyArn");
    recent_use::report(&mut api_client, arn, Some(&response), usize::MAX);
    cautions.extend(items(&response, "IncompleteReasons").iter().map(shown));
    cautions.push(shown(member(&response, "NotChecked")));
    for caution in cautions {
        output::note(&printable(&caution));
    }
    Ok(())
}

pub(super) fn dismiss(Dismiss { target, resource }: &Dismiss) -> Result<(), BoxError> {
    let mut api_client = target.open()?;
    let key = api_client.resolve(&target.key)?;
    let mut input = Map::from_iter([("KeyId".to_owned(), key.as_str().into())]);
    let outcome = match resource.as_deref().map(str::trim) {
        Some(arn) => {
            input.insert("ResourceArn".to_owned(), arn.into());
            format!(
                "The earlier data of {arn} no longer counts as a dependent of {key}. While that \
                 is its key for new data, it still depends on it."
            )
        }
        None => format!("The loss of {key} is no longer reported for this account."),
    };
    let input = Value::from(input);
    api_client.switch_to(Service::STRONGROOM)?;
    api_client.call(&Asked::of("RemoveKeyDependent"), &input)?;
    match target.json {
        true => json::print(&input)?,
        false => output::note(&printable(&outcome)),
    }
    Ok(())
}

pub(super) fn find(api_client: &mut ApiClient, key: &str) -> Result<Value, BoxError> {
    api_client.switch_to(Service::STRONGROOM)?;
    let mut response = api_client.try_call("ListKeyDependents", &json!({ "KeyId": key }))?;
    recent_use::read_further_pages(api_client, &mut response);
    Ok(response)
}
