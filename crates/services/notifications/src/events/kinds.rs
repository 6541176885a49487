//! The events that no service declares: the use of a root user, and any call that a rule names.

use strongroom_base::command::Command;
use strongroom_core::catalog::Declared;
use strongroom_core::harm::{Declaration, Description, Subject};

/// The kind that no operation selects, but the caller.
pub(crate) const ROOT_USED: &str = "root_used";
pub(super) const ROOT_USE: Declaration =
    Declaration::without_harm(ROOT_USED, root_use).including_failures();

/// Describes a successful call that a rule selects by its operation, which has these `declarations`.
pub(super) fn describe_call(
    subject: &Subject<'_>,
    declarations: &[Declared],
) -> Option<Description> {
    let mut of_service = declarations
        .iter()
        .filter(|declared| declared.service == subject.record.service);
    subject.is_success().then(|| {
        let known = of_service.find_map(|declared| declared.declaration.describe(subject));
        known.unwrap_or_else(|| Description::of_call(subject))
    })
}

fn root_use(subject: &Subject<'_>) -> Option<Description> {
    let similar = match subject.record.read_only {
        true => "reads and cryptographic calls",
        false => "changes",
    };
    let operation = subject.operation();
    let sentence = format!(
        "The root user called {operation}. Its further {similar} within an hour send no such message."
    );
    let undo = Command::strongroom("account reset-root")
        .argument(subject.record.account)
        .option("reason", "unexpected use of the root user");
    Some(Description::new(sentence, undo.to_string()))
}
