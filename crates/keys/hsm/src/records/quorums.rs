//! Counts votes, and decides how many admins must approve a change.

use std::collections::BTreeSet;

use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application::{Role, Service};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::Field;

use super::Records;
use crate::objects::Object;
use crate::policies::{OVERRIDE_QUORUM_MIN, Policies};
use crate::users::User;

impl Records {
    /// Returns the votes of `users`. Each signing key has one, however many users have it.
    pub(crate) fn count_votes(&self, users: impl Iterator<Item = u32>) -> usize {
        self.signing_keys(users).len()
    }

    fn signing_keys(&self, users: impl Iterator<Item = u32>) -> BTreeSet<&[u8]> {
        let keys = users.filter_map(|user| self.user(user)?.mfa_key.as_ref());
        keys.map(|key| key.public.spki()).collect()
    }

    fn users_with(&self, role: Role) -> impl Iterator<Item = u32> {
        let users = self.users.values().filter(move |user| user.role == role);
        users.map(|user| user.id)
    }

    /// Returns the votes of all admins.
    pub(crate) fn admin_votes(&self) -> usize {
        self.count_votes(self.users_with(Role::Admin))
    }

    /// Whether the admins can override the quorum of a key. Until they can, one admin can create
    /// another, and approve as both.
    pub(crate) fn can_admins_approve(&self) -> bool {
        self.admin_votes() >= OVERRIDE_QUORUM_MIN.into()
    }

    /// Checks that `user` would not share a vote by registering the key `spki`.
    ///
    /// # Errors
    /// [`ErrorCode::SigningKeyInUse`] if only other users with the same role have it.
    pub(crate) fn check_own_vote(&self, user: &User, spki: &[u8]) -> Result<(), ErrorCode> {
        let is_unchanged = self.signing_keys([user.id].into_iter()).contains(spki);
        match is_unchanged || !self.signing_keys(self.users_with(user.role)).contains(spki) {
            true => Ok(()),
            false => Err(ErrorCode::SigningKeyInUse),
        }
    }

    /// Returns a digest of who can approve changes of `key`: the signing keys of its users and of
    /// the admins, and the number of admins who override its quorum.
    pub(crate) fn approvers_digest(&self, key: &Object) -> [u8; 32] {
        let users = self.signing_keys(key.sharers().chain([key.owner]));
        let admins = self.signing_keys(self.users_with(Role::Admin));
        let mut encoded = vec![self.policies.needed_to_override()];
        for (role, keys) in [(Role::CryptoUser, users), (Role::Admin, admins)] {
            for spki in keys {
                role.write(&mut encoded);
                spki.write(&mut encoded);
            }
        }
        sha256(&[&encoded])
    }

    /// Whether any key has a quorum.
    pub(crate) fn has_quorum_key(&self) -> bool {
        self.objects.values().any(|key| key.is_quorum_key())
    }

    /// Whether the lockout policy `zeroize` is suspended. Anyone can send wrong passwords, so they
    /// must not destroy a key that one person may not destroy.
    pub(crate) fn suspends_zeroize_policy(&self) -> bool {
        self.is_protected || self.has_quorum_key()
    }

    /// Returns the fewest admins who must approve a command that endangers every key.
    pub(crate) fn needed_for_all_keys(&self) -> u8 {
        match self.has_quorum_key() {
            true => OVERRIDE_QUORUM_MIN,
            false => 0,
        }
    }

    /// Returns the approvals needed to change or delete another user, given by its id if it has
    /// one. A user's signing key is a vote in the quorums of the keys that it uses.
    pub(crate) fn needed_for_user(&self, user: Option<u32>) -> u8 {
        let mut keys = self.objects.values();
        match user.is_some_and(|user| keys.any(|key| key.is_quorum_key() && key.is_used_by(user))) {
            true => self.policies.needed_to_override(),
            false => self.policies.needed(Service::User),
        }
    }

    /// Returns the fewest admins who must approve a change of the cluster's admins or settings, for
    /// the sake of the keys that have a quorum. Keys count only once enough admins can approve,
    /// because a cluster could otherwise never get there.
    pub(crate) fn needed_for_settings(&self) -> u8 {
        match self.can_admins_approve() {
            true => self.needed_for_all_keys(),
            false => 0,
        }
    }

    /// Returns the approvals needed to choose the credentials of another admin, which are a vote in
    /// every quorum of admins.
    pub(crate) fn needed_for_admin(&self) -> u8 {
        self.policies.most_needed().max(self.needed_for_settings())
    }

    /// Returns the approvals needed to choose the credentials of another user, who has this role
    /// and, unless it is new, this id.
    pub(crate) fn needed_for_credentials(&self, role: Role, user: Option<u32>) -> u8 {
        match role {
            Role::Admin => self.needed_for_admin(),
            Role::CryptoUser => self.needed_for_user(user),
        }
    }

    /// Returns the approvals needed to delete another user, or its signing key.
    pub(crate) fn needed_for_removal(&self, role: Role, user: Option<u32>) -> u8 {
        match role {
            Role::Admin => self.needed_for_user(None).max(self.needed_for_settings()),
            Role::CryptoUser => self.needed_for_user(user),
        }
    }

    /// Returns the approvals that `user` needs to change its own signing key. A password alone must
    /// not yield a vote in the quorum of a key: an admin chose it, or an application stores it.
    pub(crate) fn needed_for_own_key(&self, user: &User) -> u8 {
        // A cluster whose admins cannot approve yet must be able to register its first signing keys.
        if self.needed_for_settings() == 0 {
            return 0;
        }
        let mut keys = self.objects.values();
        let is_guarded = keys.any(|key| key.is_quorum_key() && key.is_used_by(user.id));
        match user.role {
            Role::Admin => self.needed_for_admin(),
            Role::CryptoUser if is_guarded => self.policies.needed_to_override(),
            Role::CryptoUser => 0,
        }
    }

    /// Returns the approvals needed to replace the policies with `new`.
    pub(crate) fn needed_to_adopt(&self, new: &Policies) -> u8 {
        let mut needed = self.policies.needed_to_adopt(new);
        if self.policies.extends_tokens(new) {
            needed = needed.max(self.needed_for_all_keys());
        }
        match self.needed_for_settings() {
            // Admins who raised a quorum above their own number could not be removed.
            least @ 1.. if *new != self.policies => {
                needed.max(least).max(self.policies.highest_raised(new))
            }
            _ => needed,
        }
    }

    /// Returns the approvals needed to change mutual TLS, which can lock out every other client.
    pub(crate) fn needed_for_mtls(&self) -> u8 {
        let needed = self.policies.needed(Service::Cluster);
        needed.max(self.needed_for_settings())
    }

    /// Returns the approvals needed to zeroize an HSM, which may be the last one that has the keys.
    pub(crate) fn needed_for_zeroization(&self) -> u8 {
        let needed = self.policies.needed(Service::Cluster);
        needed.max(self.needed_for_all_keys())
    }

    /// Checks that every quorum of admins stays reachable without `user` as an approver.
    ///
    /// # Errors
    /// [`ErrorCode::TooFewApprovers`] if one does not.
    pub(crate) fn check_approvers_without(&self, user: &User) -> Result<(), ErrorCode> {
        let is_approver = user.role == Role::Admin && user.mfa_key.is_some();
        let others = self
            .users_with(Role::Admin)
            .filter(|other| *other != user.id);
        let remaining = self.count_votes(others);
        if is_approver && remaining < self.needed_for_admin().into() {
            return Err(ErrorCode::TooFewApprovers);
        }
        Ok(())
    }

    /// Whether a key that is shared with `user` can reach its quorum only with that user.
    pub(crate) fn completes_key_quorum(&self, user: u32) -> bool {
        let mut shared = self.objects.values().filter(|key| key.is_shared_with(user));
        shared.any(|key| {
            let users = 1 + self.existing_sharers(key.sharers()).len();
            let quorums =
                [Service::KeyManagement, Service::KeyUsage].map(|service| key.quorum(service));
            quorums.map(usize::from).contains(&users) || self.needs_vote_of(key, user)
        })
    }

    /// Whether the users of `key` have enough votes for one of its quorums only with `user`.
    pub(crate) fn needs_vote_of(&self, key: &Object, user: u32) -> bool {
        let users = || key.sharers().chain([key.owner]);
        let votes = self.count_votes(users());
        let quorums =
            [Service::KeyManagement, Service::KeyUsage].map(|service| key.quorum(service));
        quorums.map(usize::from).contains(&votes)
            && self.count_votes(users().filter(|other| *other != user)) < votes
    }
}
