//! Reads the parameters below a path of Parameter Store.

use serde_json::json;

use super::{Content, TOKENS};
use crate::Failed;
use crate::customer::{Asked, Customer};
use crate::json::text;
use crate::table::printable;

/// Returns the decrypted value of each, with the rest of its name.
pub(crate) fn get_all(client: &mut Customer, path: &str) -> Result<Vec<(String, Content)>, Failed> {
    let input = json!({"Path": path, "Recursive": true, "WithDecryption": true});
    let found = client.list_pages(
        &Asked::of("GetParametersByPath"),
        "Parameters",
        input,
        TOKENS,
    )?;
    if found.is_empty() {
        let (region, path) = (client.current_region(), printable(path));
        return Err(format!("no parameter that you may read is below {path} in {region}").into());
    }
    let values = found.iter().map(|parameter| {
        let name = text(parameter, "Name");
        let rest = name
            .strip_prefix(path)
            .unwrap_or(name)
            .trim_start_matches('/');
        (rest.to_owned(), Content::of_text(text(parameter, "Value")))
    });
    Ok(values.collect())
}
