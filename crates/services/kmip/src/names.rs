//! Finds objects by their names, for searches of the audit log.

use std::ops::ControlFlow;

use strongroom_audit::cloudtrail::is_form_of;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::scan;
use strongroom_store::Cursor;

use crate::records::ObjectRecord;
use crate::tables;

/// Returns the ARNs of the objects that are named `wanted`, in all spaces of the caller's account.
pub async fn identifiers(call: &Call<'_>, wanted: &str) -> Result<Vec<String>, Failure> {
    let leading = [call.caller.account.as_str().as_bytes()];
    let read = |after: Option<&Cursor>, limit| {
        call.core
            .records
            .list::<ObjectRecord>(tables::OBJECTS, &leading, after, limit)
    };
    let mut found = Vec::new();
    let take = |object: ObjectRecord| {
        if object.space.region == call.region && object.names().any(|name| is_form_of(wanted, name))
        {
            found.push(object.arn());
        }
        ControlFlow::Continue(())
    };
    scan::each(None, read, take).await?;
    Ok(found)
}
