//! The application protocol: the commands that a client sends to an HSM over an end-to-end TLS
//! channel. It uses the terms of PKCS#11, except that the HSM has connections and applications
//! instead of sessions. Command numbers are never reused.

use strongroom_base::Secret;

use crate::attribute::Attributes;
use crate::mechanism::Parameter;
use crate::mode::Mode;
use crate::table::commands;
use crate::wire::List;

pub use crate::table::Command;

/// The protocol version. An HSM serves every client whose version is not above its own.
pub const VERSION: u16 = 1;
/// The maximum length of the data in one command, in bytes.
pub const DATA_LENGTH_MAX: usize = 60_000;
/// The maximum number of random bytes that one command returns.
pub const RANDOM_LENGTH_MAX: usize = 16_384;
/// The maximum length of a user name, in bytes.
pub const USER_NAME_LENGTH_MAX: usize = 31;
/// The maximum length of a password, in bytes.
pub const PASSWORD_LENGTH_MAX: usize = 32;
/// The minimum length of a password, in bytes.
pub const PASSWORD_LENGTH_MIN: usize = 8;
/// The minimum length of a password on a development HSM, in bytes.
pub const PASSWORD_LENGTH_MIN_IN_DEVELOPMENT: usize = 4;
/// The number of consecutive wrong passwords that locks a user out.
pub const ATTEMPTS_MAX: u8 = 5;
/// The crypto user that owns the keys of a custom key store.
pub const KEY_STORE_USER: &str = "kmsuser";
/// The highest quorum value.
pub const QUORUM_MAX: u8 = 8;
/// The default lifetime of a quorum token: 10 minutes.
pub const TOKEN_SECONDS: u16 = 600;
/// The longest lifetime that an admin may set: one hour.
pub const TOKEN_SECONDS_MAX: u16 = 3600;
/// The maximum number of trust anchors per cluster.
pub const TRUST_ANCHORS_MAX: usize = 2;
/// The maximum length of a trust anchor's certificate, in bytes.
pub const TRUST_ANCHOR_LENGTH_MAX: usize = 6980;
/// The length of a quorum token: format (u16), service (u16), number (u32), key (u64), nonce (16
/// bytes), user name (32 bytes, padded with zeros), seconds since the Unix epoch (u64), zero (u64).
pub const TOKEN_LENGTH: usize = 80;
/// The maximum length of the text of a request for approval, in bytes.
pub const REQUEST_LENGTH_MAX: usize = 8192;
/// Text in the subject of a cluster certificate, before a SHA-256 digest in lowercase hexadecimal
/// digits. [`Activate`] then accepts only the password with that digest. The certificate is public,
/// so that password must be random.
pub const ACTIVATION_MARK: &str = "Activation password SHA-256 ";
/// The `session` of a request whose client understands the status [`UNCOPIED`]. Applications have no
/// sessions, so the field is otherwise 0, and older HSMs ignore it.
pub const REPORT_UNCOPIED: u32 = 1;
/// The status of a successful change that the server could not copy to its backup journal. The
/// reply has its usual body.
pub const UNCOPIED: u16 = 0xffff;
/// Commands from this number on change no object, user or policy, so a client can resend one whose
/// outcome is unknown.
const RETRYABLE_FROM: u8 = 64;

/// Whether a command may be sent again after its connection was lost.
pub fn is_retryable(command: u8) -> bool {
    command >= RETRYABLE_FROM
}

/// Whether a command creates, modifies or uses keys.
pub fn is_key_command(command: u8) -> bool {
    matches!(command, 16..=32 | 36 | 80..=111)
}

crate::numbers! {
    /// The role of a user.
    Role: u8 {
        /// Manages users, and cannot use keys.
        Admin = 1,
        /// Creates and uses keys.
        CryptoUser = 2,
    }
    /// A group of commands that can require a quorum (M of N).
    Service: u8 {
        /// Registration of a user's signing key. A signature by that key approves it.
        Registration = 1,
        /// Changes to trust anchors, and zeroization.
        Cluster = 2,
        /// Changes to users.
        User = 3,
        /// Changes to quorum values and other policies.
        Quorum = 4,
        /// Each use of a key that has a quorum.
        KeyUsage = 5,
        /// Each change, export or deletion of a key that has a quorum. If its uses need approval
        /// too, also wrapping or unwrapping with it.
        KeyManagement = 6,
    }
    /// The reason that a signed request does not approve a command.
    Objection: u8 {
        /// It describes another change. The subject is the name of the first line that differs.
        OtherChange = 1,
        /// It has been used.
        Used = 2,
        /// It has expired.
        Expired = 3,
        /// It expires more than a day from now, so a clock is wrong.
        Postdated = 4,
        /// No user has registered a signature's key. The subject is the key's fingerprint.
        UnknownKey = 5,
        /// The subject has signed, and may not approve this command.
        NotAnApprover = 6,
        /// The subject's signature does not match the text.
        WrongSignature = 7,
        /// Too few have signed. The subject lists them.
        TooFew = 8,
        /// Too few have signed, because the users in the subject have one key, which counts once.
        SharedKey = 9,
        /// The cluster cannot record another used request until an earlier one expires.
        TooManyUsed = 10,
    }
    /// The action that an HSM takes when an admin has entered too many wrong passwords.
    LockoutPolicy: u8 {
        /// Lock the admin out.
        Lock = 0,
        /// Lock the admin out, zeroize this HSM and exit. The other HSMs of the cluster continue.
        Zeroize = 1,
    }
    /// The function of a multi-part operation.
    Purpose: u8 {
        /// Encryption.
        Encrypt = 1,
        /// Decryption.
        Decrypt = 2,
        /// Generation of a signature or MAC.
        Sign = 3,
        /// Verification of a MAC.
        Verify = 4,
    }
}

commands! {
    /// Creates the user `admin`. Needs no login, and succeeds only once.
    1 Activate<'a> {
        /// The password.
        password: &'a [u8],
    } -> ();
    /// Logs the application in, with all its connections.
    2 Login<'a> {
        /// The role of the user.
        role: Role,
        /// The user name, which is case-insensitive.
        name: &'a [u8],
        /// The password.
        password: &'a [u8],
    } -> LoginStatus;
    /// Logs the application out and destroys its private session objects. Also succeeds without a
    /// login.
    3 Logout {} -> LoginStatus;
    /// Creates a user. Admins only.
    4 CreateUser<'a> {
        /// The role.
        role: Role,
        /// The name: letters, digits, `_` and `-`.
        name: &'a [u8],
        /// The password.
        password: &'a [u8],
    } -> ();
    /// Deletes a user who owns no objects. Admins only.
    5 DeleteUser<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
    } -> ();
    /// Sets a user's password and clears its lockout. Users may change their own, and admins any.
    6 ChangePassword<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
        /// The current password if users change their own, and empty otherwise.
        current: &'a [u8],
        /// The new password.
        password: &'a [u8],
    } -> ();
    /// Completes a login that requires MFA.
    7 VerifyMfa<'a> {
        /// An RSA signature over the challenge in the reply to [`Login`].
        signature: &'a [u8],
    } -> LoginStatus;
    /// Registers or removes a user's key for MFA and approvals. Users may set their own, and admins
    /// any. A key that can vote in the quorum of a key needs the approval of admins.
    8 SetMfaKey<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
        /// A 2,048-bit RSA public key as a DER SubjectPublicKeyInfo, or empty to remove the key.
        public: &'a [u8],
        /// Whether logins also require a signature by this key.
        is_for_login: bool,
        /// A signature by this key over the application's latest challenge or
        /// [`Service::Registration`] token.
        signature: &'a [u8],
    } -> ();
    /// Sets the number of admins who must approve the commands of a service. Admins only.
    9 SetQuorumValue {
        /// [`Service::User`], [`Service::Quorum`] or [`Service::Cluster`].
        service: Service,
        /// 2 to [`QUORUM_MAX`], or 0 or 1 to require no approval.
        value: u8,
    } -> ();
    /// Sets the lockout policy. Admins only.
    10 SetLockoutPolicy {
        /// The new policy.
        policy: LockoutPolicy,
    } -> ();
    /// Zeroizes this HSM, which then exits. Admins only. Once no HSM remains, the cluster's data
    /// can be recovered only from a backup.
    11 Zeroize {} -> ();
    /// Sets the lifetimes of quorum tokens. Admins only.
    12 SetTokenSeconds {
        /// Seconds from the creation of a token, or 0 to keep the current value.
        generated: u16,
        /// Seconds from its first approval, or 0 to keep the current value.
        approved: u16,
    } -> ();
    /// Registers a CA certificate for verifying client certificates. Admins only.
    13 AddTrustAnchor<'a> {
        /// The certificate in DER.
        certificate: &'a [u8],
    } -> TrustAnchor;
    /// Deregisters a trust anchor. Admins only.
    14 RemoveTrustAnchor {
        /// The number of the trust anchor.
        number: u8,
    } -> ();
    /// Enables or disables mTLS enforcement. Only the user `admin` may, over a connection with a
    /// valid client certificate.
    15 SetMtlsEnforcement {
        /// Whether clients must present a certificate.
        is_required: bool,
    } -> ();

    /// Creates an object from a template, which for a key includes its key material.
    16 CreateObject<'a> {
        /// The attributes of the new object.
        template: Attributes<'a>,
    } -> Object;
    /// Copies an object.
    17 CopyObject<'a> {
        /// The object.
        object: u64,
        /// The attributes to change in the copy.
        template: Attributes<'a>,
    } -> Object;
    /// Destroys an object.
    18 DestroyObject {
        /// The object.
        object: u64,
    } -> ();
    /// Changes attributes of an object.
    19 SetAttributes<'a> {
        /// The object.
        object: u64,
        /// The new values.
        template: Attributes<'a>,
    } -> Object;
    /// Generates a secret key.
    20 GenerateKey<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The attributes of the key.
        template: Attributes<'a>,
    } -> Object;
    /// Generates a key pair.
    21 GenerateKeyPair<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The attributes of the public key.
        public: Attributes<'a>,
        /// The attributes of the private key.
        private: Attributes<'a>,
    } -> KeyPair;
    /// Unwraps a key.
    22 UnwrapKey<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The unwrapping key.
        unwrapping: u64,
        /// The wrapped key.
        wrapped: &'a [u8],
        /// The attributes of the new key.
        template: Attributes<'a>,
    } -> Object;
    /// Derives a key from a base key.
    23 DeriveKey<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The base key.
        base: u64,
        /// The attributes of the new key.
        template: Attributes<'a>,
    } -> Object;
    /// Generates a secret key and its encapsulation under a public key.
    24 EncapsulateKey<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The public key.
        public: u64,
        /// The attributes of the new key.
        template: Attributes<'a>,
    } -> Encapsulated;
    /// Recovers an encapsulated secret key.
    25 DecapsulateKey<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The private key.
        private: u64,
        /// The encapsulation.
        ciphertext: &'a [u8],
        /// The attributes of the new key.
        template: Attributes<'a>,
    } -> Object;
    /// Shares a key with another crypto user. Owner only.
    26 ShareKey<'a> {
        /// The key.
        key: u64,
        /// The name of the crypto user.
        name: &'a [u8],
    } -> ();
    /// Stops sharing a key with a crypto user. Owner only.
    27 UnshareKey<'a> {
        /// The key.
        key: u64,
        /// The name of the crypto user.
        name: &'a [u8],
    } -> ();
    /// Sets `CKA_TRUSTED`, which lets a key wrap those with `CKA_WRAP_WITH_TRUSTED`. Admins only.
    28 SetTrusted {
        /// The key.
        key: u64,
        /// The new value.
        is_trusted: bool,
    } -> ();
    /// Wraps a key.
    29 WrapKey<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The wrapping key.
        wrapping: u64,
        /// The key to be wrapped.
        key: u64,
    } -> Data;
    /// Seals a key for a cloned cluster, which has the same root key. Its owner and admins only.
    /// A key with a quorum needs [`ExportKeyReplicaTo`].
    30 ExportKeyReplica {
        /// The key.
        key: u64,
    } -> Replica;
    /// Imports a key replica, with the same owner and sharers.
    31 ImportKeyReplica<'a> {
        /// The reply to [`ExportKeyReplica`] or [`ExportKeyReplicaTo`] from the other cluster.
        sealed: &'a [u8],
    } -> Object;
    /// Starts a multi-part operation, for data longer than [`DATA_LENGTH_MAX`].
    32 InitOperation<'a> {
        /// The function to perform.
        purpose: Purpose,
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key.
        key: u64,
    } -> OperationStarted;
    /// Processes the next part of a multi-part operation.
    33 UpdateOperation<'a> {
        /// The operation.
        operation: u32,
        /// The next part.
        data: &'a [u8],
    } -> Data;
    /// Finishes a multi-part operation.
    34 FinishOperation<'a> {
        /// The operation.
        operation: u32,
        /// The MAC or GCM tag to verify, or empty.
        signature: &'a [u8],
    } -> Data;
    /// Cancels a multi-part operation.
    35 CancelOperation {
        /// The operation.
        operation: u32,
    } -> ();
    /// Like [`ExportKeyReplica`], but only one cluster can import the replica.
    36 ExportKeyReplicaTo<'a> {
        /// The key.
        key: u64,
        /// The ID of that cluster.
        destination: &'a [u8],
    } -> Replica;
    /// Generates a random challenge for [`SetMfaKey`].
    40 NewChallenge {} -> Challenge;
    /// Generates a quorum token, which users approve by signing its SHA-256. It is valid until it
    /// is used, the application logs out or the lifetime in [`Policies`] has passed.
    41 NewToken {
        /// The service to approve.
        service: Service,
        /// The key for a key service, and 0 otherwise.
        key: u64,
    } -> Token;
    /// Submits approvals. The application's next command that needs them consumes the token.
    42 ApproveToken<'a> {
        /// The token.
        data: &'a [u8],
        /// The signatures of the approvers.
        approvals: List<Approval<'a>>,
    } -> ();
    /// Deletes the application's quorum tokens.
    43 DeleteTokens {
        /// Whether to delete the tokens of all applications. Admins only.
        all: bool,
    } -> ();
    /// Seals a user for a cloned cluster. Admins only.
    44 ExportUserReplica<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
    } -> Replica;
    /// Imports a user replica, including its password. Admins only.
    45 ImportUserReplica<'a> {
        /// The reply to [`ExportUserReplica`] from the other cluster.
        sealed: &'a [u8],
    } -> User;
    /// Deletes one batch of the objects and crypto users of a development HSM. Admins only.
    46 ClearToken {} -> Cleared;
    /// Sets the token label of a development HSM. Admins only.
    47 SetTokenLabel<'a> {
        /// The label: at most 32 bytes of UTF-8.
        label: &'a [u8],
    } -> ();
    /// Verifies the password of the logged-in user again, and permits one use of a key with
    /// `CKA_ALWAYS_AUTHENTICATE`. Wrong passwords count as they do for [`Login`].
    48 Reauthenticate<'a> {
        /// The key.
        key: u64,
        /// The password.
        password: &'a [u8],
    } -> ();
    /// Clears a user's failed attempts. Its password, logins and tickets stay valid. Admins only.
    49 UnlockUser<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
    } -> ();
    /// Composes the request that approves one command of the caller, and executes nothing.
    50 NewRequest<'a> {
        /// The number of the command.
        command: u8,
        /// Its encoded fields.
        body: &'a [u8],
    } -> RequestText;
    /// Checks a signed request against a command. If there is no objection, that command of this
    /// application succeeds once. A later request replaces this one.
    51 SubmitRequest<'a> {
        /// The number of the command.
        command: u8,
        /// Its encoded fields.
        body: &'a [u8],
        /// The reply to [`NewRequest`].
        text: String,
        /// The signatures of the approvers.
        signatures: List<RequestSignature<'a>>,
    } -> Verdict;

    /// Opens a connection. Every other command fails before it.
    64 Greet<'a> {
        /// The client's protocol [`VERSION`].
        version: u16,
        /// A ticket to join an existing application, or empty to start a new one.
        ticket: &'a [u8],
    } -> Greeting;
    /// Lists users. Needs no login.
    65 ListUsers {
        /// The id of the last user on the previous page, or 0.
        after: u32,
    } -> Users;
    /// Returns the objects that match a template, with their attributes, by ascending handle.
    66 FindObjects<'a> {
        /// The template.
        template: Attributes<'a>,
        /// The last handle on the previous page, or 0.
        after: u64,
    } -> Objects;
    /// Returns the current attributes of an object.
    67 GetObject {
        /// The object.
        object: u64,
    } -> Object;
    /// Returns the key material of an extractable key that is not sensitive.
    68 RevealKey {
        /// The key.
        key: u64,
    } -> Revealed;
    /// Generates random bytes.
    69 GenerateRandom {
        /// The number of bytes, at most [`RANDOM_LENGTH_MAX`].
        length: u16,
    } -> Data;
    /// Lists the user's pending quorum tokens, or those of all users for an admin.
    70 ListTokens {} -> Tokens;
    /// Returns the cluster's policies. Needs no login.
    71 GetPolicies {} -> Policies;
    /// Returns the owner, sharers and quorums of a key that the caller can see.
    72 GetAccess {
        /// The key.
        key: u64,
    } -> Access;
    /// Lists the handles of all users' keys. Admins only.
    73 ListKeys {
        /// The last handle on the previous page, or 0.
        after: u64,
    } -> Keys;
    /// Lists the trust anchors. Needs no login.
    74 ListTrustAnchors {} -> TrustAnchors;
    /// Returns the state of the token that other applications can change. Needs no login.
    75 GetTokenState<'a> {
        /// The crypto user whose failed logins are reported.
        user: &'a [u8],
        /// The admin whose failed logins are reported.
        admin: &'a [u8],
    } -> TokenState;
    /// Returns whether a key's users may be able to read the keys wrapped under it. Admins
    /// only.
    76 ExposesWrappedKeys {
        /// The key.
        key: u64,
    } -> bool;
    /// Marks the application as a service that logs in unattended. Its logins cannot lock the user
    /// out. Its other commands fail with `UserNotLoggedIn` without a login, and with `PinLocked`
    /// while the user is locked out. Needs no login.
    77 GuardLogin {
        /// A login fails with `PinLocked`, and is not counted, once the user has this many failed
        /// attempts. Below [`ATTEMPTS_MAX`].
        attempts_max: u8,
    } -> ();
    /// Counts the applications on this HSM that are logged in as the caller's user, without those
    /// that sent [`GuardLogin`].
    78 CountLogins {} -> u32;
    /// Finds a token object that matches a template and belongs to one of some crypto users. The
    /// objects that other users share add nothing to the reply.
    79 FindOwned<'a> {
        /// The template.
        template: Attributes<'a>,
        /// The names of the users, separated by commas.
        owners: &'a [u8],
    } -> Owned;
    /// Encrypts data in a single part.
    80 Encrypt<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key.
        key: u64,
        /// The data, at most [`DATA_LENGTH_MAX`] bytes.
        data: &'a [u8],
    } -> Data;
    /// Decrypts data in a single part.
    81 Decrypt<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key.
        key: u64,
        /// The data, at most [`DATA_LENGTH_MAX`] bytes.
        data: &'a [u8],
    } -> Data;
    /// Generates a signature or MAC. RSA and ECDSA mechanisms that name a hash take the digest.
    82 Sign<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key.
        key: u64,
        /// The data, at most [`DATA_LENGTH_MAX`] bytes.
        data: &'a [u8],
    } -> Data;
    /// Verifies a MAC. Clients verify signatures themselves, because that needs no secret.
    83 Verify<'a> {
        /// The mechanism.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key.
        key: u64,
        /// The data, at most [`DATA_LENGTH_MAX`] bytes.
        data: &'a [u8],
        /// The MAC.
        signature: &'a [u8],
    } -> ();

    /// Returns the cluster's mode. Needs no login. An HSM without this command is unrestricted.
    120 GetMode {} -> Mode;
    /// Returns the token label of a restored cluster's original. Needs no login.
    121 GetInheritedLabel {} -> InheritedLabel;
}

crate::message! {
    /// The reply to Greet.
    Greeting {
        /// The token label.
        label: String,
        /// The cluster's serial number: 16 hexadecimal digits.
        serial: String,
        /// Whether this is a development HSM, which allows short passwords.
        is_for_development: bool,
        /// Whether the cluster has an admin.
        is_activated: bool,
        /// The cluster certificate in DER, or empty.
        certificate: Vec<u8>,
        /// The application's login status.
        state: LoginStatus,
    }
    /// The reply to GetInheritedLabel.
    InheritedLabel {
        /// The label, or empty if the cluster has inherited none.
        label: String,
        /// When the cluster was created, in milliseconds since the Unix epoch.
        created: i64,
    }
    /// The reply to GetTokenState.
    TokenState {
        /// The label of the token.
        label: String,
        /// Whether the cluster has an admin.
        is_activated: bool,
        /// The role of the application's login; empty without a valid one.
        role: List<Role>,
        /// The name of the logged-in user; empty without a valid login.
        name: String,
        /// Failed logins of the crypto user since its last successful one; 0 for an unknown name.
        user_attempts: u8,
        /// The same for the admin.
        admin_attempts: u8,
    }
    /// The login status of an application.
    LoginStatus {
        /// A secret with which further connections join the application, on any HSM of the cluster.
        ticket: Secret<Vec<u8>>,
        /// The user's role, or empty without a login.
        role: List<Role>,
        /// The name of the user.
        name: String,
        /// The challenge to sign for [`VerifyMfa`], or empty if the password was sufficient.
        challenge: Vec<u8>,
    }
    /// A user.
    User {
        /// The position in the list of users.
        id: u32,
        /// The role.
        role: Role,
        /// The name.
        name: String,
        /// Whether wrong passwords have locked the user out.
        is_locked: bool,
        /// Whether logins require MFA.
        has_mfa: bool,
        /// Whether the user has a key for approvals.
        can_approve: bool,
    }
    /// The reply to ListUsers.
    Users {
        /// The users, by ascending id.
        users: List<User>,
        /// Whether there are more.
        has_more: bool,
    }
    /// An object with its attributes at the time of the reply.
    Object {
        /// Its handle.
        handle: u64,
        /// All attributes except key material, encoded for [`Attributes::read`].
        attributes: Vec<u8>,
    }
    /// The reply to FindObjects.
    Objects {
        /// The objects, by ascending handle.
        objects: List<Object>,
        /// Whether there are more.
        has_more: bool,
    }
    /// The reply to FindOwned.
    Owned {
        /// The first match, if there is one.
        first: List<Object>,
        /// The owners of the first two matches.
        owners: List<String>,
    }
    /// A new key pair.
    KeyPair {
        /// The public key.
        public: Object,
        /// The private key.
        private: Object,
    }
    /// A new key and its encapsulation.
    Encapsulated {
        /// The key.
        key: Object,
        /// The encapsulation, for the holder of the private key.
        ciphertext: Vec<u8>,
    }
    /// The key material of a key.
    Revealed {
        /// The attributes, encoded for [`Attributes::read`].
        attributes: Secret<Vec<u8>>,
    }
    /// The reply to NewChallenge.
    Challenge {
        /// The value to sign as if it were a SHA-256 digest (PKCS #1 v1.5).
        digest: [u8; 32],
    }
    /// The reply to NewToken.
    Token {
        /// The token: [`TOKEN_LENGTH`] bytes, whose SHA-256 approvers sign.
        data: Vec<u8>,
    }
    /// One user's approval of a token.
    Approval<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
        /// The signature over the token's SHA-256 (PKCS #1 v1.5).
        signature: &'a [u8],
    }
    /// The reply to NewRequest.
    RequestText {
        /// The text that approvers sign, or empty if the command needs no approval.
        text: String,
    }
    /// One approver's signature over a request.
    RequestSignature<'a> {
        /// The SHA-256 of the approver's SubjectPublicKeyInfo.
        key: [u8; 32],
        /// The signature over the SHA-256 of the text (PKCS #1 v1.5).
        value: &'a [u8],
    }
    /// The reply to SubmitRequest.
    Verdict {
        /// The reason for a refusal, or empty if the request is accepted.
        refusal: List<Refusal>,
    }
    /// The refusal of a signed request.
    #[derive(Debug, PartialEq, Eq)]
    Refusal {
        /// The reason.
        objection: Objection,
        /// The line, key or users that the objection names, or empty.
        subject: String,
        /// The number of approvals required, if there are too few.
        needed: u8,
    }
    /// A quorum token that has not been used.
    PendingToken {
        /// The user who requested it.
        user: String,
        /// The service that it covers.
        service: Service,
        /// The key, or 0.
        key: u64,
        /// The number of approvals required.
        needed: u8,
        /// The number of approvals submitted.
        approvals: u8,
        /// The remaining lifetime.
        seconds: u16,
    }
    /// The reply to ListTokens.
    Tokens {
        /// The tokens, at most 255.
        tokens: List<PendingToken>,
    }
    /// The reply to GetPolicies.
    Policies {
        /// The quorum of [`Service::User`], or 0.
        user: u8,
        /// The quorum of [`Service::Quorum`], or 0.
        quorum: u8,
        /// The quorum of [`Service::Cluster`], or 0.
        cluster: u8,
        /// The lockout policy.
        lockout: LockoutPolicy,
        /// The lifetime of a token without approvals.
        generated_seconds: u16,
        /// The lifetime of a token from its first approval.
        approved_seconds: u16,
    }
    /// A CA certificate for verifying client certificates.
    TrustAnchor {
        /// The number that identifies it.
        number: u8,
        /// Its certificate in DER.
        certificate: Vec<u8>,
    }
    /// The reply to ListTrustAnchors.
    TrustAnchors {
        /// The trust anchors.
        anchors: List<TrustAnchor>,
        /// Whether clients must present a certificate.
        is_required: bool,
    }
    /// The reply to ClearToken.
    Cleared {
        /// Whether anything was deleted, in which case more may remain.
        has_more: bool,
    }
    /// A key or user that only a cloned cluster can open.
    Replica {
        /// The sealed replica.
        sealed: Vec<u8>,
    }
    /// The reply to GetAccess.
    Access {
        /// The name of the crypto user who owns the key.
        owner: String,
        /// The names of the users that the key is shared with.
        shared_with: List<String>,
        /// The quorum of [`Service::KeyManagement`], or 0.
        manage_quorum: u8,
        /// The quorum of [`Service::KeyUsage`], or 0.
        use_quorum: u8,
    }
    /// A key as admins see it.
    Key {
        /// Its handle.
        handle: u64,
        /// The value of `CKA_TRUSTED`.
        is_trusted: bool,
    }
    /// The reply to ListKeys.
    Keys {
        /// The keys, by ascending handle.
        keys: List<Key>,
        /// Whether there are more.
        has_more: bool,
    }
    /// The reply to InitOperation.
    OperationStarted {
        /// The id of the operation.
        operation: u32,
    }
    /// The output of an operation.
    Data {
        /// The bytes.
        data: Secret<Vec<u8>>,
    }
}
