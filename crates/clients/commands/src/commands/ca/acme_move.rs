//! `strongroom ca acme-move`: moves the ACME endpoints of one CA to another.

use std::io::Write;

use serde_json::{Value, json};

use super::acme::{AUTHORITY_TAG, CERTIFICATE_MANAGER};
use super::{call, list, open, text};
use crate::BoxError;
use crate::api_client::Api;
use crate::input::identifier;
use crate::output::{self, Standard};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The ARN of the CA that issues now
    #[arg(value_parser = identifier)]
    from: String,
    /// The ARN of the new CA, in the same account and Region
    #[arg(value_parser = identifier)]
    to: String,
    #[command(flatten)]
    api: Api,
}

/// Prints each endpoint that it moves. One that cannot be moved does not hold up the others.
pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let Arguments { from, to, api } = arguments;
    if from == to {
        return Err("both ARNs name the same CA; pass the old one, then the new one".into());
    }
    let mut api_client = open(api, Some(from.as_str()))?;
    api_client.switch_to(CERTIFICATE_MANAGER)?;
    let endpoints = list(
        &mut api_client,
        "ListAcmeEndpoints",
        "AcmeEndpoints",
        json!({}),
    )?;
    let tag = |authority: &str| json!({ "Key": AUTHORITY_TAG, "Value": authority });
    let (mut moved, mut failed) = (0_usize, 0_usize);
    for endpoint in &endpoints {
        let arn = text(endpoint, "/AcmeEndpointArn")?;
        let input = json!({ "ResourceArn": arn });
        let result = call(&mut api_client, "ListTagsForResource", &input).and_then(|listed| {
            let tags = listed.get("Tags").and_then(Value::as_array);
            if !tags.is_some_and(|tags| tags.contains(&tag(from))) {
                return Ok(false);
            }
            let input = json!({ "ResourceArn": arn, "Tags": [tag(to)] });
            call(&mut api_client, "TagResource", &input).map(|_| true)
        });
        match result {
            Ok(false) => {}
            Ok(true) => {
                moved += 1;
                writeln!(Standard, "{arn}")?;
            }
            Err(error) => {
                failed += 1;
                output::note(&format!("strongroom: cannot move {arn}: {error}"));
            }
        }
    }
    match (moved, failed) {
        (0, 0) => Err(format!("no ACME endpoint issues from {from}").into()),
        (_, 0) => Ok(()),
        _ => Err(format!(
            "{failed} of {} endpoints were not moved; fix the cause and repeat the command",
            moved + failed
        )
        .into()),
    }
}
