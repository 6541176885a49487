//! ListIssuedCertificates, of Strongroom's own API: the certificates that a CA has issued by any
//! route, in the order in which they expire.

mod index;

use std::net::IpAddr;
use std::ops::Bound;

use strongroom_aws::error::CertificateException;
use strongroom_aws::strongroom::{
    CertificateState, CertificateTime, IsAuthority, IsSelfSigned, IssuedCertificate,
    IssuedCertificateList, ListIssuedCertificatesRequest, ListIssuedCertificatesResponse, TextList,
};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_pki::{Serial, Summary, crl};

use super::queries::CertificateQueries;
use super::records::{AuthorityRecord, RevocationRecord};
use super::{authority, expiry_time, invalid_args};
use index::{Entry, Index, Position};

const PAGE_SIZE_DEFAULT: usize = 50;
/// The number of entries that a search examines before other work gets its turn.
const ENTRIES_AT_ONCE: usize = 1024;

/// Strongroom API, ListIssuedCertificates.
pub struct ListIssuedCertificates;

impl Operation for ListIssuedCertificates {
    type Input = ListIssuedCertificatesRequest;
    type Output = ListIssuedCertificatesResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let arn = input.certificate_authority_arn.as_str();
        vec![Target::Entity(Entity::Named(arn, authority::look_up))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (core, input) = (request.core(), request.input());
        let arn = input.certificate_authority_arn.as_str();
        let record = authority::find(request.call(), arn)?.record;
        let query = Query::new(core, input)?;
        let limit = input.limit.and_then(|limit| usize::try_from(limit.0).ok());
        let limit = limit.unwrap_or(PAGE_SIZE_DEFAULT);
        let mut found = match &input.serial {
            Some(serial) => look_up(core, &record.name.id, &query, serial.as_str())?,
            None => search(core, &record.name.id, &query, limit + 1).await?,
        };
        let next_marker = page_tokens::truncate(&mut found, limit)
            .map(|last| page_tokens::issue(arn, &last.to_string()).into());
        let mut certificates = Vec::new();
        for position in found {
            certificates.extend(describe(core, &record, &query, position)?);
        }
        Ok(ListIssuedCertificatesResponse {
            certificates: IssuedCertificateList(certificates),
            next_marker,
        })
    }
}

/// Frees the memory that the inventory of the CA with this id takes on this node.
pub(super) fn forget(core: &Core, authority: &str) {
    core.records.drop_view::<Index>(&authority.to_owned());
}

/// The filters of a request.
struct Query {
    now: UnixMillis,
    state: Option<CertificateState>,
    /// In lowercase. An IP address has its canonical form.
    name: Option<String>,
    /// The alternative name of a wildcard certificate that covers `name`.
    wildcard: Option<String>,
    /// The position after which the results begin.
    after: Position,
    /// The time before which they expire.
    before: UnixMillis,
}

impl Query {
    fn new(core: &Core, input: &ListIssuedCertificatesRequest) -> Result<Self, Failure> {
        // Verifiers follow the system clock, which only a development server runs ahead of.
        let now = expiry_time(core);
        // A certificate is valid throughout its last second.
        let second = UnixMillis(now.seconds().saturating_mul(1000));
        let earliest = input.expires_after.map_or(i64::MIN, |time| time.0.0);
        let mut after = Position::last_at(earliest);
        let mut before = input
            .expires_before
            .map_or(UnixMillis(i64::MAX), |time| time.0);
        match input.state {
            Some(CertificateState::Issued) => after = after.max(Position::last_at(second.0 - 1)),
            Some(CertificateState::Expired) => before = before.min(second),
            Some(CertificateState::Revoked) | None => {}
        }
        if let Some(marker) = &input.marker {
            let arn = input.certificate_authority_arn.as_str();
            let text = page_tokens::position(arn, marker.as_str());
            let position = text.as_deref().and_then(Position::parse).ok_or_else(|| {
                let message = "Marker must be the NextMarker of an earlier response for this CA.";
                refuse_with(CertificateException::InvalidArgs, message)
            })?;
            after = after.max(position);
        }
        let name = input.name.as_ref().map(|name| name.as_str().trim());
        let name = name.map(|name| match name.parse::<IpAddr>() {
            Ok(address) => address.to_string(),
            Err(_) => name.to_lowercase(),
        });
        let parent = name.as_ref().and_then(|name| name.split_once('.'));
        let wildcard = parent.map(|(_, parent)| format!("dns:*.{parent}"));
        Ok(Self {
            now: second,
            state: input.state,
            name,
            wildcard,
            after,
            before,
        })
    }

    fn state_of(
        &self,
        position: Position,
        revocation: Option<&RevocationRecord>,
    ) -> CertificateState {
        match revocation {
            Some(_) => CertificateState::Revoked,
            None if position.expires < self.now => CertificateState::Expired,
            None => CertificateState::Issued,
        }
    }

    /// Applies the filters that are not a range of positions.
    fn accepts(&self, entry: &Entry) -> bool {
        let wants_revoked = self.state.map(|state| state == CertificateState::Revoked);
        let is_covered = |wildcard: &str| entry.names.lines().any(|name| name == wildcard);
        let has_name = |name: &str| {
            entry.names.contains(name) || self.wildcard.as_deref().is_some_and(is_covered)
        };
        wants_revoked.is_none_or(|wanted| wanted == entry.is_revoked)
            && self.name.as_deref().is_none_or(has_name)
    }
}

/// Returns the first `count` matches.
async fn search(
    core: &Core,
    authority: &str,
    query: &Query,
    count: usize,
) -> Result<Vec<Position>, Failure> {
    let index = Index::current(core, authority).await?;
    let range = (Bound::Excluded(query.after), Bound::Unbounded);
    let mut found = Vec::new();
    for (examined, (position, entry)) in (1..).zip(index.entries.range(range)) {
        if found.len() == count || position.expires >= query.before {
            break;
        }
        if query.accepts(entry) {
            found.push(*position);
        }
        if examined % ENTRIES_AT_ONCE == 0 {
            aside().await;
        }
    }
    Ok(found)
}

/// Returns the certificate with the serial number `text`, if it matches. This needs no index.
fn look_up(
    core: &Core,
    authority: &str,
    query: &Query,
    text: &str,
) -> Result<Vec<Position>, Failure> {
    let serial = crl::serial_number(text).ok_or_else(|| {
        invalid_args(
            "Serial must be a positive number of at most 20 bytes in hexadecimal, as `openssl \
             x509 -noout -serial` prints it.",
        )
    })?;
    let Ok(serial) = <[u8; 16]>::try_from(serial) else {
        return Ok(Vec::new());
    };
    let found = index::read(&core.records, authority, serial)?;
    let found = found.filter(|(position, entry)| {
        query.after < *position && position.expires < query.before && query.accepts(entry)
    });
    Ok(found.into_iter().map(|(position, _)| position).collect())
}

/// Returns `None` if the certificate was deleted since the search.
fn describe(
    core: &Core,
    authority: &AuthorityRecord,
    query: &Query,
    position: Position,
) -> Result<Option<IssuedCertificate>, Failure> {
    let (id, serial) = (authority.name.id.as_str(), Serial(position.serial));
    let Some(certificate) = core.records.certificate(id, serial)? else {
        return Ok(None);
    };
    let summary = Summary::of_certificate(&certificate.der)?;
    let revocation = index::revocation(&core.records, &certificate)?;
    let start = UnixMillis(summary.validity.not_before.saturating_mul(1000));
    Ok(Some(IssuedCertificate {
        certificate_arn: authority.certificate_arn(serial).into(),
        serial: serial.to_string().into(),
        subject: summary.subject.into(),
        subject_alternative_names: TextList(summary.names.into_iter().map(Into::into).collect()),
        is_authority: IsAuthority(summary.is_authority),
        is_self_signed: IsSelfSigned(certificate.is_self_signed),
        state: query.state_of(position, revocation.as_ref()),
        not_before: CertificateTime(start),
        not_after: CertificateTime(position.expires),
        revoked_at: revocation
            .as_ref()
            .map(|it| CertificateTime(it.revoked.into())),
        revocation_reason: revocation.map(|it| it.reason.into()),
        acme_account_id: certificate.acme_account.map(Into::into),
    }))
}
