//! ListCertificates and SearchCertificates. A page token holds the sort key of the last result.

use strongroom_aws::acm::SearchCertificatesSortBy as Field;
use strongroom_aws::acm::{
    CertificateMetadata, CertificateSearchResult, CertificateSearchResultList, CertificateSummary,
    CertificateSummaryList, ExtendedKeyUsageNames, GeneralNameList, KeyUsageNames,
    ListCertificatesRequest, ListCertificatesResponse, NextToken, NullableBoolean,
    SearchCertificatesRequest, SearchCertificatesResponse, SearchCertificatesSortOrder, SortOrder,
    TStamp, X509Attributes,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::page_tokens;
use strongroom_core::storage::scan::{self, Listed};
use strongroom_store::Cursor;

use super::entry::Entry;
use super::filter;
use super::records::ManagedRecord;
use crate::acm_pca::queries::{CertificateQueries, scope};

const LIST_SIZE_DEFAULT: i32 = 1000;
const SEARCH_SIZE_DEFAULT: i32 = 100;
/// ACM API, CertificateSummary: the names that a summary shows.
const SUMMARIZED_NAMES_MAX: usize = 100;
/// The characters of a common name that are sorted by, so that it fits in a token.
const SORTED_CHARS_MAX: usize = 256;

/// The order and the bounds of a page.
struct Query<'q> {
    field: Field,
    is_descending: bool,
    token: Option<&'q NextToken>,
    limit: i32,
    /// The exception for a token of another list.
    exception: CertificateException,
}

/// AWS Certificate Manager API, ListCertificates.
pub(crate) struct ListCertificates;

impl Operation for ListCertificates {
    type Input = ListCertificatesRequest;
    type Output = ListCertificatesResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        if input.sort_by.is_some() != input.sort_order.is_some() {
            let message = "Specify both SortBy and SortOrder, or neither.";
            return Err(Refusal::new(CertificateException::InvalidArgs, message));
        }
        Ok(())
    }

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let input = request.input();
        let query = Query {
            field: Field::CreatedAt,
            is_descending: input.sort_order == Some(SortOrder::Descending),
            token: input.next_token.as_ref(),
            limit: input.max_items.map_or(LIST_SIZE_DEFAULT, |it| it.0),
            exception: CertificateException::InvalidArgs,
        };
        let is_wanted = |entry: &Entry| filter::is_listed(input, entry);
        let (entries, next_token) = page(request.call(), &query, &is_wanted).await?;
        Ok(ListCertificatesResponse {
            next_token,
            certificate_summary_list: Some(CertificateSummaryList(
                entries.iter().map(summary).collect(),
            )),
        })
    }
}

/// AWS Certificate Manager API, SearchCertificates.
pub(crate) struct SearchCertificates;

impl Operation for SearchCertificates {
    type Input = SearchCertificatesRequest;
    type Output = SearchCertificatesResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        input
            .filter_statement
            .as_ref()
            .map_or(Ok(()), filter::check)
    }

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let input = request.input();
        let query = Query {
            field: input.sort_by.unwrap_or(Field::CreatedAt),
            is_descending: input.sort_order == Some(SearchCertificatesSortOrder::Descending),
            token: input.next_token.as_ref(),
            limit: input.max_results.map_or(SEARCH_SIZE_DEFAULT, |it| it.0),
            exception: CertificateException::Validation,
        };
        let statement = input.filter_statement.as_ref();
        let is_wanted = |entry: &Entry| statement.is_none_or(|it| filter::holds(it, entry));
        let (entries, next_token) = page(request.call(), &query, &is_wanted).await?;
        Ok(SearchCertificatesResponse {
            results: Some(CertificateSearchResultList(
                entries.into_iter().map(search_result).collect(),
            )),
            next_token,
        })
    }
}

async fn page(
    call: &Call<'_>,
    query: &Query<'_>,
    is_wanted: &(dyn Fn(&Entry) -> bool + Sync),
) -> Result<(Vec<Entry>, Option<NextToken>), Failure> {
    let (core, account, region) = (call.core, &call.caller.account, &call.region);
    let (field, is_descending) = (query.field, query.is_descending);
    let list = format!("acm {account} {region} {} {is_descending}", field.as_str());
    let last = query.token.map(|token| {
        let position = page_tokens::position(&list, token.as_str());
        position
            .ok_or_else(|| Refusal::new(query.exception, "NextToken does not belong to this list."))
    });
    let last = last.transpose()?;
    let is_ahead = |key: &String| {
        last.as_ref().is_none_or(|last| match is_descending {
            true => key < last,
            false => key > last,
        })
    };
    let read = |after: Option<&Cursor>, limit: usize| -> Result<Listed<(String, Entry)>, Failure> {
        let part =
            core.records
                .list_keyed::<ManagedRecord>(&scope(account, region), after, limit)?;
        let mut records = Vec::new();
        for stored in part.records {
            let entry = Entry::of(core, &stored.record)?;
            let key = format!("{}\0{}", sort_key(&entry, field), stored.record.name.id);
            if is_ahead(&key) && is_wanted(&entry) {
                records.push((key, entry));
            }
        }
        Ok(Listed {
            records,
            next: part.next,
        })
    };
    let mut found = scan::all(read).await?;
    found.sort_unstable_by(|(first, _), (second, _)| first.cmp(second));
    if is_descending {
        found.reverse();
    }
    let end = page_tokens::truncate(&mut found, usize::try_from(query.limit).unwrap_or(1));
    let next = end.map(|(key, _)| NextToken::from(page_tokens::issue(&list, key)));
    Ok((found.into_iter().map(|(_, entry)| entry).collect(), next))
}

/// Returns a text that sorts as `field` does. An absent value comes first.
fn sort_key(entry: &Entry, field: Field) -> String {
    let time = |time: Option<TStamp>| time.map(|TStamp(time)| format!("{:020}", time.0));
    let text = |text: Option<&str>| -> Option<String> {
        text.map(|text| text.chars().take(SORTED_CHARS_MAX).collect())
    };
    let metadata = &entry.metadata;
    let key = match field {
        Field::CreatedAt => time(metadata.created_at),
        Field::NotAfter => time(Some(entry.not_after())),
        Field::NotBefore => time(Some(entry.not_before())),
        Field::RevokedAt => time(metadata.revoked_at),
        Field::IssuedAt => time(metadata.issued_at),
        Field::ImportedAt => time(metadata.imported_at),
        Field::Exported => metadata.exported.map(|it| it.0.to_string()),
        Field::Status => text(metadata.status.map(|it| it.as_str())),
        Field::RenewalStatus => text(metadata.renewal_status.map(|it| it.as_str())),
        Field::RenewalEligibility => text(metadata.renewal_eligibility.map(|it| it.as_str())),
        Field::Type => text(metadata.kind.map(|it| it.as_str())),
        Field::ExportOption => text(metadata.export_option.map(|it| it.as_str())),
        Field::CertificateKeyPairOrigin => {
            text(metadata.certificate_key_pair_origin.map(|it| it.as_str()))
        }
        Field::KeyAlgorithm => text(Some(entry.details.key_algorithm.as_str())),
        Field::CommonName => text(entry.details.common_name()),
        // All certificates have the same value, apart from the id that ends every key.
        Field::CertificateArn
        | Field::InUse
        | Field::ManagedBy
        | Field::ValidationMethod
        | Field::AcmeEndpointArn
        | Field::AcmeAccountId => None,
    };
    key.unwrap_or_default()
}

fn summary(entry: &Entry) -> CertificateSummary {
    let (metadata, mut names) = (&entry.metadata, entry.domain_names());
    let has_more = names.0.len() > SUMMARIZED_NAMES_MAX;
    names.0.truncate(SUMMARIZED_NAMES_MAX);
    CertificateSummary {
        certificate_arn: Some(entry.arn.as_str().into()),
        domain_name: entry.domain_name().map(Into::into),
        subject_alternative_name_summaries: Some(names),
        has_additional_subject_alternative_names: Some(NullableBoolean(has_more)),
        status: metadata.status,
        kind: metadata.kind,
        key_algorithm: Some(entry.details.key_algorithm),
        key_usages: Some(KeyUsageNames(entry.details.key_usages.clone())),
        extended_key_usages: Some(ExtendedKeyUsageNames(entry.extended_key_usages())),
        export_option: metadata.export_option,
        in_use: metadata.in_use,
        exported: metadata.exported,
        renewal_eligibility: metadata.renewal_eligibility,
        not_before: Some(entry.not_before()),
        not_after: Some(entry.not_after()),
        created_at: metadata.created_at,
        issued_at: metadata.issued_at,
        imported_at: metadata.imported_at,
        revoked_at: metadata.revoked_at,
        certificate_key_pair_origin: metadata.certificate_key_pair_origin,
        ..CertificateSummary::default()
    }
}

fn search_result(entry: Entry) -> CertificateSearchResult {
    let (not_before, not_after) = (entry.not_before(), entry.not_after());
    let extended = ExtendedKeyUsageNames(entry.extended_key_usages());
    let details = entry.details;
    CertificateSearchResult {
        certificate_arn: Some(entry.arn.into()),
        x509_attributes: Some(X509Attributes {
            issuer: Some(details.issuer),
            subject: Some(details.subject),
            subject_alternative_names: Some(GeneralNameList(details.names)),
            extended_key_usages: Some(extended),
            key_algorithm: Some(details.key_algorithm),
            key_usages: Some(KeyUsageNames(details.key_usages)),
            serial_number: Some(details.serial.into()),
            not_after: Some(not_after),
            not_before: Some(not_before),
        }),
        certificate_metadata: Some(CertificateMetadata {
            acm_certificate_metadata: Some(entry.metadata),
        }),
    }
}
