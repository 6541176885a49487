//! Tests of concurrent changes. In a *meeting*, a second act (the guest) starts at one step of a
//! first act (the host); a step is a read of the store or a commit. Each pair of acts meets at
//! every step. It must end as if one act had run after the other: for both callers, for a reader in
//! between, and in the store.

mod clock;
mod keys;
mod people;
mod sessions;

use std::sync::Arc;

use serde_json::Value;
use strongroom_aws::error::Refusal;
use strongroom_core::identity::Caller;
use strongroom_core::timers;
use strongroom_service_iam as iam;
use strongroom_workbench::meeting::Crossing;

use crate::workbench::Bench;

/// A call or other event that takes part in a meeting. In its input, `{NAME}` stands for a value in
/// the scene's `names`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Act {
    /// A call of KMS by the root.
    Kms(&'static str, &'static str),
    /// A call of KMS by a user whose signature was verified before anything else happened.
    User(&'static str, &'static str),
    /// A call of IAM by the root.
    Iam(&'static str, &'static str),
    /// A run of the key timers that are due.
    Timers,
    /// The listed acts, one after another.
    All(&'static [Act]),
}

/// The resources and callers that the acts use. Each meeting gets a new scene.
struct Scene {
    bench: Arc<Bench>,
    names: Vec<(&'static str, String)>,
    root: Caller,
    user: Option<Caller>,
}

impl Scene {
    fn fill(&self, text: &str) -> String {
        let names = self.names.iter();
        names.fold(text.to_owned(), |text, (name, value)| {
            text.replace(&format!("{{{name}}}"), value)
        })
    }

    /// Replaces this scene's values in `text` by their names, so that texts of different scenes can
    /// be compared.
    fn hide(&self, text: &str) -> String {
        let names = self.names.iter();
        names.fold(text.to_owned(), |text, (name, value)| {
            text.replace(value, name)
        })
    }

    fn get(&self, name: &str) -> &str {
        let found = self.names.iter().find(|(known, _)| *known == name);
        &found.unwrap().1
    }

    /// Performs `act`, and returns its result as the caller sees it.
    async fn perform(&self, act: Act) -> String {
        let Act::All(acts) = act else {
            return self.perform_one(act).await;
        };
        let mut ends = Vec::new();
        for one in acts {
            ends.push(self.perform_one(*one).await);
        }
        ends.join(", ")
    }

    async fn perform_one(&self, act: Act) -> String {
        let bench = &self.bench;
        let answer = match act {
            Act::Kms(operation, input) => {
                let input = self.input(input);
                bench.call_with(&self.root, operation, &input).await
            }
            Act::User(operation, input) => {
                let (user, input) = (self.user.as_ref().unwrap(), self.input(input));
                bench.call_with(user, operation, &input).await
            }
            Act::Iam(operation, input) => {
                let input = self.input(input);
                let members = input.as_object().unwrap().iter();
                let members = members.map(|(name, value)| (name.as_str(), value.as_str().unwrap()));
                let members: Vec<_> = members.collect();
                let answer = bench.query_with(&self.root, &iam::SERVICE, operation, &members);
                answer.await.map(|_| Value::Null)
            }
            Act::Timers => {
                timers::run_due_key_timers(&bench.core).await;
                Ok(Value::Null)
            }
            Act::All(_) => unreachable!("one act at a time"),
        };
        match answer {
            Ok(_) => "succeeded".to_owned(),
            Err(refusal) => self.hide(&told(&refusal)),
        }
    }

    fn input(&self, text: &str) -> Value {
        serde_json::from_str(&self.fill(text)).unwrap()
    }
}

fn told(refusal: &Refusal) -> String {
    let message = refusal.message.as_deref().unwrap_or_default();
    format!("{}: {message}", refusal.exception.name())
}

/// How two acts ended.
#[derive(Clone, Debug, PartialEq, Eq)]
struct End {
    first: String,
    second: String,
    /// The stored state when the second act returned.
    meanwhile: String,
    finally: String,
}

/// A kind of scene: `set` creates it, and `look` describes its stored state.
trait Stage {
    async fn set(bench: &Arc<Bench>) -> Scene;

    fn look(scene: &Scene) -> String;
}

/// Runs the due key timers once more, and returns the final state. A concurrent act may have made
/// the timers skip some work, which a real server would do at their next tick.
async fn end_of<S: Stage>(scene: &Scene) -> String {
    timers::run_due_key_timers(&scene.bench.core).await;
    S::look(scene)
}

async fn first_then_second<S: Stage>(bench: &Arc<Bench>, first: Act, second: Act) -> End {
    let scene = S::set(bench).await;
    let (first, second) = (scene.perform(first).await, scene.perform(second).await);
    End {
        first,
        second,
        meanwhile: S::look(&scene),
        finally: end_of::<S>(&scene).await,
    }
}

/// Runs the acts in reverse order, and returns both valid endings: the second act's caller may read
/// the state before the first act takes effect, or after it.
async fn second_then_first<S: Stage>(bench: &Arc<Bench>, first: Act, second: Act) -> [End; 2] {
    let scene = S::set(bench).await;
    let (second, early) = (scene.perform(second).await, S::look(&scene));
    let (first, late) = (scene.perform(first).await, S::look(&scene));
    let finally = end_of::<S>(&scene).await;
    [early, late].map(|meanwhile| End {
        first: first.clone(),
        second: second.clone(),
        meanwhile,
        finally: finally.clone(),
    })
}

/// Starts `second` at each step of `first`, and adds to `wrong` each ending that no serial order
/// gives. Returns the number of steps.
async fn meet<S: Stage + 'static>(
    bench: &Arc<Bench>,
    crossing: &Crossing,
    (first, second): (Act, Act),
    wrong: &mut Vec<String>,
) -> usize {
    let [early, late] = second_then_first::<S>(bench, first, second).await;
    let orders = [
        first_then_second::<S>(bench, first, second).await,
        early,
        late,
    ];
    for step in 0.. {
        let scene = Arc::new(S::set(bench).await);
        let guest = Arc::clone(&scene);
        let guest = async move { (guest.perform(second).await, S::look(&guest)) };
        let met = crossing.meet(step, scene.perform(first), guest).await;
        let (second_end, meanwhile) = met.guest;
        let end = End {
            first: met.host,
            second: second_end,
            meanwhile,
            finally: end_of::<S>(&scene).await,
        };
        if !orders.contains(&end) {
            wrong.push(format!(
                "{second:?} at step {step} of {first:?}: {end:#?}\nand in turn: {orders:#?}"
            ));
        }
        if !met.in_time {
            return step;
        }
    }
    unreachable!("every call ends")
}

/// Lets each of `guests` meet each of `hosts` at every step.
async fn check<S: Stage + 'static>(hosts: &[Act], guests: &[Act]) {
    let crossing = Arc::new(Crossing::default());
    let bench = Arc::new(Bench::on(Arc::clone(&crossing) as _).await);
    let mut wrong = Vec::new();
    for host in hosts {
        for guest in guests {
            let steps = meet::<S>(&bench, &crossing, (*host, *guest), &mut wrong).await;
            assert!(steps > 0, "{guest:?} never met {host:?}");
        }
    }
    let all = wrong.join("\n");
    assert!(wrong.is_empty(), "{} ended wrong:\n{all}", wrong.len());
}
