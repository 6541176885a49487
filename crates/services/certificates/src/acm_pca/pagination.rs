//! Pages of stored records, in the order of the store.

use strongroom_base::hex;
use strongroom_core::failure::Failure;
use strongroom_core::page_tokens;
use strongroom_core::storage::scan;
use strongroom_core::unsealed::Core;
use strongroom_store::Cursor;

use super::queries::Keyed;

/// Some records, and the token of the next page.
pub(crate) struct Page<R> {
    pub records: Vec<R>,
    pub next: Option<String>,
}

/// Reads up to `limit` records whose names begin with `leading`. Returns `None` if `token` is not
/// one of this list.
pub(crate) async fn page<R: Keyed>(
    core: &Core,
    leading: &[&[u8]],
    token: Option<&str>,
    limit: i32,
) -> Result<Option<Page<R>>, Failure> {
    let list = format!("{} {}", R::TABLE.number(), hex::encode(&leading.concat()));
    let position = token.map(|token| hex::decode(&page_tokens::position(&list, token)?));
    let after = match position {
        None => None,
        Some(Some(bytes)) => Some(Cursor::from_bytes(&bytes)),
        Some(None) => return Ok(None),
    };
    let read =
        |after: Option<&Cursor>, limit| core.records.list::<R>(R::TABLE, leading, after, limit);
    let page = scan::page(after, usize::try_from(limit).unwrap_or(1), read).await?;
    let position = page.next.map(|cursor| hex::encode(cursor.as_bytes()));
    Ok(Some(Page {
        records: page.records,
        next: position.map(|position| page_tokens::issue(&list, &position)),
    }))
}
