//! The harm that an operation can do, as its row of a [`table!`](crate::table) declares it.
//! Webhooks receive each harm as an event (docs/design/notifications.md).
//!
//! INVARIANT: a description comes from an audit record, a name or a policy, none of which holds a
//! secret value or token.

pub mod exposure;
pub mod lockout;
pub mod pending;
pub mod reach;
pub mod statements;
mod subject;

use crate::catalog::Task;
pub use subject::{Description, NAMES_SHOWN_MAX, Subject, enumerate, inline_policy};

/// The [`Declaration::kind`] of the changes that only the daily summary lists.
pub const ROUTINE: &str = "routine";

/// Takes the place of the service and the operation for an event that any change can cause.
pub const ANY_OPERATION: &str = "*";

/// A routine grant of access within the account.
pub const ROUTINE_REACH: Declaration = Declaration::routine(Harm::Reachable, any_change);
/// A routine revocation of access.
pub const ROUTINE_LOSS: Declaration = Declaration::routine(Harm::Unusable, any_change);
/// The deletion of something that holds no key or value.
pub const ROUTINE_DELETION: Declaration = Declaration::routine(Harm::Destroyed, any_change);
/// The read of a secret value. A webhook receives it only if its subscription names this event.
pub const VALUE_READ: Declaration = Declaration::without_harm("value_read", |_| {
    Some(Description::new("A secret or parameter was read.", None))
})
.on_request();

/// The events of any change that [affects access](crate::access::tables::affect_access), and so is
/// judged by its outcome. A change can do both harms, and a webhook receives one event for it, so
/// each also describes the other.
pub(crate) static VERDICTS: [Declaration; 2] = [
    Declaration::named(exposure::OPENED, Harm::Reachable, |subject| {
        let verdict = subject.verdict?;
        let findings = [&verdict.opening, &verdict.loss];
        Description::of_verdict(verdict, findings).filter(|_| verdict.opening.is_some())
    })
    .after_commit(),
    Declaration::new(Harm::Unusable, |subject| {
        let verdict = subject.verdict?;
        let findings = [&verdict.loss, &verdict.opening];
        Description::of_verdict(verdict, findings).filter(|_| verdict.loss.is_some())
    })
    .after_commit(),
];

/// The three kinds of harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    /// A resource has been deleted, or will be.
    Destroyed,
    /// A resource still exists, but calls that worked now fail.
    Unusable,
    /// A principal has gained access to a resource, or can now administer the account.
    Reachable,
}

/// When the default subscription reports an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// Within seconds.
    Immediate,
    /// In the daily summary.
    Routine,
    /// Never.
    OnRequest,
}

/// One event that an operation can cause. An operation may declare several. For each call, a
/// webhook receives only the first of them that it subscribes to and that applies to the call.
#[derive(Clone, Copy)]
pub struct Declaration {
    /// The name of the event. It is public: configurations and receivers match it.
    pub kind: &'static str,
    pub harm: Option<Harm>,
    pub urgency: Urgency,
    /// INVARIANT: if several declarations of an operation have a search, it is the same function,
    /// because only one search runs for each call.
    pub search: Option<Search>,
    /// Whether it depends on a judgement that follows the commit.
    pub is_judged: bool,
    /// Whether it is an event even if that judgement finds nothing.
    is_certain: bool,
    includes_failures: bool,
    describe: Describe,
}

/// Describes the event that a call has caused, or returns `None` if the call has not caused it.
pub type Describe = fn(&Subject<'_>) -> Option<Description>;

/// Examines the state that a change will produce, which can take many reads. The search runs once
/// before the commit, and its result is [`Subject::found`].
pub type Search = for<'s> fn(&'s Subject<'s>) -> Task<'s, Option<Description>>;

/// The declarations for audit records that belong to no row of a `table!`, such as the records of
/// timers. Each list is paired with the operation name in those records.
pub type Events = &'static [(&'static str, &'static [Declaration])];

impl Harm {
    pub const ALL: [Self; 3] = [Self::Destroyed, Self::Unusable, Self::Reachable];

    /// Returns its name in subscriptions and messages.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Destroyed => "destroyed",
            Self::Unusable => "unusable",
            Self::Reachable => "reachable",
        }
    }
}

impl Declaration {
    /// Declares an event that is sent at once, under the name of its harm.
    pub const fn new(harm: Harm, describe: Describe) -> Self {
        Self::named(harm.name(), harm, describe)
    }

    /// As [`Self::new`], under a name of its own.
    pub const fn named(kind: &'static str, harm: Harm, describe: Describe) -> Self {
        Self {
            harm: Some(harm),
            ..Self::without_harm(kind, describe)
        }
    }

    /// Declares an event that is worth a message, although it does none of the three harms.
    pub const fn without_harm(kind: &'static str, describe: Describe) -> Self {
        Self {
            kind,
            harm: None,
            urgency: Urgency::Immediate,
            search: None,
            is_judged: false,
            is_certain: false,
            includes_failures: false,
            describe,
        }
    }

    /// Declares a routine change, which only the daily summary lists.
    pub const fn routine(harm: Harm, describe: Describe) -> Self {
        Self {
            urgency: Urgency::Routine,
            ..Self::named(ROUTINE, harm, describe)
        }
    }

    /// Supplies the [`Description::undoing`] for the message that the judgement of a call may send.
    /// It is no event itself, and does not decide whether the call is judged.
    pub const fn undo(reversal: Describe) -> Self {
        Self::new(Harm::Reachable, reversal).after_commit()
    }

    /// Makes the event wait until its change has been judged, so that one message has both
    /// its own sentence and the findings.
    pub const fn with_outcome(mut self) -> Self {
        self.is_certain = true;
        self.after_commit()
    }

    /// Makes the declaration apply to failed calls too.
    pub const fn including_failures(mut self) -> Self {
        self.includes_failures = true;
        self
    }

    /// Leaves it out of the default subscription.
    pub const fn on_request(mut self) -> Self {
        self.urgency = Urgency::OnRequest;
        self
    }

    /// Makes `search` run before the call is described.
    pub const fn after(mut self, search: Search) -> Self {
        self.search = Some(search);
        self
    }

    const fn after_commit(mut self) -> Self {
        self.is_judged = true;
        self
    }

    /// Describes this event for the audit record in `subject`. Returns `None` if the call has not
    /// caused the event.
    pub fn describe(&self, subject: &Subject<'_>) -> Option<Description> {
        if let Some(verdict) = subject.verdict.filter(|_| self.is_certain) {
            return Description::of_verdict(verdict, [&verdict.opening, &verdict.loss]);
        }
        (self.includes_failures || subject.is_success()).then(|| (self.describe)(subject))?
    }

    /// Returns false for an [`Self::undo`].
    pub(crate) fn is_event(&self) -> bool {
        !self.is_judged || self.is_certain
    }
}

fn any_change(subject: &Subject<'_>) -> Option<Description> {
    subject.is_change().then(|| Description::of_call(subject))
}
