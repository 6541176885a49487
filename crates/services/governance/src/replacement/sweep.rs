//! Runs one step of each kind's remedy on all its dependents, a page at a time.

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use strongroom_aws::strongroom::ReplacementFindingType as Type;
use strongroom_core::access::authorize::Requester;
use strongroom_core::dependents::moving::{Move, Step};
use strongroom_core::dependents::{self, Kind, Position};
use strongroom_core::failure::Failure;
use strongroom_store::Cursor;

use super::{RETRY_PAUSE, Replacement, is_transient};

/// The number of resources that move at once, so that their commits share a sync.
const CONCURRENCY: usize = 32;

/// Selects the step.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Redirect,
    Transfer,
}

/// The progress of a phase.
#[derive(Default, Encode, Decode)]
pub(super) struct Sweep {
    /// The index of the current kind.
    #[n(0)]
    kind: usize,
    /// The two parts of the [`Position`] of its next page.
    #[n(1)]
    tables: usize,
    #[n(2)]
    after: Option<ByteVec>,
    /// Whether it has no further page.
    #[n(3)]
    is_listed: bool,
    /// The ARNs of the listed resources whose step has not finished.
    #[n(4)]
    pending: Vec<String>,
    /// The number of live resources that it has listed.
    #[n(5)]
    count: usize,
    /// Whether it has reported a problem with any kind.
    #[n(6)]
    pub has_failed: bool,
}

impl Sweep {
    /// Does a part of the phase, and returns whether it goes on.
    pub(super) async fn advance(
        &mut self,
        run: &mut Replacement<'_>,
        phase: Phase,
    ) -> Result<bool, Failure> {
        let Some(&kind) = dependents::kinds(run.call.core).get(self.kind) else {
            return Ok(false);
        };
        let step = match phase {
            Phase::Redirect => kind.remedy.redirect,
            Phase::Transfer => kind.remedy.transfer,
        };
        match step.filter(|_| (kind.can_use)(&run.former)) {
            Some(step) if !self.pending.is_empty() => self.run_pending(run, step).await?,
            Some(_) if !self.is_listed => self.list(run, kind).await?,
            _ => self.finish_kind(run, kind, phase),
        }
        Ok(true)
    }

    async fn list(
        &mut self,
        run: &mut Replacement<'_>,
        kind: &'static Kind,
    ) -> Result<(), Failure> {
        let start = Position {
            tables: self.tables,
            after: self.after.as_ref().map(|bytes| Cursor::from_bytes(bytes)),
        };
        let requester = Requester::of_call(run.call)?;
        let page = dependents::page(run.call.core, &requester, &run.former, kind, start).await?;
        self.has_failed |= !page.gaps.is_empty();
        page.gaps.into_iter().for_each(|gap| run.add_problem(gap));
        let live = page.resources.iter().filter(|resource| resource.is_live);
        self.count = self.count.saturating_add(live.count());
        self.pending = page
            .resources
            .into_iter()
            .map(|resource| resource.arn)
            .collect();
        self.is_listed = page.next.is_none();
        let next = page.next.unwrap_or_default();
        self.tables = next.tables;
        self.after = next.after.map(|cursor| cursor.as_bytes().to_vec().into());
        Ok(())
    }

    /// Runs the step once for each pending resource, as far as the time allows.
    async fn run_pending(&mut self, run: &mut Replacement<'_>, step: Step) -> Result<(), Failure> {
        let (source, destination) = (run.former.clone(), run.destination());
        let pending = std::mem::take(&mut self.pending);
        let (mut waiting, mut running) = (pending.iter(), FuturesUnordered::new());
        let (mut unfinished, mut failures, mut was_refused) = (Vec::new(), Vec::new(), false);
        loop {
            while running.len() < CONCURRENCY
                && run.has_time()
                && let Some(resource_arn) = waiting.next()
            {
                let started = step(Move {
                    call: run.call,
                    resource_arn,
                    source: &source,
                    destination: &destination,
                    is_rehearsal: run.is_rehearsal,
                });
                running.push(async move { (resource_arn, started.await) });
            }
            // A started step is never dropped, because it may be in the middle of a commit.
            match running.next().await {
                Some((arn, Ok(progress))) => {
                    run.moved += if run.is_rehearsal { 0 } else { progress.moved };
                    unfinished.extend((!progress.is_finished).then_some(arn));
                }
                Some((arn, Err(failure))) if is_transient(&failure) => {
                    unfinished.push(arn);
                    was_refused = true;
                }
                Some((arn, Err(failure))) => failures.push((arn, failure)),
                None => break,
            }
        }
        self.pending = waiting.chain(unfinished).cloned().collect();
        self.has_failed |= !failures.is_empty();
        if was_refused {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        failures
            .into_iter()
            .try_for_each(|(arn, failure)| run.add_failure(arn, failure))
    }

    fn finish_kind(&mut self, run: &mut Replacement<'_>, kind: &Kind, phase: Phase) {
        let (title, count) = (kind.title, self.count);
        match phase {
            _ if !run.is_rehearsal || count == 0 => {}
            Phase::Transfer => {
                run.add(
                    Type::Step,
                    format!("{title} ({count}): encrypt them again, under new data keys."),
                );
            }
            Phase::Redirect if kind.remedy.transfer.is_none() => {
                run.add(
                    Type::Step,
                    format!("{title} ({count}): use the new key for new data."),
                );
            }
            Phase::Redirect => {}
        }
        *self = Self {
            kind: self.kind + 1,
            has_failed: self.has_failed,
            ..Self::default()
        };
    }
}
