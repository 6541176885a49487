//! The entry of a parameter with encrypted versions: who can read and decrypt one of them.

use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::PolicyName;
use strongroom_core::threads::aside::aside;
use strongroom_service_ssm::hiding::BY_PATH;
use strongroom_service_ssm::queries::PARAMETERS;
use strongroom_service_ssm::records::ParameterRecord;

use super::findings::READ_ONLY_READS_VALUES;
use super::listing::{self, After};
use super::model::{ResourceEntry, Section};
use super::page::Page;
use super::readers::Readers;
use crate::access::subject::Subject;
use crate::explain::Resource;

const READS: [&str; 4] = [
    "ssm:GetParameter",
    "ssm:GetParameters",
    "ssm:GetParameterHistory",
    BY_PATH,
];
/// AWS managed policies whose names do not suggest that they read secrets.
const READ_ONLY_POLICIES: [&str; 2] = [
    ":aws:policy/ReadOnlyAccess",
    ":aws:policy/AmazonSSMReadOnlyAccess",
];

/// Fills `page` with parameters, and returns the position of the remaining ones.
pub(super) async fn add(
    call: &Call<'_>,
    page: &mut Page<'_>,
    after: Option<&After>,
) -> Result<Option<After>, Failure> {
    if !page.may_list(call, "Parameters", "ssm:DescribeParameters", "*")? {
        return Ok(None);
    }
    let items = listing::read(call, page, PARAMETERS, after, ParameterRecord::shown_name).await?;
    let (mut readers, mut rest) = (Readers::new(call).await?, None);
    page.start_timer();
    for item in items {
        aside().await;
        page.note_damage("parameters", item.skipped);
        if let Some(stored) = item.record.filter(|stored| !stored.record.keys.is_empty()) {
            page.add_resource(
                Section::Parameters,
                &read(&mut readers, &stored.record).await?,
            );
        }
        rest = item.next;
        if page.is_full() {
            break;
        }
    }
    Ok(rest)
}

async fn read(
    readers: &mut Readers<'_>,
    parameter: &ParameterRecord,
) -> Result<ResourceEntry, Failure> {
    let resource = Resource::Own(parameter.name.arn(), parameter.tags.clone());
    let (mut entry, keys) = readers
        .entry(parameter.shown_name(), &resource, &READS)
        .await?;
    let needs_no_key = parameter.has_plain_version() || keys.has_aws_managed;
    let members = &readers.directory.members;
    let read_only = entry
        .access
        .iter()
        .flatten()
        .filter_map(|reader| Some(&members.get(&reader.principal)?.subject))
        .filter(|subject| needs_no_key && has_read_only_policy(subject))
        .map(|subject| subject.name.clone())
        .collect();
    entry.findings.extend(READ_ONLY_READS_VALUES.naming(
        "Principals with a read-only policy can read the versions without a customer managed key",
        read_only,
    ));
    Ok(entry)
}

fn has_read_only_policy(subject: &Subject) -> bool {
    let mut policies = subject
        .policies
        .iter()
        .flat_map(|policies| &policies.own.identity);
    policies.any(|named| match &named.name {
        PolicyName::Managed(arn) => READ_ONLY_POLICIES.iter().any(|end| arn.ends_with(end)),
        PolicyName::Inline(_) | PolicyName::Session => false,
    })
}
