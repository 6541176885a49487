//! What an application asks an HSM, through a channel that ends in both. The words are those of PKCS#11; the HSM knows no
//! sessions of it, but connections, and the application that they belong to. A command's number is never reused.

use strongroom_base::Secret;

use crate::attribute::Attributes;
use crate::mechanism::Parameter;
use crate::table::commands;
use crate::wire::List;

pub use crate::table::Command;

/// The version of this table. An HSM answers every application whose version is not above its own.
pub const VERSION: u16 = 1;
/// The most bytes that one command takes as data.
pub const DATA_LENGTH_MAX: usize = 60_000;
/// The most random bytes of one command.
pub const RANDOM_LENGTH_MAX: usize = 16_384;
/// The longest name of a user, in bytes.
pub const USER_NAME_LENGTH_MAX: usize = 31;
/// The longest password, in bytes.
pub const PASSWORD_LENGTH_MAX: usize = 32;
/// The shortest password, in bytes, but of an HSM for development.
pub const PASSWORD_LENGTH_MIN: usize = 8;
/// The same of an HSM for development.
pub const PASSWORD_LENGTH_MIN_IN_DEVELOPMENT: usize = 4;
/// How many wrong passwords lock a user.
pub const ATTEMPTS_MAX: u8 = 5;
/// The most people who must approve something.
pub const QUORUM_MAX: u8 = 8;
/// How long a token of approvals is good for, unless an admin says something else: 10 minutes.
pub const TOKEN_SECONDS: u16 = 600;
/// The longest that an admin may say: an hour.
pub const TOKEN_SECONDS_MAX: u16 = 3600;
/// The most trust anchors of a cluster.
pub const TRUST_ANCHORS_MAX: usize = 2;
/// The longest certificate of a trust anchor, in bytes.
pub const TRUST_ANCHOR_LENGTH_MAX: usize = 6980;
/// The bytes of a token: format (u16), service (u16), number (u32), key (u64), nonce (16 bytes), name of the user (32 bytes, filled
/// up with zeroes), seconds since the Unix epoch (u64), zero (u64).
pub const TOKEN_LENGTH: usize = 80;
/// The first number of a command that leaves nothing behind: who does not know whether it was carried out asks again.
const RETRYABLE_FROM: u8 = 64;

/// Whether a command may be sent again after its connection was lost.
pub fn is_retryable(command: u8) -> bool {
    command >= RETRYABLE_FROM
}

/// Whether a command makes, changes or uses keys.
pub fn is_key_command(command: u8) -> bool {
    matches!(command, 16..=32 | 80..)
}

crate::numbers! {
    /// What a user may do.
    Role: u8 {
        /// Makes and deletes users; uses no keys.
        Admin = 1,
        /// Makes keys and uses them.
        CryptoUser = 2,
    }
    /// What several people may have to approve (M of N).
    Service: u8 {
        /// To register one's key for approvals. This one approves itself.
        Registration = 1,
        /// Changes of trust anchors.
        Cluster = 2,
        /// Changes of users.
        User = 3,
        /// Changes of how many approvals are needed.
        Quorum = 4,
        /// Each use of a key that asks for approvals.
        KeyUsage = 5,
        /// Each change of such a key, and wrapping it or with it.
        KeyManagement = 6,
    }
    /// What an HSM does when an admin has shown too many wrong passwords.
    LockoutPolicy: u8 {
        /// It locks the admin.
        Lock = 0,
        /// It locks the admin, wipes itself and ends; the other HSMs of the cluster go on.
        Zeroize = 1,
    }
    /// What a key is used for in an operation of several parts.
    Purpose: u8 {
        /// Encrypts.
        Encrypt = 1,
        /// Decrypts.
        Decrypt = 2,
        /// Makes a signature or MAC.
        Sign = 3,
        /// Verifies a signature or MAC.
        Verify = 4,
    }
}

commands! {
    /// Sets the first password of the user `admin`. Anyone may, once.
    1 Activate<'a> {
        /// The password.
        password: &'a [u8],
    } -> ();
    /// Logs the application in, with all its connections.
    2 Login<'a> {
        /// The role of the user.
        role: Role,
        /// The name; case does not matter.
        name: &'a [u8],
        /// The password.
        password: &'a [u8],
    } -> LoginStatus;
    /// Logs the application out; its private session objects end. Succeeds without a login, too.
    3 Logout {} -> LoginStatus;
    /// Makes a user. For admins.
    4 CreateUser<'a> {
        /// The role.
        role: Role,
        /// The name: letters, digits, `_` and `-`.
        name: &'a [u8],
        /// The password.
        password: &'a [u8],
    } -> ();
    /// Deletes a user who owns no objects. For admins.
    5 DeleteUser<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
    } -> ();
    /// Sets the password of a user, and unlocks it. For admins, and for the user itself.
    6 ChangePassword<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
        /// The present password, of a user who changes its own; else empty.
        current: &'a [u8],
        /// The new one.
        password: &'a [u8],
    } -> ();
    /// Ends the login of a user whose password was right, and who needs more than that.
    7 VerifyMfa<'a> {
        /// An RSA signature over the challenge that came with the answer to Login.
        signature: &'a [u8],
    } -> LoginStatus;
    /// Gives a user a key for signatures, or takes it. For the user itself, and for admins.
    8 SetMfaKey<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
        /// An RSA public key of 2,048 bits, a DER SubjectPublicKeyInfo; empty to have none from now on.
        public: &'a [u8],
        /// Whether the user must sign when it logs in, besides approving things.
        is_for_login: bool,
        /// A signature of this key over the challenge or the token of [`Service::Registration`] that the application got last.
        signature: &'a [u8],
    } -> ();
    /// Says how many admins must approve something. For admins.
    9 SetQuorumValue {
        /// [`Service::User`], [`Service::Quorum`] or [`Service::Cluster`].
        service: Service,
        /// 2 to [`QUORUM_MAX`]; 0 and 1 if nobody need approve.
        value: u8,
    } -> ();
    /// Says what happens when an admin has shown too many wrong passwords. For admins.
    10 SetLockoutPolicy {
        /// What.
        policy: LockoutPolicy,
    } -> ();
    /// Wipes this HSM and ends it. For admins. Without any HSM left, nothing opens what the cluster stored but a backup.
    11 Zeroize {} -> ();
    /// Says for how many seconds tokens are good. For admins.
    12 SetTokenSeconds {
        /// From when they are made; 0 to leave it as it is.
        generated: u16,
        /// From the first approval on; 0 to leave it as it is.
        approved: u16,
    } -> ();
    /// Takes the certificate of an authority: programs with a certificate that it signed may connect. For admins.
    13 AddTrustAnchor<'a> {
        /// In DER.
        certificate: &'a [u8],
    } -> TrustAnchor;
    /// Forgets one. For admins.
    14 RemoveTrustAnchor {
        /// Its number.
        number: u8,
    } -> ();
    /// Says whether programs without such a certificate may still connect. For the user `admin`, over a connection that has shown one.
    15 SetMtlsEnforcement {
        /// Whether they may not.
        is_required: bool,
    } -> ();

    /// Makes an object of attributes, with key material if it is a key.
    16 CreateObject<'a> {
        /// Its attributes.
        template: Attributes<'a>,
    } -> Object;
    /// Makes another object of one.
    17 CopyObject<'a> {
        /// The object.
        object: u64,
        /// What shall be different.
        template: Attributes<'a>,
    } -> Object;
    /// Ends an object.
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
    /// Makes a secret key.
    20 GenerateKey<'a> {
        /// How.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The attributes of the key.
        template: Attributes<'a>,
    } -> Object;
    /// Makes a key pair.
    21 GenerateKeyPair<'a> {
        /// How.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The attributes of the public key.
        public: Attributes<'a>,
        /// Those of the private key.
        private: Attributes<'a>,
    } -> KeyPair;
    /// Makes a key of wrapped key material.
    22 UnwrapKey<'a> {
        /// How it was wrapped.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key that unwraps.
        unwrapping: u64,
        /// The wrapped key.
        wrapped: &'a [u8],
        /// The attributes of the new key.
        template: Attributes<'a>,
    } -> Object;
    /// Makes a key of another one.
    23 DeriveKey<'a> {
        /// How.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key that it comes from.
        base: u64,
        /// The attributes of the new key.
        template: Attributes<'a>,
    } -> Object;
    /// Makes a secret key, and what a private key restores it from.
    24 EncapsulateKey<'a> {
        /// How.
        mechanism: u32,
        /// The public key.
        public: u64,
        /// The attributes of the new key.
        template: Attributes<'a>,
    } -> Encapsulated;
    /// Restores a secret key.
    25 DecapsulateKey<'a> {
        /// How.
        mechanism: u32,
        /// The private key.
        private: u64,
        /// What the other side sent.
        ciphertext: &'a [u8],
        /// The attributes of the new key.
        template: Attributes<'a>,
    } -> Object;
    /// Lets another crypto user use a key. For its owner.
    26 ShareKey<'a> {
        /// The key.
        key: u64,
        /// The name of the crypto user.
        name: &'a [u8],
    } -> ();
    /// Ends that.
    27 UnshareKey<'a> {
        /// The key.
        key: u64,
        /// The name of the crypto user.
        name: &'a [u8],
    } -> ();
    /// Says whether a key may wrap those that only trusted keys wrap. For admins.
    28 SetTrusted {
        /// The key.
        key: u64,
        /// Whether it may.
        is_trusted: bool,
    } -> ();
    /// Wraps a key.
    29 WrapKey<'a> {
        /// How.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key that wraps.
        wrapping: u64,
        /// The key to be wrapped.
        key: u64,
    } -> Data;
    /// Seals a key for another cluster with the same root key: one was made of a backup of the other. For its owner, and for admins.
    30 ExportKeyReplica {
        /// The key.
        key: u64,
    } -> Replica;
    /// Takes in what [`ExportKeyReplica`] gave, for the same owner and the same others.
    31 ImportKeyReplica<'a> {
        /// What another cluster gave.
        sealed: &'a [u8],
    } -> Object;
    /// Begins an operation of several parts, for data longer than [`DATA_LENGTH_MAX`].
    32 InitOperation<'a> {
        /// For what.
        purpose: Purpose,
        /// How.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key.
        key: u64,
    } -> OperationStarted;
    /// Goes on with it.
    33 UpdateOperation<'a> {
        /// The operation.
        operation: u32,
        /// The next data.
        data: &'a [u8],
    } -> Data;
    /// Ends it.
    34 FinishOperation<'a> {
        /// The operation.
        operation: u32,
        /// The signature or MAC to verify; else empty.
        signature: &'a [u8],
    } -> Data;
    /// Forgets it.
    35 CancelOperation {
        /// The operation.
        operation: u32,
    } -> ();
    /// Random bytes for somebody to sign.
    40 NewChallenge {} -> Challenge;
    /// Something for others to approve, by signing its SHA-256. It ends when it was used, when the application logs out, and after the
    /// time that [`Policies`] say.
    41 NewToken {
        /// What they approve.
        service: Service,
        /// The key, if it is about one; else 0.
        key: u64,
    } -> Token;
    /// Hands over approvals. The next command of this application that needs them uses them up.
    42 ApproveToken<'a> {
        /// The token.
        data: &'a [u8],
        /// Who approved it.
        approvals: List<Approval<'a>>,
    } -> ();
    /// Forgets tokens of this application, or of all for admins.
    43 DeleteTokens {
        /// Whether those of others, too.
        all: bool,
    } -> ();
    /// Seals a user for another cluster, as [`ExportKeyReplica`] does keys. For admins.
    44 ExportUserReplica<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
    } -> Replica;
    /// Takes in what [`ExportUserReplica`] gave. The user has the password that it had there. For admins.
    45 ImportUserReplica<'a> {
        /// What another cluster gave.
        sealed: &'a [u8],
    } -> User;
    /// Ends some objects and crypto users of an HSM for development. For admins.
    46 ClearToken {} -> Cleared;
    /// Gives the token of an HSM for development another name. For admins.
    47 SetTokenLabel<'a> {
        /// The name, at most 32 bytes of UTF-8.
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

    /// Begins a connection: nothing else is answered before.
    64 Greet<'a> {
        /// The [`VERSION`] of the application.
        version: u16,
        /// A ticket of the application, to join its other connections; empty for the first.
        ticket: &'a [u8],
    } -> Greeting;
    /// Lists users. For everybody.
    65 ListUsers {
        /// Only those after this one; 0 for the first.
        after: u32,
    } -> Users;
    /// The objects that have all attributes of a template, with what they look like, by ascending handle.
    66 FindObjects<'a> {
        /// The template.
        template: Attributes<'a>,
        /// Only objects after this one; 0 for the first.
        after: u64,
    } -> Objects;
    /// What an object looks like now.
    67 GetObject {
        /// The object.
        object: u64,
    } -> Object;
    /// The secret attributes of a key that may be shown.
    68 RevealKey {
        /// The key.
        key: u64,
    } -> Revealed;
    /// Random bytes.
    69 GenerateRandom {
        /// How many, at most [`RANDOM_LENGTH_MAX`].
        length: u16,
    } -> Data;
    /// The tokens that there are: those of the user, or all for admins.
    70 ListTokens {} -> Tokens;
    /// What the cluster demands of its admins. For everybody.
    71 GetPolicies {} -> Policies;
    /// Who may use a key, and who must approve that. For those who see it.
    72 GetAccess {
        /// The key.
        key: u64,
    } -> Access;
    /// The keys of all users, by their handles alone. For admins.
    73 ListKeys {
        /// Only keys after this one; 0 for the first.
        after: u64,
    } -> Keys;
    /// Who may connect. For everybody.
    74 ListTrustAnchors {} -> TrustAnchors;
    /// Returns the state of the token that other applications can change. Needs no login.
    75 GetTokenState<'a> {
        /// The crypto user whose failed logins are reported.
        user: &'a [u8],
        /// The admin whose failed logins are reported.
        admin: &'a [u8],
    } -> TokenState;
    /// Whether a secret key's users can read the keys that are wrapped under it. For admins.
    76 ExposesWrappedKeys {
        /// The key.
        key: u64,
    } -> bool;
    /// Encrypts.
    80 Encrypt<'a> {
        /// How.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key.
        key: u64,
        /// The data, at most [`DATA_LENGTH_MAX`] bytes.
        data: &'a [u8],
    } -> Data;
    /// Decrypts.
    81 Decrypt<'a> {
        /// How.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key.
        key: u64,
        /// The data, at most [`DATA_LENGTH_MAX`] bytes.
        data: &'a [u8],
    } -> Data;
    /// Makes a signature or MAC. Mechanisms of RSA and ECDSA with a hash take the digest.
    82 Sign<'a> {
        /// How.
        mechanism: u32,
        /// The parameters of the mechanism.
        parameter: Parameter<'a>,
        /// The key.
        key: u64,
        /// The data, at most [`DATA_LENGTH_MAX`] bytes.
        data: &'a [u8],
    } -> Data;
    /// Verifies a MAC. Signatures need no key that is secret: applications verify them.
    83 Verify<'a> {
        /// How.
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
}

crate::message! {
    /// The answer to Greet.
    Greeting {
        /// The name of the cluster.
        label: String,
        /// What tells it from others: 16 hexadecimal digits.
        serial: String,
        /// Whether the HSM is for development, with short passwords.
        is_for_development: bool,
        /// Whether the user `admin` has a password.
        is_activated: bool,
        /// The certificate of the cluster in DER; empty without one.
        certificate: Vec<u8>,
        /// Who the application is.
        state: LoginStatus,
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
    /// Who an application is now.
    LoginStatus {
        /// Lets further connections join, here and at the cluster's other HSMs. A secret.
        ticket: Secret<Vec<u8>>,
        /// The role; nothing while nobody is logged in.
        role: List<Role>,
        /// The name of the user.
        name: String,
        /// What the user must sign before it is logged in, with [`VerifyMfa`]; empty where the password was enough.
        challenge: Vec<u8>,
    }
    /// A user.
    User {
        /// Its place among users.
        id: u32,
        /// The role.
        role: Role,
        /// The name.
        name: String,
        /// Whether wrong passwords locked it.
        is_locked: bool,
        /// Whether it must sign when it logs in.
        has_mfa: bool,
        /// Whether it has a key to approve things with.
        can_approve: bool,
    }
    /// The answer to ListUsers.
    Users {
        /// The users, by place.
        users: List<User>,
        /// Whether there are more.
        has_more: bool,
    }
    /// An object, and what it looked like when the answer was made.
    Object {
        /// Its handle.
        handle: u64,
        /// Its attributes but secret ones, as [`Attributes::read`] takes them.
        attributes: Vec<u8>,
    }
    /// The answer to FindObjects.
    Objects {
        /// The objects, by ascending handle.
        objects: List<Object>,
        /// Whether there are more.
        has_more: bool,
    }
    /// A new key pair.
    KeyPair {
        /// The public key.
        public: Object,
        /// The private key.
        private: Object,
    }
    /// A new key, and what restores it.
    Encapsulated {
        /// The key.
        key: Object,
        /// What the other side needs.
        ciphertext: Vec<u8>,
    }
    /// The secret attributes of a key.
    Revealed {
        /// As [`Attributes::read`] takes them.
        attributes: Secret<Vec<u8>>,
    }
    /// The answer to NewChallenge.
    Challenge {
        /// What is to be signed in place of a SHA-256 digest (PKCS #1 v1.5).
        digest: [u8; 32],
    }
    /// The answer to NewToken.
    Token {
        /// What it is about: [`TOKEN_LENGTH`] bytes, whose SHA-256 is to be signed.
        data: Vec<u8>,
    }
    /// Somebody's approval of a token.
    Approval<'a> {
        /// The role.
        role: Role,
        /// The name.
        name: &'a [u8],
        /// The signature over the token's SHA-256 (PKCS #1 v1.5).
        signature: &'a [u8],
    }
    /// A token that waits to be used.
    PendingToken {
        /// Whose it is.
        user: String,
        /// What it is for.
        service: Service,
        /// The key, or 0.
        key: u64,
        /// How many approvals it needs.
        needed: u8,
        /// How many it has.
        approvals: u8,
        /// For how many seconds it is still good.
        seconds: u16,
    }
    /// The answer to ListTokens.
    Tokens {
        /// The tokens, at most 255.
        tokens: List<PendingToken>,
    }
    /// The answer to GetPolicies.
    Policies {
        /// How many admins must approve changes of users; 0 if none.
        user: u8,
        /// The same for changes of these numbers.
        quorum: u8,
        /// The same for changes of trust anchors.
        cluster: u8,
        /// What wrong passwords of admins cost.
        lockout: LockoutPolicy,
        /// For how many seconds a token is good that nobody has approved.
        generated_seconds: u16,
        /// The same from its first approval on.
        approved_seconds: u16,
    }
    /// An authority whose certificates let programs connect.
    TrustAnchor {
        /// What tells it from the others.
        number: u8,
        /// Its certificate in DER.
        certificate: Vec<u8>,
    }
    /// The answer to ListTrustAnchors.
    TrustAnchors {
        /// The authorities.
        anchors: List<TrustAnchor>,
        /// Whether programs need a certificate.
        is_required: bool,
    }
    /// The answer to ClearToken.
    Cleared {
        /// Whether something was ended, and there may be more.
        has_more: bool,
    }
    /// Something that another cluster takes in, and nobody else can read.
    Replica {
        /// The bytes.
        sealed: Vec<u8>,
    }
    /// The answer to GetAccess.
    Access {
        /// The name of the crypto user who owns the key.
        owner: String,
        /// The names of those who may use it besides.
        shared_with: List<String>,
        /// How many of them must approve its changes; 0 if none.
        manage_quorum: u8,
        /// The same for its uses.
        use_quorum: u8,
    }
    /// A key as admins see it.
    Key {
        /// Its handle.
        handle: u64,
        /// Whether it may wrap those that only trusted keys wrap.
        is_trusted: bool,
    }
    /// The answer to ListKeys.
    Keys {
        /// The keys, by ascending handle.
        keys: List<Key>,
        /// Whether there are more.
        has_more: bool,
    }
    /// An operation of several parts.
    OperationStarted {
        /// Its number.
        operation: u32,
    }
    /// What came out.
    Data {
        /// The bytes.
        data: Secret<Vec<u8>>,
    }
}
