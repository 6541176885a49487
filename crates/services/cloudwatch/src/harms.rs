//! The harm that operations on alarms can do, and the commands that undo it.

use strongroom_audit::Value;
use strongroom_core::harm::Harm::{Destroyed, Unusable};
use strongroom_core::harm::{Declaration, Description, Subject, inline_policy};

pub(crate) const DELETED: Declaration = Declaration::new(Destroyed, |subject| {
    let names = Subject::texts(subject.value("alarmNames"));
    let description = Description::new("Alarms were deleted.", None);
    subject.is_change().then(|| description.naming(names))
});
pub(crate) const DISABLED: Declaration = Declaration::new(Unusable, |subject| {
    disabled(subject, Subject::texts(subject.value("alarmNames")))
});
pub(crate) const SILENCED: Declaration = Declaration::new(Unusable, |subject| {
    let is_disabled = subject.value("actionsEnabled") == Some(&Value::Bool(false));
    disabled(
        subject,
        vec![subject.parameter("alarmName").filter(|_| is_disabled)?],
    )
});

fn disabled(subject: &Subject<'_>, names: Vec<&str>) -> Option<Description> {
    subject.core?;
    // As JSON, a name that begins with a hyphen or with `file://` stays a name.
    let list = inline_policy(&serde_json::to_string(&names).ok()?);
    let undo =
        list.map(|list| subject.aws("cloudwatch enable-alarm-actions", &[("alarm-names", &list)]));
    Some(Description::new("Alarms no longer notify anybody.", undo).naming(names))
}
