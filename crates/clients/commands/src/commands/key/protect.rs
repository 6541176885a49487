//! `strongroom key protect`, `unprotect` and `list-protected`.

use serde_json::Value;
use strongroom_aws::strongroom::{
    ClusterProtectionRequest, KeyProtectionRequest, ListProtectedResourcesRequest,
    ListProtectedResourcesResponse, ProtectionResponse,
};
use strongroom_aws::time::iso8601;
use strongroom_http_client::Service;

use crate::api_client::{Api, ApiClient, Asked, element};
use crate::commands::access_control::call;
use crate::commands::audit::source;
use crate::json::text;
use crate::table::{printable, table};
use crate::{BoxError, input, output};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The key ID, ARN or alias, such as files
    #[arg(value_parser = input::key, required_unless_present = "cluster")]
    key: Option<String>,
    /// An HSM cluster and its backups, instead of a key
    #[arg(long, value_name = "ID", conflicts_with = "key")]
    cluster: Option<String>,
    #[command(flatten)]
    api: Api,
}

pub(super) fn protect(arguments: &Arguments) -> Result<(), BoxError> {
    change(arguments, ["ProtectKey", "ProtectCluster"], "is protected")
}

pub(super) fn unprotect(arguments: &Arguments) -> Result<(), BoxError> {
    let operations = ["UnprotectKey", "UnprotectCluster"];
    change(arguments, operations, "is not protected")
}

pub(super) fn list(api: &Api) -> Result<(), BoxError> {
    let (mut api_client, mut rows) = (source::open(api, None)?, Vec::new());
    let mut request = ListProtectedResourcesRequest { marker: None };
    loop {
        let page: ListProtectedResourcesResponse =
            call(&mut api_client, "ListProtectedResources", &request)?;
        let resources = page.resources.0.iter();
        rows.extend(resources.map(|one| [printable(one.arn.as_str()), iso8601(one.since.0)]));
        request.marker = page.next_marker;
        if request.marker.is_none() {
            break;
        }
    }
    if rows.is_empty() {
        output::note("Nothing in the account is protected.");
        return Ok(());
    }
    rows.sort();
    Ok(output::print(&table(["ARN", "PROTECTED SINCE"], &rows))?)
}

/// Returns whether the key with this metadata is protected. Returns `None` if the server does not
/// tell the caller: AWS has no such operation, and it needs a permission in the key's own account.
pub(super) fn is_on(api_client: &mut ApiClient, key: &Value) -> Option<bool> {
    api_client.switch_to(Service::STRONGROOM).ok()?;
    let listed = api_client.list(&Asked::of("ListProtectedResources"), "Resources");
    // The listed ARN of a multi-Region key names no Region.
    let account = text(key, "AWSAccountId");
    let ending = format!(":{account}:key/{}", text(key, "KeyId"));
    let is_key = |resource: &Value| text(resource, "Arn").ends_with(&ending);
    if listed.ok()?.iter().any(is_key) {
        return Some(true);
    }
    let identity = api_client.caller_identity().ok()?;
    (element(&identity, "Account").ok()? == account).then_some(false)
}

/// `outcome` follows the ARN in the report.
fn change(
    arguments: &Arguments,
    [of_key, of_cluster]: [&str; 2],
    outcome: &str,
) -> Result<(), BoxError> {
    let key = arguments.key.as_deref().unwrap_or_default();
    let mut api_client = source::open(&arguments.api, Some(key))?;
    let ProtectionResponse { arn } = match &arguments.cluster {
        Some(id) => {
            let cluster_id = id.as_str().into();
            call(
                &mut api_client,
                of_cluster,
                &ClusterProtectionRequest { cluster_id },
            )?
        }
        None => call(
            &mut api_client,
            of_key,
            &KeyProtectionRequest { key_id: key.into() },
        )?,
    };
    output::note(&printable(&format!("{} {outcome}", arn.as_str())));
    Ok(())
}
