//! Follows the membership of etcd, and finds what needs an operator.
//!
//! Each round opens a new connection to every address, so it sees the certificates that the next
//! failover would. An advertised address is adopted only if no known address leads to its member,
//! so a proxy is not bypassed for the member behind it, and only after it has answered as part of
//! the same cluster.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strongroom_health::{Condition, Finding};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use crate::certificates::announce;
use crate::failure::{Failure, quote};
use crate::location::{Location, MEMBERS_MAX, Member};
use crate::members::{Delivery, Members, Reached, within};
use crate::messages::{ListedMember, MemberList, Status};
use crate::remembered::Remembered;
use crate::transport::Transport;

/// etcd removes a running member only after the others have been connected for five seconds.
const ROUND_PAUSE: Duration = Duration::from_secs(2);
/// A member logs each connection to its peer port that it rejects, so they are rare, unless a
/// renewal is awaited.
const PEER_PAUSE: Duration = Duration::from_secs(60 * 60);
const PEER_RENEWAL_PAUSE: Duration = Duration::from_secs(10);
/// The most URLs of one kind that are tried for a member.
const URLS_MAX: usize = 4;

/// Where the addresses came from, and where changes to them are kept.
#[derive(Clone)]
pub(crate) struct Origin {
    pub configured: Location,
    /// Whether `configured` is from `endpoints`, which only an operator can update.
    pub is_setting: bool,
    pub folder: Option<PathBuf>,
    /// The addresses that were in use last.
    pub addresses: Vec<Member>,
}

pub(crate) struct Survey {
    members: Arc<Members>,
    origin: Origin,
    /// The addresses that the data folder is known to reflect.
    saved: Vec<Member>,
    listed: Vec<ListedMember>,
    /// The member to which each address last led, for as long as etcd lists it unchanged.
    routes: Vec<(Member, ListedMember)>,
    peer_findings: Vec<Finding>,
    peers_due: Instant,
}

struct Probe {
    address: Member,
    outcome: Result<Reached, Failure>,
}

impl Survey {
    pub(crate) fn new(members: Arc<Members>, origin: Origin) -> Self {
        Self {
            members,
            origin,
            saved: Vec::new(),
            listed: Vec::new(),
            routes: Vec::new(),
            peer_findings: Vec::new(),
            peers_due: Instant::now(),
        }
    }

    /// Publishes the findings of each round until nobody can read them.
    pub(crate) async fn run(mut self, findings: watch::Sender<Vec<Finding>>) {
        while findings.send(self.round().await).is_ok() {
            sleep(ROUND_PAUSE).await;
        }
    }

    async fn round(&mut self) -> Vec<Finding> {
        if self.members.cluster_id.get().is_none() {
            // The order of the addresses decides which cluster is meant, not a race of probes.
            let probe = self.members.probe();
            let _reported_below = self.members.call(&probe, Delivery::Repeatable).await;
        }
        let known = self.origin.configured.members.iter();
        let known = distinct(known.chain(&self.origin.addresses).cloned());
        let mut probes = self.probe(known).await;
        let mut findings = self.read_alarms(&probes).await;
        match self.list_members(&probes).await {
            Ok(Some(listed)) => {
                self.follow(listed, &mut probes).await;
                self.save().await;
                findings.extend(self.unrouted_members(&probes));
            }
            Ok(None) => {}
            Err(failure) => findings.push(Condition::EtcdMemberUnreachable.found(
                format!("the members of etcd cannot be checked, because it {failure}"),
                "let this node make the call Cluster/MemberList",
            )),
        }
        findings.extend(probes.iter().filter_map(|probe| self.judge(probe)));
        if let Transport::Tls(files) = &self.members.transport {
            let chains: Vec<_> = reached(&probes).map(|(_, one)| &one.chain).collect();
            findings.extend(files.announce(&chains));
        }
        if Instant::now() >= self.peers_due {
            self.inspect_peers().await;
        }
        distinct(findings.into_iter().chain(self.peer_findings.clone()))
    }

    /// Connects to all `addresses` at once, and returns the outcomes in their order.
    async fn probe(&self, addresses: Vec<Member>) -> Vec<Probe> {
        let mut tasks = Vec::new();
        for address in &addresses {
            let (members, address) = (Arc::clone(&self.members), address.clone());
            tasks.push(tokio::spawn(async move { members.connect(&address).await }));
        }
        let mut probes = Vec::new();
        for (address, task) in addresses.into_iter().zip(tasks) {
            let outcome = task
                .await
                .unwrap_or_else(|error| Err(Failure::Interrupted(error.to_string())));
            probes.push(Probe { address, outcome });
        }
        probes
    }

    /// Returns the alarms of the first member that reports its status. If none does, the
    /// measurement of the usage fails too, and is announced.
    async fn read_alarms(&self, probes: &[Probe]) -> Vec<Finding> {
        for probe in probes {
            if let Ok(Reached { channel, .. }) = &probe.outcome
                && let Ok(status) =
                    within(self.members.call_timeout(), channel.call(&Status {})).await
            {
                return alarms(&status.errors);
            }
        }
        Vec::new()
    }

    /// Returns the members, unless a proxy or an outage hides them. A learner does not list them.
    async fn list_members(&self, probes: &[Probe]) -> Result<Option<Vec<ListedMember>>, Failure> {
        let limit = self.members.call_timeout();
        let request = MemberList { linearizable: true };
        for probe in probes {
            let Ok(Reached { channel, .. }) = &probe.outcome else {
                continue;
            };
            let mut list = match within(limit, channel.call(&request)).await {
                Ok(list) => list,
                Err(Failure::Denied) => return Err(Failure::Denied),
                Err(_) => continue,
            };
            let cluster_id = list.header.map(|header| header.cluster_id);
            let is_genuine = cluster_id.as_ref() == self.members.cluster_id.get();
            list.members.truncate(MEMBERS_MAX);
            return Ok(is_genuine.then_some(list.members));
        }
        Ok(None)
    }

    /// Probes the members that no address leads to, and updates the addresses in use.
    async fn follow(&mut self, listed: Vec<ListedMember>, probes: &mut Vec<Probe>) {
        if listed != self.listed {
            (self.listed, self.peers_due) = (listed, Instant::now());
        }
        self.note_routes(probes);
        let advertised = self
            .unrouted()
            .flat_map(|member| self.usable(&member.client_urls));
        let is_new = |address: &Member| probes.iter().all(|probe| probe.address != *address);
        let candidates = distinct(advertised.filter(is_new));
        let found = self.probe(candidates).await;
        probes.extend(found);
        self.note_routes(probes);

        let kept = probes.iter().filter(|probe| self.keeps(probe));
        let addresses: Vec<Member> = kept.map(|probe| probe.address.clone()).collect();
        if addresses != self.origin.addresses {
            let names: Vec<String> = addresses.iter().map(Member::to_string).collect();
            tracing::info!(addresses = names.join(","), "following the members of etcd");
        }
        self.members.set_addresses(&addresses);
        self.origin.addresses = addresses;
    }

    fn note_routes(&mut self, probes: &[Probe]) {
        self.routes
            .retain(|(_, member)| self.listed.contains(member));
        for (address, answer) in reached(probes) {
            self.routes.retain(|(known, _)| known != address);
            let member = self.listed.iter().find(|one| one.id == answer.member_id);
            self.routes
                .extend(member.map(|member| (address.clone(), member.clone())));
        }
    }

    /// An address that does not answer stays in use while it may still lead to a member.
    fn keeps(&self, Probe { address, outcome }: &Probe) -> bool {
        let may_return = || {
            self.routes.iter().any(|(known, _)| known == address)
                || self.is_advertised(address)
                || self.unrouted().next().is_some()
        };
        outcome.is_ok() || (self.origin.addresses.contains(address) && may_return())
    }

    async fn save(&mut self) {
        let (Some(folder), Some(&cluster_id)) =
            (self.origin.folder.clone(), self.members.cluster_id.get())
        else {
            return;
        };
        if self.saved == self.origin.addresses {
            return;
        }
        let remembered = Remembered {
            configured: self.origin.configured.clone(),
            cluster_id,
            addresses: self.origin.addresses.clone(),
        };
        let written = spawn_blocking(move || remembered.write(&folder)).await;
        match written.unwrap_or_else(|error| Err(error.into())) {
            Ok(()) => self.saved.clone_from(&self.origin.addresses),
            Err(error) => tracing::warn!(%error, "cannot store the addresses of etcd; retrying"),
        }
    }

    /// Returns the members that have started and to which no address is known to lead.
    fn unrouted(&self) -> impl Iterator<Item = &ListedMember> {
        self.listed.iter().filter(|member| {
            let is_routed = self.routes.iter().any(|(_, known)| known == *member);
            !is_routed && !member.client_urls.is_empty()
        })
    }

    /// Returns the addresses in `urls` that this node may use. Loopback means the member's own
    /// machine, which is known to be this one only if the configuration says the same.
    fn usable(&self, urls: &[String]) -> Vec<Member> {
        let is_local = self
            .origin
            .configured
            .members
            .iter()
            .all(Member::is_loopback);
        let addresses = urls
            .iter()
            .filter_map(|url| self.members.transport.address_in(url));
        let addresses = addresses.filter(|address| is_local || !address.is_loopback());
        addresses.take(URLS_MAX).collect()
    }

    fn is_advertised(&self, address: &Member) -> bool {
        let mut members = self.listed.iter();
        members.any(|member| self.usable(&member.client_urls).contains(address))
    }

    /// An address that no member advertises may be a load balancer for all of them.
    fn has_proxy(&self, probes: &[Probe]) -> bool {
        reached(probes).any(|(address, _)| !self.is_advertised(address))
    }

    /// Reports the members for which [`Self::judge`] has no address in use to report.
    fn unrouted_members(&self, probes: &[Probe]) -> Vec<Finding> {
        let mut findings = Vec::new();
        for member in self.listed.iter().filter(|one| one.client_urls.is_empty()) {
            findings.push(Condition::EtcdMemberUnreachable.found(
                format!("etcd member {:x} was added but has not started", member.id),
                "start it, or remove it with `etcdctl member remove`",
            ));
        }
        if self.has_proxy(probes) {
            return findings;
        }
        for member in self.unrouted() {
            let addresses = self.usable(&member.client_urls);
            if addresses
                .iter()
                .any(|one| self.origin.addresses.contains(one))
            {
                continue;
            }
            let probed = probes
                .iter()
                .find(|probe| addresses.contains(&probe.address));
            let failure = probed.and_then(|probe| probe.outcome.as_ref().err());
            let cause = failure.map_or(
                "is not an address that this node may use".to_owned(),
                Failure::to_string,
            );
            let (id, urls) = (member.id, quote(&member.client_urls.join(",")));
            findings.push(Condition::EtcdMemberUnreachable.found(
                format!("etcd member {id:x} advertises {urls}, which {cause}"),
                "check that it runs, and that its --advertise-client-urls has an https address that the nodes can reach",
            ));
        }
        findings
    }

    fn judge(&self, Probe { address, outcome }: &Probe) -> Option<Finding> {
        let certificate = format!("the certificate of etcd at {address}");
        let renew = "renew the member's --cert-file in place; nothing needs a restart";
        match outcome {
            Ok(answer) => announce(&certificate, answer.chain.expiry()?, renew),
            Err(Failure::Expired(until)) => announce(&certificate, *until, renew),
            Err(failure) if self.origin.addresses.contains(address) => {
                let cause = format!("etcd at {address} {failure}");
                Some(Condition::EtcdMemberUnreachable.found(cause, failure.remedy()))
            }
            Err(_)
                if self.origin.is_setting && self.origin.configured.members.contains(address) =>
            {
                let names: Vec<String> = self
                    .origin
                    .addresses
                    .iter()
                    .map(Member::to_string)
                    .collect();
                Some(Condition::EtcdEndpointOutdated.found(
                    format!("{address} in [cluster.etcd] endpoints no longer leads to a member"),
                    format!(
                        "set endpoints = \"{}\"; it takes effect at the next start",
                        names.join(",")
                    ),
                ))
            }
            Err(_) => None,
        }
    }

    /// Reads the certificates of the peer ports that this node can reach and verify.
    async fn inspect_peers(&mut self) {
        let mut tasks = Vec::new();
        for address in self
            .listed
            .iter()
            .flat_map(|one| self.usable(&one.peer_urls))
        {
            tasks.push(tokio::spawn(inspect_peer(
                Arc::clone(&self.members),
                address,
            )));
        }
        self.peer_findings.clear();
        for task in tasks {
            let finding = task.await.unwrap_or_default();
            self.peer_findings.extend(finding);
        }
        let pause = match self.peer_findings.is_empty() {
            true => PEER_PAUSE,
            false => PEER_RENEWAL_PAUSE,
        };
        self.peers_due = Instant::now() + pause;
    }
}

async fn inspect_peer(members: Arc<Members>, address: Member) -> Option<Finding> {
    let Transport::Tls(files) = &members.transport else {
        return None;
    };
    let until = match within(members.connect_timeout(), files.handshake(&address)).await {
        Ok((_, chain)) => chain.expiry()?,
        Err(Failure::Expired(until)) => until,
        Err(_) => return None,
    };
    let certificate = format!("the peer certificate of etcd at {address}");
    let renew = "renew the member's --peer-cert-file in place; nothing needs a restart";
    announce(&certificate, until, renew)
}

/// The status lists each alarm as `memberID:1 alarm:NOSPACE`, and needs no consensus.
fn alarms(errors: &[String]) -> Vec<Finding> {
    let raised = errors.iter().filter_map(|error| error.split_once("alarm:"));
    let raised: BTreeSet<&str> = raised.map(|(_, alarm)| alarm.trim()).collect();
    let findings = raised.into_iter().map(|alarm| {
        let next_step = match alarm {
            "NOSPACE" => Failure::Full.remedy(),
            "CORRUPT" => Failure::Corrupt.remedy(),
            _ => "see `etcdctl alarm list` and etcd's log",
        };
        let cause = format!("etcd has raised the alarm {}", quote(alarm));
        Condition::EtcdAlarm.found(cause, next_step)
    });
    findings.collect()
}

fn reached(probes: &[Probe]) -> impl Iterator<Item = (&Member, &Reached)> {
    probes
        .iter()
        .filter_map(|probe| Some((&probe.address, probe.outcome.as_ref().ok()?)))
}

/// Collects `items` in their order, without repetitions.
pub(crate) fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut collected = Vec::new();
    for item in items {
        if !collected.contains(&item) {
            collected.push(item);
        }
    }
    collected
}
