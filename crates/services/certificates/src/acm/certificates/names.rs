//! Finds CAs and ACM certificates by the names that lists show, for searches of the audit log.

use std::ops::ControlFlow;

use strongroom_audit::cloudtrail::{is_form_of, is_long_serial};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::scan;
use strongroom_store::Cursor;

use super::records::ManagedRecord;
use super::store;
use crate::acm_pca::queries::{CertificateQueries, Keyed, scope};
use crate::acm_pca::records::AuthorityRecord;

/// Returns the ARNs of the caller's CAs, and the IDs of its certificates, that are named `wanted`.
/// A long serial number is an identifier too, because a revocation names nothing else.
pub async fn identifiers(call: &Call<'_>, wanted: &str) -> Result<Vec<String>, Failure> {
    let authorities = select(call, |record: AuthorityRecord| {
        let subject = record.configuration()?.subject;
        let name = subject.common_name.as_ref().map(|name| name.as_str());
        let name = name.or(subject.organization.as_ref().map(|name| name.as_str()));
        let is_wanted = name.is_some_and(|name| is_named(wanted, name));
        Ok(Vec::from_iter(is_wanted.then(|| record.arn())))
    });
    let certificates = select(call, |record: ManagedRecord| {
        let details = record.details()?;
        let arn = store::arn(&record.name);
        let others = [details.subject_text.as_str(), details.serial.as_str(), &arn];
        let is_wanted = details
            .hosts()
            .chain(details.common_name())
            .chain(others)
            .any(|name| is_named(wanted, name));
        if !is_wanted {
            return Ok(Vec::new());
        }
        let serial = Some(details.serial.clone()).filter(|serial| is_long_serial(serial));
        Ok([record.name.id].into_iter().chain(serial).collect())
    });
    Ok([authorities.await?, certificates.await?].concat())
}

/// RFC 5280 §7.1 and §7.2: subjects and DNS names match in any letter case.
fn is_named(wanted: &str, name: &str) -> bool {
    name.eq_ignore_ascii_case(wanted) || is_form_of(wanted, name)
}

async fn select<R: Keyed>(
    call: &Call<'_>,
    identify: impl Fn(R) -> Result<Vec<String>, Failure>,
) -> Result<Vec<String>, Failure> {
    let leading = scope(&call.caller.account, &call.region);
    let read =
        |after: Option<&Cursor>, limit| call.core.records.list_keyed::<R>(&leading, after, limit);
    let mut found = Vec::new();
    let take = |stored: Stored<R>| {
        match identify(stored.record) {
            Ok(identifiers) => found.extend(identifiers.into_iter().map(Ok)),
            Err(failure) => found.push(Err(failure)),
        }
        ControlFlow::Continue(())
    };
    scan::each(None, read, take).await?;
    found.into_iter().collect()
}
