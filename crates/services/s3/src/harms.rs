//! The harm that operations on buckets can do, and the commands that undo it. Calls on objects are
//! data events, which no webhook receives.

use std::sync::Arc;

use strongroom_audit::Value;
use strongroom_core::harm::Harm::{Destroyed, Reachable, Unusable};
use strongroom_core::harm::{Declaration, Description, Subject, exposure, lockout};
use strongroom_core::storage::buckets::Bucket;
use strongroom_policy::Grammar;

pub(crate) const DELETED: Declaration = Declaration::new(Destroyed, |subject| {
    let name = subject.parameter("bucketName")?;
    let sentence = format!("The empty bucket {name} was deleted, with its policy and settings.");
    Some(Description::new(sentence, None))
});
pub(crate) const LOCKED: Declaration = Declaration::new(Unusable, |subject| {
    // A rule for this harm can come first, and must not hide an opening.
    let locking = locking_policy(subject)?;
    OPENED.describe(subject).or(Some(locking))
});
pub(crate) const OPENED: Declaration = Declaration::named(exposure::OPENED, Reachable, |subject| {
    // A restricted bucket admits no other account, whatever its policy says.
    let admitting = former(subject).filter(|former| !former.is_restricted());
    let stored = admitting.and_then(|former| former.record.policy.clone());
    let sentence = exposure::by_policy(subject, stored.as_deref())?;
    Some(Description::new(sentence, former_policy(subject)).and(locking_policy(subject)))
});
pub(crate) const BLOCKED: Declaration = Declaration::new(Unusable, new_block);
pub(crate) const UNBLOCKED: Declaration = Declaration::new(Reachable, lifted_block);

const BLOCK_ALL: &str =
    "BlockPublicAcls=true,IgnorePublicAcls=true,BlockPublicPolicy=true,RestrictPublicBuckets=true";

fn locking_policy(subject: &Subject<'_>) -> Option<Description> {
    let (name, bucket) = (subject.parameter("bucketName")?, former(subject)?);
    let label = format!("the bucket {name}");
    let sentence = lockout::sentence(
        subject,
        &label,
        bucket.record.account,
        bucket.record.policy.as_deref(),
    )?;
    Some(Description::new(sentence, former_policy(subject)))
}

fn new_block(subject: &Subject<'_>) -> Option<Description> {
    let (name, bucket) = (subject.parameter("bucketName")?, former(subject)?);
    (bucket.is_public && !bucket.is_restricted() && restricts(subject)).then(|| {
        Description::advising(
            format!("The bucket {name} has a public policy, and now refuses all other accounts."),
            "remove the public statements from its policy".to_owned(),
        )
    })
}

fn lifted_block(subject: &Subject<'_>) -> Option<Description> {
    let name = subject.parameter("bucketName")?;
    (former(subject)?.is_restricted() && !restricts(subject)).then(|| {
        let block = subject.aws(
            "s3api put-public-access-block",
            &[
                ("bucket", name),
                ("public-access-block-configuration", BLOCK_ALL),
            ],
        );
        Description::advising(
            format!("The public policy of the bucket {name} is no longer blocked."),
            format!("to block all public access, run `{block}`"),
        )
    })
}

fn restricts(subject: &Subject<'_>) -> bool {
    subject
        .value("PublicAccessBlockConfiguration")
        .and_then(|block| block.get("RestrictPublicBuckets"))
        .is_some_and(|flag| *flag == Value::Bool(true) || flag.as_text() == Some("true"))
}

fn former_policy(subject: &Subject<'_>) -> Option<String> {
    // The caller's account also receives the event, and may not see the owner's policy.
    let bucket =
        former(subject).filter(|bucket| bucket.record.account == subject.record.account)?;
    let name = ("bucket", subject.parameter("bucketName")?);
    Some(match &bucket.record.policy {
        Some(stored) => subject.aws(
            "s3api put-bucket-policy",
            &[
                name,
                ("policy", &subject.shown_policy(stored, Grammar::Key)?),
            ],
        ),
        None => subject.aws("s3api delete-bucket-policy", &[name]),
    })
}

fn former(subject: &Subject<'_>) -> Option<Arc<Bucket>> {
    let name = subject.parameter("bucketName")?;
    subject.core?.records.bucket(name).ok()?
}
