//! The commands that the service sends to its key process. A command's number is never reused.

use std::time::Duration;

use strongroom_base::Secret;

use crate::key::{Attributes, MaterialId, Spec, State};
use crate::scheme::{EncryptionScheme, SignatureInput, SignatureScheme};
use crate::slot::{Challenge, Proof, Proven, SlotChange};
use crate::status::{SealKind, Status};
use crate::table::commands;
use crate::wire::{Field, List, Malformed, Reader};

pub use crate::table::Command;

commands! {
    /// Returns the status of the key process. Available in every phase.
    1 GetStatus {} -> Status;
    /// Creates a domain. Available only in the phase Empty. It takes effect with Confirm, whose
    /// reply carries the shares.
    2 Initialize<'a> {
        /// How to seal the root key.
        kind: SealKind,
        /// The number of shares needed to unseal, 2 to `shares`; 0 unless the kind is Shares.
        threshold: u8,
        /// The number of shares to generate, at most 16; 0 unless the kind is Shares.
        shares: u8,
        /// The key file's 32 bytes or the passphrase, encrypted to the exchange key
        /// ([`PURPOSE_UNSEAL`]); empty for Shares.
        secret: &'a [u8],
        /// The X25519 key to which the shares are sealed ([`PURPOSE_SHARE`]).
        recipient: [u8; 32],
    } -> PendingChange;
    /// Loads the contents of `hsm.seal`. Available only in the phase Empty.
    3 LoadSeal<'a> {
        /// The file's bytes.
        seal: &'a [u8],
    } -> ();
    /// Submits an unseal secret. Available only in the phase Sealed.
    4 Unseal<'a> {
        /// A key file, passphrase or single share, encrypted to the exchange key
        /// ([`PURPOSE_UNSEAL`]).
        secret: &'a [u8],
    } -> UnsealProgress;
    /// Reports that the seal of this version is durable, so that the pending change takes effect.
    5 Confirm {
        /// The version that PendingChange named.
        version: u64,
    } -> Confirmed;
    /// Drops the pending change of this version.
    6 Abandon {
        /// The version that PendingChange named.
        version: u64,
    } -> ();
    /// Adds a domain key of the next epoch and makes it current.
    7 RotateDomain {} -> PendingChange;
    /// Deletes the domain key of an epoch that is not current. Its tokens can never be opened
    /// again.
    8 RetireEpoch {
        /// The epoch.
        epoch: u32,
    } -> PendingChange;
    /// Returns the keys with which the service encrypts, names and hashes its records. Available in
    /// the phase Open, even before the store matches its anchor.
    9 GetStoreKeys {} -> StoreKeys;
    /// Issues the statement for a commit that takes the store from the position `base` to this
    /// root. `base` must be the last position known to be committed, or one issued since.
    10 AdvanceAnchor {
        /// The sequence number of the store's current position.
        base: u64,
        /// The root of the store after the commit.
        root: [u8; 32],
    } -> Anchored;
    /// Compares the store with its anchor. Until they match, every command on a token is refused.
    11 CheckAnchor<'a> {
        /// The state of the store and the anchor.
        found: Found<'a>,
    } -> Checked;
    /// Accepts a store that does not match its anchor, and begins the next anchor epoch. Available
    /// only in the phase Open, while the store is not anchored.
    13 AcceptAnchor<'a> {
        /// The state of the store and the anchor, for which CheckAnchor must find a mismatch.
        found: Found<'a>,
        /// The sequence of the store's statement, 0 when it has none.
        sequence: u64,
    } -> Anchored;
    /// Adopts the domain keys from a later seal of the open domain, which another node's key
    /// process wrote. Sending the current seal changes nothing, and an earlier one is refused.
    14 AdoptSeal<'a> {
        /// The content of `hsm.seal`, already durable.
        seal: &'a [u8],
    } -> ();

    /// Generates key material and wraps it. Slow for RSA.
    16 GenerateKey<'a> {
        /// The key's attributes. The origin must be Generated, and the usage must not have a
        /// generation command of its own.
        attributes: Attributes<'a>,
    } -> NewKey;
    /// Wraps the same material with another state and the next version.
    17 SetState<'a> {
        /// The key.
        token: &'a [u8],
        /// Its new state.
        state: State,
    } -> Token;
    /// Wraps the same material under the current epoch.
    18 Rewrap<'a> {
        /// The key.
        token: &'a [u8],
    } -> Token;
    /// Returns the public key of an asymmetric key.
    19 GetPublicKey<'a> {
        /// The key.
        token: &'a [u8],
    } -> PublicKey;
    /// Wraps the same material of the same identity for another placement, version 1.
    20 Replicate<'a> {
        /// The key.
        token: &'a [u8],
        /// The placement of the new token.
        placement: &'a [u8],
        /// The state of the new token.
        state: State,
    } -> Token;
    /// Generates a key pair for importing key material. Slow for RSA.
    21 GenerateWrappingKey<'a> {
        /// The pair's attributes: the usage Unwrap, an RSA spec or Sm2, the identity of the key to
        /// import, and the expiry time.
        attributes: Attributes<'a>,
    } -> NewWrappingKey;
    /// Imports key material that is wrapped under the public key of a wrapping key.
    22 ImportKey<'a> {
        /// The wrapping key: of the same owner, identity and placement as the new key.
        wrapping: &'a [u8],
        /// The wrapped material: raw bytes of a Symmetric or Hmac key, the seed of an ML-DSA key, the text of a
        /// signing secret, else a PKCS#8 PrivateKeyInfo.
        wrapped: &'a [u8],
        /// The key's attributes. The origin must be Imported.
        attributes: Attributes<'a>,
    } -> NewKey;

    /// Encrypts at most [`PLAINTEXT_LENGTH_MAX`] bytes.
    32 Encrypt<'a> {
        /// The key.
        token: &'a [u8],
        /// The algorithm, which must suit the key.
        scheme: EncryptionScheme,
        /// The canonical encryption context; empty unless the scheme is Symmetric.
        context: &'a [u8],
        /// The plaintext.
        plaintext: &'a [u8],
    } -> Ciphertext;
    /// Decrypts a ciphertext from Encrypt, ReEncrypt or a data key command, or one that was made
    /// elsewhere with the public key.
    33 Decrypt<'a> {
        /// The key.
        token: &'a [u8],
        /// The algorithm, which must suit the key.
        scheme: EncryptionScheme,
        /// The canonical encryption context; empty unless the scheme is Symmetric.
        context: &'a [u8],
        /// The ciphertext.
        ciphertext: &'a [u8],
        /// The recipient's public key, or empty (see [`RECIPIENT_LENGTH_MAX`]).
        recipient: &'a [u8],
    } -> Plaintext;
    /// Decrypts under one key and encrypts under another; the plaintext stays inside.
    34 ReEncrypt<'a> {
        /// The key that decrypts.
        source: &'a [u8],
        /// The decryption algorithm.
        source_scheme: EncryptionScheme,
        /// Its canonical encryption context.
        source_context: &'a [u8],
        /// The ciphertext.
        ciphertext: &'a [u8],
        /// The key that encrypts.
        destination: &'a [u8],
        /// The encryption algorithm.
        destination_scheme: EncryptionScheme,
        /// Its canonical encryption context.
        destination_context: &'a [u8],
    } -> Ciphertext;
    /// Generates a data key, and returns it both in plaintext and encrypted.
    35 GenerateDataKey<'a> {
        /// The key.
        token: &'a [u8],
        /// The canonical encryption context.
        context: &'a [u8],
        /// 1 to [`DATA_KEY_LENGTH_MAX`] bytes.
        length: u16,
        /// The recipient's public key, or empty (see [`RECIPIENT_LENGTH_MAX`]).
        recipient: &'a [u8],
    } -> DataKey;
    /// Generates a data key, and returns it only encrypted.
    36 GenerateDataKeyWithoutPlaintext<'a> {
        /// The key.
        token: &'a [u8],
        /// The canonical encryption context.
        context: &'a [u8],
        /// 1 to [`DATA_KEY_LENGTH_MAX`] bytes.
        length: u16,
    } -> Ciphertext;
    /// Generates random bytes.
    37 GenerateRandom<'a> {
        /// 1 to [`DATA_KEY_LENGTH_MAX`] bytes.
        length: u16,
        /// The recipient's public key, or empty (see [`RECIPIENT_LENGTH_MAX`]).
        recipient: &'a [u8],
    } -> Plaintext;
    /// Generates and wraps a text secret of [`SECRET_TEXT_LENGTH`] characters. Only this reply
    /// reveals it.
    38 GenerateSecret<'a> {
        /// The key's attributes, with the spec SigningSecret and the usage DeriveSigningKey.
        attributes: Attributes<'a>,
    } -> NewSecret;
    /// Derives a signing key from `prefix ‖ secret` by an HMAC-SHA-256 chain over four labels.
    /// Fewer labels would give a key with a wider scope.
    39 DeriveSigningKey<'a> {
        /// The wrapped secret.
        token: &'a [u8],
        /// The bytes that precede the secret.
        prefix: &'a [u8],
        /// The first label.
        first: &'a [u8],
        /// The second label.
        second: &'a [u8],
        /// The third label.
        third: &'a [u8],
        /// The fourth label.
        fourth: &'a [u8],
    } -> SigningKey;
    /// Generates a key pair, and returns the private key both in plaintext and encrypted. Slow for
    /// RSA.
    40 GenerateDataKeyPair<'a> {
        /// The key that encrypts the private half.
        token: &'a [u8],
        /// The canonical encryption context.
        context: &'a [u8],
        /// The spec of the key pair.
        spec: Spec,
        /// The public key of the private half's recipient, or empty (see [`RECIPIENT_LENGTH_MAX`]).
        recipient: &'a [u8],
    } -> DataKeyPair;
    /// Generates a key pair, and returns the private key only encrypted. Slow for RSA.
    41 GenerateDataKeyPairWithoutPlaintext<'a> {
        /// The key that encrypts the private half.
        token: &'a [u8],
        /// The canonical encryption context.
        context: &'a [u8],
        /// The spec of the key pair.
        spec: Spec,
    } -> SealedKeyPair;
    /// Generates and wraps a TOTP seed of [`CODE_SEED_LENGTH`] bytes. Only this reply reveals it.
    42 GenerateCodeSeed<'a> {
        /// The key's attributes, with the spec CodeSeed and the usage VerifyCode.
        attributes: Attributes<'a>,
    } -> NewSecret;
    /// Computes an HMAC under a dedicated MAC key that belongs to a symmetric key.
    43 TransitMac<'a> {
        /// The symmetric key.
        token: &'a [u8],
        /// The Hmac spec whose hash is used.
        spec: Spec,
        /// The message.
        message: &'a [u8],
    } -> Mac;
    /// Decrypts a ciphertext of Vault. Any key that was not imported from there refuses it.
    44 DecryptTransit<'a> {
        /// The symmetric key.
        token: &'a [u8],
        /// The context of a derived key, or else empty.
        context: &'a [u8],
        /// The associated data.
        associated_data: &'a [u8],
        /// The nonce, the ciphertext and the tag.
        ciphertext: &'a [u8],
    } -> Plaintext;
    /// Signs at most [`MESSAGE_LENGTH_MAX`] bytes.
    48 Sign<'a> {
        /// The key.
        token: &'a [u8],
        /// The algorithm, which must suit the key.
        scheme: SignatureScheme,
        /// The form of the message.
        input: SignatureInput,
        /// The message.
        message: &'a [u8],
    } -> Signature;
    /// Verifies a signature; a bad one is [`Code::SignatureRefused`](crate::Code::SignatureRefused).
    49 Verify<'a> {
        /// The key.
        token: &'a [u8],
        /// The algorithm, which must suit the key.
        scheme: SignatureScheme,
        /// The form of the message.
        input: SignatureInput,
        /// The message.
        message: &'a [u8],
        /// The signature.
        signature: &'a [u8],
    } -> ();
    /// Computes the HMAC of at most [`MESSAGE_LENGTH_MAX`] bytes, with the hash of the key's spec.
    50 GenerateMac<'a> {
        /// The key.
        token: &'a [u8],
        /// The message.
        message: &'a [u8],
    } -> Mac;
    /// Verifies an HMAC; a bad one is [`Code::MacRefused`](crate::Code::MacRefused).
    51 VerifyMac<'a> {
        /// The key.
        token: &'a [u8],
        /// The message.
        message: &'a [u8],
        /// Its HMAC, untruncated.
        mac: &'a [u8],
    } -> ();
    /// Performs ECDH with a peer's public key, and returns the x coordinate (SP 800-56A).
    52 DeriveSharedSecret<'a> {
        /// The key.
        token: &'a [u8],
        /// The other side's public key, a DER SubjectPublicKeyInfo on the same curve.
        public: &'a [u8],
        /// The recipient's public key, or empty (see [`RECIPIENT_LENGTH_MAX`]).
        recipient: &'a [u8],
    } -> Plaintext;
    /// Generates a shared secret and its encapsulation (FIPS 203).
    53 Encapsulate<'a> {
        /// The key.
        token: &'a [u8],
    } -> Encapsulated;
    /// Recovers the shared secret from an encapsulation. One for another key gives a pseudo-random
    /// secret (FIPS 203, implicit rejection).
    54 Decapsulate<'a> {
        /// The key.
        token: &'a [u8],
        /// The encapsulation.
        ciphertext: &'a [u8],
    } -> Plaintext;
    /// Signs a checkpoint of the audit log ([`crate::checkpoint`]) with Ed25519. A key process
    /// serves at most eight writers until it restarts, and each writer's sequence numbers must
    /// increase. Otherwise the command fails with
    /// [`Code::CheckpointRefused`](crate::Code::CheckpointRefused).
    55 SignCheckpoint<'a> {
        /// The key, of usage SignAudit.
        token: &'a [u8],
        /// The ID of the log's writer.
        writer: [u8; 16],
        /// The number of records that it has written.
        sequence: u64,
        /// The link of the hash chain after those records.
        link: [u8; 32],
    } -> SignedCheckpoint;
    /// Signs at most [`MESSAGE_LENGTH_MAX`] bytes of the audit log's digest files, by RSASSA-PKCS1-v1_5 with
    /// SHA-256.
    56 SignDigest<'a> {
        /// The key, of usage SignAudit.
        token: &'a [u8],
        /// The message.
        message: &'a [u8],
    } -> Signature;
    /// Verifies a TOTP code (RFC 6238) by the key process's own clock. It accepts the code of the
    /// current, previous or next time step. Any other is
    /// [`Code::OneTimeCodeRefused`](crate::Code::OneTimeCodeRefused).
    57 VerifyCode<'a> {
        /// The seed.
        token: &'a [u8],
        /// The code, as digits.
        code: &'a [u8],
        /// How many steps the clock of the device is ahead of ours, at most [`STEPS_AHEAD_MAX`] either way.
        ahead: i64,
        /// The time step of the last accepted code. Codes up to that step are refused.
        last: u64,
    } -> CountedCode;
    /// Verifies two consecutive codes of a device whose clock is ahead or behind by at most
    /// [`STEPS_AHEAD_MAX`] steps. It fails as VerifyCode does.
    58 SynchronizeCodes<'a> {
        /// The seed.
        token: &'a [u8],
        /// The code, as digits.
        first: &'a [u8],
        /// The next code.
        second: &'a [u8],
        /// As in VerifyCode.
        last: u64,
    } -> SynchronizedCodes;
    /// Verifies the HMAC-SHA1 with which older clients sign links, over at most
    /// [`MESSAGE_LENGTH_MAX`] bytes. A bad one is
    /// [`Code::SignatureRefused`](crate::Code::SignatureRefused).
    59 VerifyLink<'a> {
        /// The wrapped secret.
        token: &'a [u8],
        /// The link's string to sign.
        message: &'a [u8],
        /// Its signature, 20 bytes.
        signature: &'a [u8],
    } -> ();
    /// As [`DeriveSharedSecret`], but returns the whole point, uncompressed, for the protocol of Tang.
    60 MultiplyPoint<'a> {
        /// The key, which must be on a NIST curve.
        token: &'a [u8],
        /// The point, a DER SubjectPublicKeyInfo on the same curve.
        public: &'a [u8],
    } -> Plaintext;
    /// Decrypts an AES data key and applies it to a message, without revealing it. A wrong tag or
    /// padding is [`Code::MacRefused`](crate::Code::MacRefused).
    61 UseDataKey<'a> {
        /// The key that encrypted the data key. Empty if a custom key store has decrypted it.
        token: &'a [u8],
        /// The canonical encryption context.
        context: &'a [u8],
        /// The data key, encrypted unless `token` is empty.
        data_key: &'a [u8],
        /// The message.
        message: AesMessage<'a>,
    } -> Plaintext;
    /// Decrypts a data key and returns its SHA-256 digest.
    62 DigestDataKey<'a> {
        /// As for [`UseDataKey`].
        token: &'a [u8],
        /// The canonical encryption context.
        context: &'a [u8],
        /// The data key, encrypted unless `token` is empty.
        data_key: &'a [u8],
    } -> Plaintext;

    /// Issues a challenge for one proof.
    64 NewChallenge {} -> Challenge;
    /// Changes the slots of the seal. The change takes effect with Confirm. Slow.
    65 ChangeSlots {
        /// The change.
        change: SlotChange,
        /// A current passphrase or enough shares, bound to `change`.
        proof: Proof,
    } -> SlotsChanged;
    /// Checks that the operator who requests a recovery has a current passphrase or enough shares.
    /// Slow.
    66 VerifyProof<'a> {
        /// The SHA-256 digest of the request.
        request: &'a [u8],
        /// The secrets, bound to `request`.
        proof: Proof,
    } -> Proven;
    /// Opens one slot of the seal in use, and keeps its key for AdoptSeal. Slow.
    67 OpenSlot {
        /// The slot.
        name: String,
        /// Secrets to try, each encrypted as for Unseal.
        secrets: List<Vec<u8>>,
    } -> ();
    /// Checks that AdoptSeal would accept a seal, and changes nothing.
    68 CheckSeal<'a> {
        /// The proposed content of `hsm.seal`.
        seal: &'a [u8],
    } -> ();
    /// Wraps keys from a backup under the current epoch, disabled. Slow.
    69 RecoverKeys {
        /// The keys, and the seal that has their domain keys.
        keys: BackupKeys,
        /// A current secret and one of that seal, bound to `keys`.
        proof: Proof,
    } -> RecoveredKeys;
    /// Collects one share of a slot while the domain is open. Enough of them open the slot, as
    /// OpenSlot does. Adding or removing a slot discards the collected shares.
    70 OfferShare<'a> {
        /// The slot.
        name: String,
        /// The share, encrypted as for Unseal.
        secret: &'a [u8],
    } -> UnsealProgress;
    /// Marks a slot as tested if its shares have opened it in this process. The change takes effect
    /// with Confirm.
    71 MarkSharesTested {
        /// The slot.
        name: String,
    } -> PendingChange;
}

/// The state of a store and its anchor, as the service found them.
pub struct Found<'a> {
    /// The root of the store's rows.
    pub root: [u8; 32],
    /// The statement in the store; empty without one.
    pub store: &'a [u8],
    /// The first slot of the anchor file; empty without one.
    pub first: &'a [u8],
    /// The second slot.
    pub second: &'a [u8],
}

impl<'a> Field<'a> for Found<'a> {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        Ok(Self {
            root: reader.field()?,
            store: reader.field()?,
            first: reader.field()?,
            second: reader.field()?,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.root.write(out);
        for statement in [self.store, self.first, self.second] {
            statement.write(out);
        }
    }
}

/// The purpose label for encrypting unseal secrets to the key process.
pub const PURPOSE_UNSEAL: &[u8] = b"strongroom unseal v1";
/// The purpose label for encrypting new shares to their recipient.
pub const PURPOSE_SHARE: &[u8] = b"strongroom share v1";
/// The longest plaintext of Encrypt, in bytes.
pub const PLAINTEXT_LENGTH_MAX: usize = 4096;
/// The longest ciphertext that Decrypt accepts, in bytes.
pub const CIPHERTEXT_LENGTH_MAX: usize = 6144;
/// The longest canonical encryption context, in bytes: 8 KiB of text and its length prefixes.
pub const CONTEXT_LENGTH_MAX: usize = 16 * 1024;
/// The longest data key or random string, in bytes.
pub const DATA_KEY_LENGTH_MAX: usize = 1024;
/// The longest message of the signing and MAC commands, in bytes.
pub const MESSAGE_LENGTH_MAX: usize = 4096;
/// The most input of a transit command that fits in a frame beside its token, in bytes.
pub const TRANSIT_INPUT_LENGTH_MAX: usize = 60 * 1024;
/// The longest recipient, in bytes. A recipient is the DER SubjectPublicKeyInfo of an RSA key, or
/// empty for none. If a command has one, the reply holds a CMS EnvelopedData for that key instead
/// of the plaintext.
pub const RECIPIENT_LENGTH_MAX: usize = 1024;
/// The longest wrapped material of ImportKey, in bytes.
pub const WRAPPED_LENGTH_MAX: usize = 6144;
/// The longest lifetime of a new wrapping key: one day, plus an allowance for clock skew.
pub const WRAPPING_KEY_LIFETIME_MAX: Duration = Duration::from_secs(24 * 60 * 60 + 5 * 60);
/// The length of a generated text secret, in characters.
pub const SECRET_TEXT_LENGTH: usize = 40;
/// The length of a TOTP seed, in bytes.
pub const CODE_SEED_LENGTH: usize = 40;
/// The maximum clock drift of a TOTP device: ten minutes, in steps of 30 seconds.
pub const STEPS_AHEAD_MAX: i64 = 20;

crate::numbers! {
    /// The outcome of submitting an unseal secret.
    UnsealOutcome: u8 {
        /// The domain is open.
        Opened = 0,
        /// The share is good; more are needed.
        ShareAccepted = 1,
        /// The share was given before.
        ShareKnown = 2,
        /// The share is of this seal but its content is wrong.
        ShareWrong = 3,
        /// The secret does not open this seal.
        SecretWrong = 4,
    }
}

crate::numbers! {
    /// The result of comparing a store with its anchor.
    Fit: u8 {
        /// The store is at the last acknowledged commit, or one unacknowledged commit ahead of it.
        Fits = 0,
        /// The store is older than the anchor, or of another epoch.
        StoreBehind = 2,
        /// The store's rows do not match its statement.
        StoreChanged = 3,
        /// The store's statement is missing or not authentic.
        StoreUnstated = 4,
        /// The anchor is missing or not authentic.
        AnchorMissing = 5,
        /// The anchor is older than the position that precedes the store's.
        AnchorBehind = 6,
        /// `hsm.seal` is older than the anchor.
        SealBehind = 7,
    }
}

crate::numbers! {
    /// A mode of AES.
    AesMode: u8 {
        /// CBC of whole blocks.
        Cbc = 1,
        /// CBC with the padding of PKCS #7.
        PaddedCbc = 2,
        /// GCM. The tag follows the ciphertext.
        Gcm = 3,
    }
}

crate::message! {
    /// The input of AES for UseDataKey.
    AesMessage<'a> {
        /// The mode.
        mode: AesMode,
        /// Whether to encrypt or to decrypt.
        is_encrypting: bool,
        /// The length in bytes that the data key must have.
        key_length: u8,
        /// The first statement of a new domain, which must be durable before the seal. Otherwise
        /// empty.
        tag_length: u8,
        /// The initialization vector.
        iv: &'a [u8],
        /// The associated data of GCM.
        associated_data: &'a [u8],
        /// The plaintext or ciphertext.
        data: &'a [u8],
    }
    /// A change that waits for its Confirm.
    PendingChange {
        /// The version to confirm.
        version: u64,
        /// The new bytes of `hsm.seal`.
        seal: Vec<u8>,
        /// The first statement of a new domain, to be durable before the seal is; else empty.
        statement: Vec<u8>,
    }
    /// The reply to ChangeSlots.
    SlotsChanged {
        /// The new seal.
        pending: PendingChange,
        /// The slot that authorized the change.
        authorized_by: String,
        /// The shares of a new slot, each encrypted to the recipient.
        shares: List<Vec<u8>>,
    }
    /// The reply to Confirm.
    Confirmed {
        /// The shares of a new domain, each encrypted to the recipient.
        shares: List<Vec<u8>>,
    }
    /// The reply to Unseal.
    UnsealProgress {
        /// The outcome for the submitted secret.
        outcome: UnsealOutcome,
        /// The number of the share, or 0 if the secret was not a share.
        share: u8,
        /// Shares given so far.
        given: u8,
        /// Shares needed.
        needed: u8,
    }
    /// The service's three keys.
    StoreKeys {
        /// The key that encrypts record values.
        seal: Secret<[u8; 32]>,
        /// The key that derives record names.
        name: Secret<[u8; 32]>,
        /// The key that computes the root of the store.
        anchor: Secret<[u8; 32]>,
    }
    /// A statement ([`crate::anchor`]).
    Anchored {
        /// Its bytes.
        statement: Vec<u8>,
    }
    /// The reply to CheckAnchor.
    Checked {
        /// The result of the comparison.
        fit: Fit,
        /// The statement to continue from; empty unless the store matches its anchor.
        statement: Vec<u8>,
    }
    /// A wrapped key.
    Token {
        /// The exported key token.
        token: Vec<u8>,
    }
    /// A new wrapped key.
    NewKey {
        /// The exported key token.
        token: Vec<u8>,
        /// The identifier of its material.
        material_id: MaterialId,
    }
    /// Keys that an operator wants back from a backup.
    BackupKeys {
        /// The SHA-256 digest of the operator's request.
        request: [u8; 32],
        /// The backup's `hsm.seal`.
        seal: Vec<u8>,
        /// The backup's tokens.
        tokens: List<Vec<u8>>,
    }
    /// The reply to RecoverKeys.
    RecoveredKeys {
        /// The current slot that the proof opened.
        slot: String,
        /// One key for each token.
        keys: List<NewKey>,
    }
    /// A new wrapped secret.
    NewSecret {
        /// The exported key token.
        token: Vec<u8>,
        /// The secret: a text, or the bytes of a seed.
        secret: Secret<Vec<u8>>,
    }
    /// An accepted one-time code.
    CountedCode {
        /// Its step, counted from the Unix epoch.
        step: u64,
    }
    /// Two accepted consecutive one-time codes.
    SynchronizedCodes {
        /// The step of the second.
        step: u64,
        /// How many steps the clock of the device is ahead of ours.
        ahead: i64,
    }
    /// A DER SubjectPublicKeyInfo.
    PublicKey {
        /// The bytes.
        der: Vec<u8>,
    }
    /// A ciphertext blob.
    Ciphertext {
        /// The blob.
        ciphertext: Vec<u8>,
    }
    /// A new key pair for wrapping.
    NewWrappingKey {
        /// The exported key token.
        token: Vec<u8>,
        /// The public half, a DER SubjectPublicKeyInfo.
        public: Vec<u8>,
    }
    /// A secret result, for the caller or for the recipient that the command named.
    Plaintext {
        /// The bytes, or a CMS EnvelopedData of them.
        plaintext: Secret<Vec<u8>>,
    }
    /// A data key in both forms.
    DataKey {
        /// The data key, or a CMS EnvelopedData of it.
        plaintext: Secret<Vec<u8>>,
        /// The same, encrypted.
        ciphertext: Vec<u8>,
    }
    /// A data key pair, the private half in both forms.
    DataKeyPair {
        /// The private half, a PKCS#8 PrivateKeyInfo, or a CMS EnvelopedData of it.
        plaintext: Secret<Vec<u8>>,
        /// The same, encrypted.
        ciphertext: Vec<u8>,
        /// The public half, a DER SubjectPublicKeyInfo.
        public: Vec<u8>,
    }
    /// A data key pair, the private half encrypted only.
    SealedKeyPair {
        /// The private half, a PKCS#8 PrivateKeyInfo, encrypted.
        ciphertext: Vec<u8>,
        /// The public half, a DER SubjectPublicKeyInfo.
        public: Vec<u8>,
    }
    /// A key that signs within one scope.
    SigningKey {
        /// The key.
        key: Secret<[u8; 32]>,
    }
    /// A signature.
    Signature {
        /// The bytes.
        signature: Vec<u8>,
    }
    /// The fields that the key process added to a checkpoint, and its signature over the whole
    /// checkpoint.
    SignedCheckpoint {
        /// The random ID of the key process, chosen when it started.
        boot: [u8; 16],
        /// The time of signing by the key process's clock, in milliseconds since the Unix epoch.
        time: u64,
        /// The signature, 64 bytes.
        signature: Vec<u8>,
    }
    /// A message authentication code.
    Mac {
        /// The bytes.
        mac: Vec<u8>,
    }
    /// A shared secret and its encapsulation.
    Encapsulated {
        /// The secret.
        secret: Secret<[u8; 32]>,
        /// Its encapsulation.
        ciphertext: Vec<u8>,
    }
}
