//! Describing, listing, updating, deleting and restoring CAs.

use strongroom_aws::acm_pca::CertificateAuthorityStatus::{
    Active, Deleted, Disabled, Expired, PendingCertificate,
};
use strongroom_aws::acm_pca::{
    CertificateAuthorities, CertificateAuthority, CertificateAuthorityType,
    CertificateAuthorityUsageMode, DeleteCertificateAuthorityRequest,
    DescribeCertificateAuthorityRequest, ListCertificateAuthoritiesRequest,
    ListCertificateAuthoritiesResponse, ResourceOwner, RestoreCertificateAuthorityRequest, TStamp,
    UpdateCertificateAuthorityRequest,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::strongroom::Text;
use strongroom_aws::text::acm_pca as text;
use strongroom_aws::{boolean, structure};
use strongroom_base::{UnixMillis, hex};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::keys::life_cycle::end_of_window;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;

use super::authority::{self, Authority};
use super::queries::scope;
use super::records::AuthorityRecord;
use super::{crls, invalid_args, invalid_state, keys, pagination};
use crate::acm_pca::queries::CertificateWrites;

const PAGE_SIZE_DEFAULT: i32 = 100;
const RESTORATION_DAYS_DEFAULT: u32 = 30;

boolean!(LacksCrlListener);

structure! {
    Description {
        certificate_authority: CertificateAuthority = "CertificateAuthority", required;
        // Not in AWS's model, and present only if they apply. `strongroom ca revoke` reads them.
        lacks_crl_listener: LacksCrlListener = "LacksCrlListener";
        key_obstacle: Text = "KeyObstacle";
    }
}

/// AWS Private CA API, DescribeCertificateAuthority.
pub(super) struct DescribeCertificateAuthority;

impl Operation for DescribeCertificateAuthority {
    type Input = DescribeCertificateAuthorityRequest;
    type Output = Description;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let arn = request.input().certificate_authority_arn.as_str();
        let authority = authority::find(request.call(), arn)?;
        let is_lacking = !request.core().settings.has_crl_listener;
        let key_obstacle = match keys::usable(request.core(), &authority.record) {
            Ok(_) => None,
            Err(Failure::Refused(refusal)) => {
                Some(Text::from(refusal.message.as_deref().unwrap_or_default()))
            }
            Err(failure) => {
                tracing::warn!(%failure, "the key of a CA could not be read");
                Some(Text::from("The CA's key could not be read."))
            }
        };
        Ok(Description {
            certificate_authority: describe(request.core(), &authority.record)?,
            lacks_crl_listener: is_lacking.then_some(LacksCrlListener(true)),
            key_obstacle,
        })
    }
}

/// AWS Private CA API, ListCertificateAuthorities. No CA is shared with other accounts.
pub(super) struct ListCertificateAuthorities;

impl Operation for ListCertificateAuthorities {
    type Input = ListCertificateAuthoritiesRequest;
    type Output = ListCertificateAuthoritiesResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (core, input) = (request.core(), request.input());
        let scope = scope(&request.caller().account, &request.call().region);
        let token = input.next_token.as_ref().map(|token| token.as_str());
        let limit = input.max_results.map_or(PAGE_SIZE_DEFAULT, |limit| limit.0);
        let page = pagination::page::<AuthorityRecord>(core, &scope, token, limit).await?;
        let mut page = page.ok_or_else(invalid_token)?;
        if input.resource_owner == Some(ResourceOwner::OtherAccounts) {
            (page.records, page.next) = (Vec::new(), None);
        }
        let listed = page
            .records
            .iter()
            .filter(|record| !record.is_purgeable(core));
        let listed = listed.map(|record| describe(core, record));
        Ok(ListCertificateAuthoritiesResponse {
            certificate_authorities: Some(CertificateAuthorities(
                listed.collect::<Result<_, _>>()?,
            )),
            next_token: page.next.map(Into::into),
        })
    }
}

/// AWS Private CA API, UpdateCertificateAuthority.
pub(super) struct UpdateCertificateAuthority;

impl Operation for UpdateCertificateAuthority {
    type Input = UpdateCertificateAuthorityRequest;
    type Output = NoOutput;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        match input.status {
            None | Some(Active | Disabled) => Ok(()),
            Some(_) => Err(invalid_args("Status must be ACTIVE or DISABLED.")),
        }
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let mut authority =
            authority::find(request.call(), input.certificate_authority_arn.as_str())?;
        let record = &mut authority.record;
        record.require_status_or(request.core(), &[Active, Disabled], text::CANNOT_UPDATE)?;
        // Only disabling may use the store's reserve, so repeated calls cannot exhaust it.
        if record.is_disabled || input.status != Some(Disabled) {
            request.core().check_room()?;
        }
        if let Some(revocation) = &input.revocation_configuration {
            record.crl = crls::settings(Some(revocation))?;
            if record.crl.is_some() && !record.issuer()?.may_sign_crls() {
                return Err(invalid_state(
                    "The CA's certificate lacks the key usage cRLSign, so verifiers would reject \
                     its CRL. Import a certificate that has it first.",
                ));
            }
        }
        if let Some(status) = input.status {
            record.is_disabled = status == Disabled;
        }
        save(&request, authority).await
    }
}

/// AWS Private CA API, DeleteCertificateAuthority.
pub(super) struct DeleteCertificateAuthority;

impl Operation for DeleteCertificateAuthority {
    type Input = DeleteCertificateAuthorityRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (core, input) = (request.core(), request.input());
        let mut authority =
            authority::find(request.call(), input.certificate_authority_arn.as_str())?;
        let allowed = [Disabled, Expired, PendingCertificate];
        authority
            .record
            .require_status_or(core, &allowed, text::CANNOT_DELETE)?;
        let days = input.permanent_deletion_time_in_days;
        let days = days.map_or(RESTORATION_DAYS_DEFAULT, |days| days.0.unsigned_abs());
        authority.record.restorable_until = Some(end_of_window(core, days));
        let release = keys::release(core, &authority.record)?;
        save_with(&request, authority, release).await
    }
}

/// AWS Private CA API, RestoreCertificateAuthority.
pub(super) struct RestoreCertificateAuthority;

impl Operation for RestoreCertificateAuthority {
    type Input = RestoreCertificateAuthorityRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let arn = request.input().certificate_authority_arn.as_str();
        let mut authority = authority::find(request.call(), arn)?;
        authority
            .record
            .require_status(request.core(), &[Deleted])?;
        if authority.record.unused_since.is_some() {
            return Err(invalid_state(
                "The CA released its adopted key when it was deleted. Create another CA.",
            ));
        }
        authority.record.restorable_until = None;
        save(&request, authority).await
    }
}

/// Commits a change of the CA's state.
pub(super) async fn save<O: Operation>(
    request: &Authorized<'_, O>,
    authority: Authority,
) -> Result<NoOutput, Failure> {
    save_with(request, authority, Changes::default()).await
}

async fn save_with<O: Operation>(
    request: &Authorized<'_, O>,
    mut authority: Authority,
    changes: Changes,
) -> Result<NoOutput, Failure> {
    authority.record.state_changed = request.env().clock.now().into();
    request.call().note_resource(authority.record.arn());
    request.commit(changes.update(&authority)).await?;
    Ok(NoOutput)
}

pub(super) fn invalid_token() -> Failure {
    refuse_with(
        CertificateException::InvalidNextToken,
        "NextToken does not belong to this list.",
    )
}

fn describe(core: &Core, record: &AuthorityRecord) -> Result<CertificateAuthority, Failure> {
    let issuer = record.expires.map(|_| record.issuer()).transpose()?;
    let time = |seconds: i64| TStamp(UnixMillis(seconds.saturating_mul(1000)));
    Ok(CertificateAuthority {
        arn: Some(record.arn().into()),
        owner_account: Some(record.name.account.as_str().into()),
        created_at: Some(TStamp(record.created.into())),
        last_state_change_at: Some(TStamp(record.state_changed.into())),
        kind: Some(match record.is_root {
            true => CertificateAuthorityType::Root,
            false => CertificateAuthorityType::Subordinate,
        }),
        serial: issuer.as_ref().map(|it| hex::encode(&it.serial).into()),
        status: Some(record.status(core.later_time())),
        not_before: issuer.as_ref().map(|it| time(it.validity.not_before)),
        not_after: issuer.as_ref().map(|it| time(it.validity.not_after)),
        certificate_authority_configuration: Some(record.configuration()?),
        revocation_configuration: Some(crls::describe(record.crl.as_ref())),
        restorable_until: record.restorable_until.map(|end| TStamp(end.into())),
        usage_mode: Some(match record.is_short_lived {
            true => CertificateAuthorityUsageMode::ShortLivedCertificate,
            false => CertificateAuthorityUsageMode::GeneralPurpose,
        }),
        ..CertificateAuthority::default()
    })
}
