//! The loop of a load: one thread, one epoll, connections that each have one request under way. Sends what was prepared, counts
//! what comes back, and does as little else as it can, for it shares the machine with what it measures.

mod lane;

use std::io::ErrorKind;
use std::os::fd::OwnedFd;
use std::time::{Duration, Instant};

use rustix::buffer::spare_capacity;
use rustix::event::{Timespec, epoll};
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, timerfd_create, timerfd_settime,
};

use crate::request::{Prepared, Signer};
use crate::stream::Endpoint;
use crate::tally::Tally;
use crate::{Outcome, fault};
use lane::{Answer, Lane};

/// Events taken at once.
const EVENTS_MAX: usize = 1024;
/// How long replies are waited for when the window has closed.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(10);
/// How often the loop looks at the clock when nothing happens.
const IDLE: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 20_000_000,
};
/// The shortest timer period under overload, when most ticks find no free connection.
const OVERLOAD_TICK_MIN: Duration = Duration::from_millis(1);
/// What the timer's events carry instead of a connection.
const TIMER: u64 = u64::MAX;

/// What some of the connections do.
pub struct Group {
    /// What is sent, in turn.
    pub requests: Vec<Prepared>,
    /// How many connections send.
    pub connections: usize,
    /// A text that good replies hold.
    pub wanted: Vec<u8>,
    /// How long after another a request is due, whatever the server does; without it each connection sends when it has
    /// its answer.
    pub interval: Option<Duration>,
}

/// When is counted.
#[derive(Clone, Copy)]
pub struct Window {
    /// Everything before warms the server up.
    pub opens: Instant,
    /// Nothing is sent afterwards.
    pub closes: Instant,
    /// The server is not expected to keep up: requests that remain at the end are abandoned.
    pub is_overload: bool,
}

impl Window {
    fn contains(&self, time: Instant) -> bool {
        self.opens <= time && time < self.closes
    }
}

/// Puts `endpoint` under the load of all groups until the window closes; what each group counted. Fails when the server
/// cannot be connected to.
pub fn drive(
    endpoint: &Endpoint,
    signer: &Signer,
    groups: Vec<Group>,
    window: Window,
) -> Outcome<Vec<Tally>> {
    let mut drive = Drive::start(endpoint, signer, groups, window)?;
    drive.send_first()?;
    let mut events = Vec::with_capacity(EVENTS_MAX);
    loop {
        let now = Instant::now();
        let is_drained = drive.under_way == 0 || now > window.closes + DRAIN_TIME_MAX;
        if now >= window.closes && (is_drained || window.is_overload) {
            return Ok(drive.end());
        }
        events.clear();
        let waited = epoll::wait(&drive.epoll, spare_capacity(&mut events), Some(&IDLE));
        if waited.is_err_and(|error| error != rustix::io::Errno::INTR) {
            return Err("epoll failed".to_owned());
        }
        for event in &events {
            let data = event.data;
            if data.u64() == TIMER {
                drive.take_tick()?;
            } else {
                drive.attend(usize::try_from(data.u64()).unwrap_or(usize::MAX))?;
            }
        }
        drive.send_due(Instant::now())?;
    }
}

struct Drive<'a> {
    endpoint: &'a Endpoint,
    signer: &'a Signer,
    window: Window,
    epoll: OwnedFd,
    /// Wakes the loop when a request of an open loop is due.
    timer: Option<OwnedFd>,
    lanes: Vec<Lane>,
    groups: Vec<Lot>,
    under_way: usize,
}

/// A group at work.
struct Lot {
    group: Group,
    next: usize,
    /// When the next request is due; never for a closed loop.
    due: Instant,
    idle: Vec<usize>,
    tally: Tally,
}

impl<'a> Drive<'a> {
    fn start(
        endpoint: &'a Endpoint,
        signer: &'a Signer,
        groups: Vec<Group>,
        window: Window,
    ) -> Outcome<Self> {
        let epoll = epoll::create(epoll::CreateFlags::CLOEXEC).map_err(fault("epoll"))?;
        let shortest = groups.iter().filter_map(|group| group.interval).min();
        let shortest = shortest.map(|every| match window.is_overload {
            true => every.max(OVERLOAD_TICK_MIN),
            false => every,
        });
        let timer = shortest.map(|every| tick(&epoll, every)).transpose()?;
        let (mut lanes, mut lots) = (Vec::new(), Vec::new());
        for (index, group) in groups.into_iter().enumerate() {
            if group.requests.is_empty() {
                return Err("a group without requests".to_owned());
            }
            let first = lanes.len();
            for _ in 0..group.connections {
                let lane = Lane::connect(endpoint, index).map_err(fault("connecting"))?;
                lane.watch(&epoll, lanes.len()).map_err(fault("epoll"))?;
                lanes.push(lane);
            }
            lots.push(Lot {
                group,
                next: 0,
                due: Instant::now(),
                idle: (first..lanes.len()).collect(),
                tally: Tally::default(),
            });
        }
        Ok(Self {
            endpoint,
            signer,
            window,
            epoll,
            timer,
            lanes,
            groups: lots,
            under_way: 0,
        })
    }

    /// Reads the timer: the kernel winds it up again only then.
    fn take_tick(&self) -> Outcome<()> {
        let Some(timer) = &self.timer else {
            return Ok(());
        };
        match rustix::io::read(timer, &mut [0; 8]) {
            Ok(_) | Err(rustix::io::Errno::AGAIN) => Ok(()),
            Err(error) => Err(fault("timerfd")(error)),
        }
    }

    /// Lets every connection of the closed loops begin.
    fn send_first(&mut self) -> Outcome<()> {
        for index in 0..self.groups.len() {
            let Some(lot) = self.groups.get_mut(index) else {
                continue;
            };
            if lot.group.interval.is_none() {
                for lane in std::mem::take(&mut lot.idle) {
                    self.send(lane, Instant::now())?;
                }
            }
        }
        Ok(())
    }

    /// Sends what the open loops owe, as far as connections are free.
    fn send_due(&mut self, now: Instant) -> Outcome<()> {
        for index in 0..self.groups.len() {
            while let Some((lane, due)) = self.take_due(index, now) {
                if self.lanes.get(lane).is_some_and(Lane::is_stale) {
                    self.connect_again(lane)?;
                }
                self.send(lane, due)?;
            }
        }
        Ok(())
    }

    fn take_due(&mut self, index: usize, now: Instant) -> Option<(usize, Instant)> {
        let lot = self.groups.get_mut(index)?;
        let interval = lot.group.interval?;
        let due = lot.due;
        if due > now || due >= self.window.closes {
            return None;
        }
        let lane = lot.idle.pop()?;
        lot.due = due + interval;
        Some((lane, due))
    }

    /// Sends the next request of its group on a connection; `due` is when it should have been sent.
    fn send(&mut self, index: usize, due: Instant) -> Outcome<()> {
        let Some(lane) = self.lanes.get_mut(index) else {
            return Ok(());
        };
        let Some(lot) = self.groups.get_mut(lane.group) else {
            return Ok(());
        };
        let at = lot.next;
        lot.next = (at + 1) % lot.group.requests.len();
        let Some(request) = lot.group.requests.get_mut(at) else {
            return Ok(());
        };
        self.under_way += 1;
        if let Err(error) = lane.send(request.fresh(self.signer, due)?, due) {
            return self.fail(index, "connection", &error.to_string());
        }
        self.watch_unsent(index)
    }

    /// Looks at a connection that is readable, or writable again.
    fn attend(&mut self, index: usize) -> Outcome<()> {
        let Some(lane) = self.lanes.get_mut(index) else {
            return Ok(());
        };
        let had_unsent = lane.has_unsent();
        let answer = match lane.advance() {
            Ok(answer) => answer,
            // Servers close idle connections.
            Err(error) if !lane.is_busy() && error.kind() == ErrorKind::UnexpectedEof => {
                return self.connect_again(index);
            }
            Err(error) => return self.fail(index, "connection", &error.to_string()),
        };
        if had_unsent {
            self.watch_unsent(index)?;
        }
        match answer {
            None => Ok(()),
            Some(answer) => self.note(index, answer),
        }
    }

    /// Counts an answer, and sends the next request where one is to follow.
    fn note(&mut self, index: usize, answer: Answer) -> Outcome<()> {
        let now = Instant::now();
        let window = self.window;
        if let Some(lane) = self.lanes.get(index)
            && let Some(lot) = self.groups.get_mut(lane.group)
        {
            let body = lane.body(&answer);
            let good =
                answer.status == 200 && crate::reply::find(body, &lot.group.wanted).is_some();
            if good {
                lot.tally.good += u64::from(window.contains(now));
                if window.contains(answer.due) {
                    lot.tally.latencies.record(now.duration_since(answer.due));
                }
            } else {
                let text = String::from_utf8_lossy(body);
                lot.tally.errors.note(&kind(answer.status, &text), &text);
            }
        }
        self.under_way -= 1;
        if let Some(lane) = self.lanes.get_mut(index) {
            lane.forget(&answer, now);
        }
        if !answer.stays_open {
            self.connect_again(index)?;
        }
        self.go_on(index, now)
    }

    fn fail(&mut self, index: usize, kind: &str, text: &str) -> Outcome<()> {
        if let Some(lane) = self.lanes.get(index)
            && let Some(lot) = self.groups.get_mut(lane.group)
        {
            lot.tally.errors.note(kind, text);
            self.under_way -= usize::from(lane.is_busy());
        }
        self.connect_again(index)?;
        self.go_on(index, Instant::now())
    }

    fn connect_again(&mut self, index: usize) -> Outcome<()> {
        let Some(lane) = self.lanes.get_mut(index) else {
            return Ok(());
        };
        *lane = Lane::connect(self.endpoint, lane.group).map_err(fault("connecting again"))?;
        lane.watch(&self.epoll, index).map_err(fault("epoll"))
    }

    /// What a connection without a request under way does next.
    fn go_on(&mut self, index: usize, now: Instant) -> Outcome<()> {
        let Some(lane) = self.lanes.get(index) else {
            return Ok(());
        };
        let Some(lot) = self.groups.get_mut(lane.group) else {
            return Ok(());
        };
        if lot.group.interval.is_some() {
            lot.idle.push(index);
            return Ok(());
        }
        if now >= self.window.closes {
            return Ok(());
        }
        self.send(index, now)
    }

    /// Asks to be told when a connection takes more, or no longer.
    fn watch_unsent(&mut self, index: usize) -> Outcome<()> {
        let Some(lane) = self.lanes.get_mut(index) else {
            return Ok(());
        };
        lane.watch_unsent(&self.epoll, index)
            .map_err(fault("epoll"))
    }

    fn end(self) -> Vec<Tally> {
        let closes = self.window.closes;
        let ended = self.groups.into_iter().map(|mut lot| {
            if let Some(interval) = lot.group.interval {
                let late = closes.saturating_duration_since(lot.due).as_nanos();
                let unsent = late.div_ceil(interval.as_nanos().max(1));
                lot.tally.unsent = u64::try_from(unsent).unwrap_or(u64::MAX);
            }
            lot.tally
        });
        let mut tallies: Vec<Tally> = ended.collect();
        if self.window.is_overload {
            return tallies;
        }
        for lane in self.lanes.iter().filter(|lane| lane.is_busy()) {
            if let Some(tally) = tallies.get_mut(lane.group) {
                let error = "no answer within 10 seconds of the end";
                tally.errors.note("timeout", error);
            }
        }
        tallies
    }
}

/// The kind of an answer that is not good: its status and the name of its error.
fn kind(status: u16, body: &str) -> String {
    let read: Option<serde_json::Value> = serde_json::from_str(body).ok();
    let name = read
        .as_ref()
        .and_then(|read| read.get("__type")?.as_str())
        .unwrap_or_default();
    format!("{status} {name}").trim_end().to_owned()
}

/// A timer that wakes `epoll` at every interval.
fn tick(epoll: &OwnedFd, every: Duration) -> Outcome<OwnedFd> {
    let flags = TimerfdFlags::CLOEXEC | TimerfdFlags::NONBLOCK;
    let timer = timerfd_create(TimerfdClockId::Monotonic, flags).map_err(fault("timerfd"))?;
    let every = Timespec::try_from(every).map_err(fault("the interval"))?;
    let spec = Itimerspec {
        it_interval: every,
        it_value: every,
    };
    timerfd_settime(&timer, TimerfdTimerFlags::empty(), &spec).map_err(fault("timerfd"))?;
    let data = epoll::EventData::new_u64(TIMER);
    epoll::add(epoll, &timer, data, epoll::EventFlags::IN).map_err(fault("epoll"))?;
    Ok(timer)
}
