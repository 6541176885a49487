//! The harm that operations on trails can do, and the commands that undo it.

use strongroom_core::harm::Harm::{Destroyed, Unusable};
use strongroom_core::harm::{Declaration, Description, Subject};

pub(crate) const DELETED: Declaration =
    Declaration::named("trail_stopped", Destroyed, stopped_trail);
pub(crate) const STOPPED: Declaration =
    Declaration::named("trail_stopped", Unusable, stopped_trail);
pub(crate) const CHANGED: Declaration =
    Declaration::named("trail_changed", Unusable, changed_trail);

fn stopped_trail(subject: &Subject<'_>) -> Option<Description> {
    let name = trail_name(subject);
    let start = subject.aws("cloudtrail start-logging", &[("name", name)]);
    Some(match subject.operation() {
        "StopLogging" => Description::new(format!("The trail {name} was stopped."), start),
        _ => {
            let create = subject.aws(
                "cloudtrail create-trail",
                &[("name", name), ("s3-bucket-name", "BUCKET")],
            );
            Description::advising(
                format!(
                    "The trail {name} was deleted. A new one lacks its settings, such as its Regions and event selectors."
                ),
                format!("in the same account, choose a bucket, and run `{create} && {start}`"),
            )
        }
    })
}

fn changed_trail(subject: &Subject<'_>) -> Option<Description> {
    let part = match subject.operation() {
        "PutEventSelectors" => "event selectors",
        _ => "settings",
    };
    let sentence = format!(
        "The {part} of the trail {} were changed. Check that it still delivers the events that you need.",
        trail_name(subject)
    );
    Some(Description::new(sentence, None))
}

fn trail_name<'s>(subject: &'s Subject<'_>) -> &'s str {
    let name = subject
        .parameter("name")
        .or_else(|| subject.parameter("trailName"));
    // The caller can have passed an ARN, which CreateTrail refuses.
    name.and_then(|name| name.rsplit('/').next())
        .unwrap_or_default()
}
