//! The entry of a parameter with encrypted versions: who can read and decrypt one of them.

use std::collections::BTreeSet;

use strongroom_core::access::authorize::Thing;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::PolicyName;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{Case, Resource, ResourcePolicy, Values};
use strongroom_service_ssm::encryption::CONTEXT_KEY;
use strongroom_service_ssm::hiding::{self, BY_PATH, TAG_PREFIXES};
use strongroom_service_ssm::queries::PARAMETERS;
use strongroom_service_ssm::records::ParameterRecord;

use super::findings::READ_ONLY_READS_VALUES;
use super::listing::{self, After};
use super::model::{Reader, ResourceEntry, Section};
use super::page::Page;
use super::readers::{self, Readers};
use crate::access::level::{FixedKeys, Level, one};
use crate::access::subject::Subject;
use crate::access::subjects;
use crate::permissions::may;

const BY_NAME: [&str; 3] = [
    "ssm:GetParameter",
    "ssm:GetParameters",
    "ssm:GetParameterHistory",
];
/// AWS managed policies whose names do not suggest that they read secrets.
const READ_ONLY_POLICIES: [&str; 2] = [
    ":aws:policy/ReadOnlyAccess",
    ":aws:policy/AmazonSSMReadOnlyAccess",
];

/// A request, as far as a parameter or a path decides it.
#[derive(Clone, Copy)]
struct Request<'r> {
    call: &'r Call<'r>,
    arn: &'r str,
    /// `None` if the author of the report may not read them.
    tags: Option<&'r [TagRecord]>,
    is_recursive: Option<bool>,
}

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
    let (mut readers, mut rest) = (Readers::new(call, "ssm").await?, None);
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
    let (call, arn) = (readers.call, parameter.name.arn());
    let keys: BTreeSet<String> = parameter.keys.keys().cloned().collect();
    for key in &keys {
        readers.load(key).await?;
    }
    let has_tags = may(
        call,
        "ssm:ListTagsForResource",
        &Thing::Own(&arn, &parameter.tags),
    )?;
    let request = Request {
        call,
        arn: &arn,
        tags: has_tags.then_some(&parameter.tags),
        is_recursive: None,
    };
    let row = |subject: &Subject| request.row(readers, parameter, subject);
    // A parameter has no policy, but that of its key can name single sessions of the account.
    let others = subjects::others(call, &readers.directory, &readers.classes(&keys)).await?;
    let mut list = readers.members(row).await?;
    for subject in &others {
        list.extend(row(subject)?.map(|reader| (subject, reader)));
    }
    let needs_no_key =
        has_plain_version(parameter) || keys.iter().any(|key| readers.is_aws_managed(key));
    let read_only = list
        .iter()
        .filter(|(subject, _)| needs_no_key && has_read_only_policy(subject))
        .map(|(subject, _)| subject.name.clone())
        .collect();
    let (rows, mut findings) = readers.finish(list).await?;
    findings.extend(READ_ONLY_READS_VALUES.naming(
        "Principals with a read-only policy can read the versions without a customer managed key",
        read_only,
    ));
    let lost = keys.iter().filter(|key| readers.is_deleted(key)).cloned();
    findings.extend(readers::loss(lost.collect()));
    findings.extend(readers.gap(&keys, None));
    Ok(ResourceEntry {
        arn,
        name: parameter.shown_name(),
        keys: Some(keys),
        access: Some(rows),
        findings,
    })
}

fn has_plain_version(parameter: &ParameterRecord) -> bool {
    parameter.keys.values().flatten().count() < parameter.numbers().count()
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

impl Request<'_> {
    fn row(
        self,
        readers: &Readers<'_>,
        parameter: &ParameterRecord,
        subject: &Subject,
    ) -> Result<Option<Reader>, Failure> {
        let mut levels = Vec::new();
        for action in BY_NAME {
            levels.push((action, self.permission(subject, action)?));
        }
        levels.push((BY_PATH, self.by_any_path(subject)?));
        if levels.iter().all(|(_, level)| *level == Level::Never) {
            return Ok(None);
        }
        let decryption = self.decryption(readers, parameter, subject)?;
        let levels = levels.into_iter().map(|(action, level)| {
            (
                action.trim_start_matches("ssm:"),
                level.and(decryption.clone()),
            )
        });
        Ok(readers::row(subject, levels))
    }

    fn decryption(
        self,
        readers: &Readers<'_>,
        parameter: &ParameterRecord,
        subject: &Subject,
    ) -> Result<Level, Failure> {
        let (context, mut levels) = ([(CONTEXT_KEY, Some(self.arn))], Vec::new());
        for key in parameter.keys.keys() {
            // A reader also gets the ciphertext.
            let direct = readers
                .decryption_through(None, subject, key, &context)?
                .and(Level::depending_on("a direct call of kms:Decrypt"));
            levels.push(readers.decryption(subject, key, &context)?.or(direct));
        }
        if has_plain_version(parameter) {
            levels.push(Level::Always);
        }
        let all = levels
            .into_iter()
            .reduce(|one, other| one.beside(other, "the version"));
        Ok(all.unwrap_or(Level::Never))
    }

    /// Tries each path above the parameter, with and without a trailing slash.
    fn by_any_path(self, subject: &Subject) -> Result<Level, Failure> {
        let mut level = Level::Never;
        for (is_recursive, height) in [(false, 1), (true, usize::MAX)] {
            let request = Self {
                is_recursive: Some(is_recursive),
                ..self
            };
            let slashes = self.arn.rmatch_indices('/').take(height);
            let paths = slashes.flat_map(|(at, _)| [self.arn.get(..at), self.arn.get(..=at)]);
            let mut allowed = Level::Never;
            for arn in paths.flatten().filter(|arn| arn.contains('/')) {
                let path = Self {
                    arn,
                    tags: Some(&[]),
                    ..request
                };
                allowed = allowed.or(path.permission(subject, BY_PATH)?);
            }
            level = level.or(allowed.and(request.absence_of_deny(subject)?));
        }
        Ok(level)
    }

    fn permission(self, subject: &Subject, action: &str) -> Result<Level, Failure> {
        subject.with_case(self.resource(), ResourcePolicy::None, |case| {
            Level::of(&Case { action, ..case }, &[], &|key| self.fixed(key))
                .and(subject.unread_policies())
        })
    }

    fn absence_of_deny(self, subject: &Subject) -> Result<Level, Failure> {
        subject.with_case(self.resource(), ResourcePolicy::None, |case| {
            let fixed = |key: &str| self.fixed(key);
            let context = FixedKeys::new(&fixed, subject);
            match hiding::is_hidden(&Case {
                context: &context,
                ..case
            }) {
                Ok(false) => Level::Always,
                Ok(true) => Level::Never,
                Err(_) => context.conditional(),
            }
        })
    }

    fn resource(&self) -> Resource<'_> {
        Resource {
            arn: Some(self.arn),
            owner: self.call.caller.account,
        }
    }

    fn fixed<'v>(self, key: &str) -> Option<Values<'v>> {
        if let Some(name) = TAG_PREFIXES
            .iter()
            .find_map(|start| key.strip_prefix(start))
        {
            let tags = self
                .tags?
                .iter()
                .map(|tag| (tag.key.as_str(), one(&tag.value)));
            return Some(Values::named(tags, name));
        }
        match key {
            "aws:requestedregion" => Some(one(self.call.region.as_str())),
            "aws:resourceaccount" => Some(one(self.call.caller.account.as_str())),
            "ssm:recursive" => Some(
                self.is_recursive
                    .map_or(Values::Absent, |flag| one(flag.to_string())),
            ),
            _ => None,
        }
    }
}
