//! The entry of a KMIP space: which of its clients can get its objects, or decrypt with them.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_aws::kmip::SPACE_TAG;
use strongroom_core::access::authorize::Thing;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{Case, Resource, ResourcePolicy};
use strongroom_service_iam::credential_report::Credentials;
use strongroom_service_kmip::inventory::{self, Object};

use super::listing::After;
use super::model::{ResourceEntry, Section};
use super::page::Page;
use super::readers::{self, Readers};
use crate::access::level::{Level, one};
use crate::access::subject::{Kind, Subject};
use crate::permissions::may;

const OPERATIONS: [&str; 2] = ["Get", "Decrypt"];

/// Fills `page` with spaces, and returns the position of the remaining ones.
pub(super) async fn add(
    call: &Call<'_>,
    page: &mut Page<'_>,
    after: Option<&After>,
) -> Result<Option<After>, Failure> {
    if !page.may_list(call, "KMIP spaces", "kmip:ListObjects", "*")? {
        return Ok(None);
    }
    let mut spaces: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let damaged = each_object(call, None, |object| {
        if Some(object.space.as_str()) > after.and_then(After::name) {
            spaces
                .entry(object.space)
                .or_default()
                .insert(object.key_arn);
        }
        Ok(())
    })
    .await?;
    page.note_damage("KMIP objects", damaged);
    if spaces.is_empty() {
        return Ok(None);
    }
    let mut readers = Readers::new(call, "kmip").await?;
    page.start_timer();
    for (name, keys) in spaces {
        for key in &keys {
            readers.load(key).await?;
        }
        page.add_resource(Section::KmipSpaces, &read(&readers, &name, keys).await?);
        if page.is_full() {
            return Ok(Some(After::Name { name }));
        }
    }
    Ok(None)
}

async fn read(
    readers: &Readers<'_>,
    name: &str,
    keys: BTreeSet<String>,
) -> Result<ResourceEntry, Failure> {
    let (call, mut access) = (readers.call, Vec::new());
    for member in readers.directory.members.values() {
        let subject = &member.subject;
        if space_of(subject) != Some(name) {
            continue;
        }
        let mut levels = [None::<Level>, None];
        each_object(call, Some(name), |object| {
            for (known, operation) in levels.iter_mut().zip(OPERATIONS) {
                let level = level(readers, subject, operation, &object)?;
                *known = Some(match known.take() {
                    Some(known) => known.beside(level, "the object"),
                    None => level,
                });
            }
            Ok(())
        })
        .await?;
        let certificate = certificate(call, subject).await?;
        let levels = levels.map(|level| level.unwrap_or(Level::Never).and(certificate.clone()));
        access.extend(readers::row(subject, OPERATIONS.into_iter().zip(levels)));
    }
    let (account, region) = (call.caller.account, &call.region);
    let lost = keys
        .iter()
        .filter(|key| readers.is_deleted(key))
        .cloned()
        .collect();
    Ok(ResourceEntry {
        arn: format!(
            "arn:{}:kmip:{region}:{account}:object/{name}/*",
            region.partition()
        ),
        name: name.to_owned(),
        findings: readers::loss(lost)
            .into_iter()
            .chain(readers.gap(&keys, None))
            .collect(),
        keys: Some(keys),
        access: (readers.directory.denied.is_empty() || !access.is_empty()).then_some(access),
    })
}

/// Only a user can be a client, and it sees no other space, whatever its policies allow.
fn space_of(subject: &Subject) -> Option<&str> {
    let tags = subject
        .tags
        .as_ref()
        .filter(|_| subject.kind == Kind::User)?;
    let tag = tags
        .iter()
        .find(|tag| strongroom_policy::folds_to(&tag.key, SPACE_TAG));
    tag.map(|tag| tag.value.as_str())
        .or(subject.name.rsplit('/').next())
}

fn level(
    readers: &Readers<'_>,
    subject: &Subject,
    operation: &str,
    object: &Object,
) -> Result<Level, Failure> {
    let (call, action) = (readers.call, &format!("kmip:{operation}"));
    let resource = Resource {
        arn: Some(&object.arn),
        owner: call.caller.account,
    };
    let permission = subject.with_case(resource, ResourcePolicy::None, |case| {
        Level::of(&Case { action, ..case }, &[], &|key| match key {
            "aws:requestedregion" => Some(one(call.region.as_str())),
            "aws:resourceaccount" => Some(one(call.caller.account.as_str())),
            _ => None,
        })
    })?;
    let context = [("aws:kmip:arn", Some(object.arn.as_str()))];
    Ok(permission.and(readers.decryption(subject, &object.key_arn, &context)?))
}

async fn certificate(call: &Call<'_>, subject: &Subject) -> Result<Level, Failure> {
    if let Some(user) = call
        .kms
        .records
        .user_with_id(subject.id.as_deref().unwrap_or_default())?
        && may(
            call,
            "iam:ListSigningCertificates",
            &Thing::Own(&subject.name, &user.record.tags),
        )?
    {
        let certificates = Credentials::read(call, Some(&user.record))
            .await?
            .certificates;
        if certificates.iter().any(|certificate| certificate.is_active) {
            return Ok(Level::Always);
        }
    }
    Ok(Level::depending_on("an active certificate"))
}

/// Visits the objects of one space or all, and returns the number of damaged records.
async fn each_object(
    call: &Call<'_>,
    space: Option<&str>,
    mut visit: impl FnMut(Object) -> Result<(), Failure>,
) -> Result<usize, Failure> {
    let place = (call.caller.account, call.region.clone());
    let (mut after, mut damaged) = (None, 0);
    loop {
        aside().await;
        let (listed, skipped) =
            inventory::objects(&call.kms.records, &place, space, after.as_ref())?;
        listed.records.into_iter().try_for_each(&mut visit)?;
        (after, damaged) = (listed.next, damaged + skipped);
        if after.is_none() {
            return Ok(damaged);
        }
    }
}
