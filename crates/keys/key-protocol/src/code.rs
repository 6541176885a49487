//! The status codes of the key process. It reports errors only as numbers, never as text.

crate::numbers! {
    /// The status of a reply.
    Code: u16 {
        /// The command was carried out.
        Success = 0,
        /// The body is not an encoding of the command's fields, or a field is out of its range.
        Malformed = 1,
        /// No such command.
        UnknownCommand = 2,
        /// No such session.
        UnknownSession = 3,
        /// Too many slow commands are waiting.
        Busy = 4,
        /// A self-test failed, so only GetStatus is available.
        Failed = 5,
        /// The domain is sealed or there is none.
        Sealed = 10,
        /// The process has a domain already.
        NotEmpty = 11,
        /// The bytes are not an `hsm.seal` this version can read.
        SealUnreadable = 12,
        /// Another change waits for its Confirm.
        ChangePending = 13,
        /// No change of this version is pending.
        NothingPending = 14,
        /// The epoch is unknown, or is the current one.
        EpochRefused = 15,
        /// The token is not authentic, of another domain, or of a retired epoch.
        TokenRefused = 20,
        /// The session does not own the key.
        NotOwner = 21,
        /// The key's state forbids cryptographic use.
        KeyStateRefused = 22,
        /// The key's spec or usage does not allow the command.
        UsageRefused = 23,
        /// The ciphertext is not authentic under this key and context.
        CiphertextRefused = 24,
        /// The signature is not valid for this key, scheme and message.
        SignatureRefused = 25,
        /// The message authentication code is not valid for this key and message.
        MacRefused = 26,
        /// The wrapping key has expired.
        WrappingKeyExpired = 27,
        /// The wrapped material cannot be decrypted or does not match the key's spec, or the
        /// material produces no valid signature.
        MaterialRefused = 28,
        /// The message is too long for the key, or its length is not that of the scheme's input.
        InputRefused = 29,
        /// The public key of the peer or the recipient is invalid or unsupported.
        PublicKeyRefused = 30,
        /// The key process has signed checkpoints for too many other writers since it started, or
        /// one for this writer with the same or a later sequence number.
        CheckpointRefused = 31,
        /// The store has not been compared with its anchor, or does not match it.
        Unanchored = 32,
        /// There is no mismatch to accept, the store is not at the stated position, or the base is
        /// not a valid position to continue from.
        AnchorRefused = 33,
        /// The one-time code is not currently valid for this seed, or was already used.
        OneTimeCodeRefused = 34,
        /// There is no memory for more records.
        NoRoom = 35,
        /// The secret opens none of the slots that the command accepts.
        SecretWrong = 36,
        /// The shares are valid, but fewer than their slot's threshold.
        TooFewShares = 37,
        /// The proof is for another request or key process, or its challenge is spent.
        ProofRefused = 38,
        /// A slot of this name exists.
        SlotExists = 39,
        /// No slot has this name.
        NoSuchSlot = 40,
        /// The seal has as many slots as it can hold.
        SlotsFull = 41,
        /// No other tested slot with a passphrase or shares would remain.
        LastRecoverySlot = 42,
        /// The new passphrase opens an existing slot.
        SecretInUse = 43,
        /// The process has opened none of the seal's slots.
        NoOpenedSlot = 44,
        /// The seal is a development server's, which has no slots.
        DevelopmentSeal = 45,
        /// The seal of a backup has another root key.
        ForeignSeal = 46,
    }
}

/// The text that the service shows to operators.
impl std::fmt::Display for Code {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(match self {
            Self::Success => "no error",
            Self::Malformed => "the command is malformed",
            Self::UnknownCommand => "the command is unknown",
            Self::UnknownSession => "the session is unknown",
            Self::Busy => "too many commands are waiting; try again",
            Self::Failed => "a self-test failed; check the binary and the hardware",
            Self::Sealed => "the domain is sealed; run `strongroom unseal`",
            Self::NotEmpty => "the domain is already loaded or unsealed",
            Self::SealUnreadable => "the seal is damaged or from a newer version; restore it",
            Self::ChangePending => "another change of the domain is in progress; try again",
            Self::NothingPending => "no such change is pending",
            Self::EpochRefused => "the epoch is unknown or is the current epoch",
            Self::TokenRefused => "a stored key is damaged, or its domain key is unknown",
            Self::NotOwner => "the session does not own the key",
            Self::KeyStateRefused => "the key's state forbids its use",
            Self::UsageRefused => "the key's spec or usage forbids the operation",
            Self::CiphertextRefused => "the ciphertext is invalid",
            Self::SignatureRefused => "the signature is invalid",
            Self::MacRefused => "the MAC is invalid",
            Self::WrappingKeyExpired => "the wrapping key has expired",
            Self::MaterialRefused => "the key material is invalid",
            Self::InputRefused => "the message has an invalid length",
            Self::PublicKeyRefused => "the public key is invalid",
            Self::CheckpointRefused => "the checkpoint conflicts with one already signed",
            Self::Unanchored => "the store does not match its anchor; check `strongroom status`",
            Self::AnchorRefused => "the stored records are not in the expected state",
            Self::OneTimeCodeRefused => "the one-time code is wrong or already used",
            Self::NoRoom => "there is no memory for more records; raise RLIMIT_MEMLOCK",
            Self::SecretWrong => "the secret is wrong, or its slot was removed",
            Self::TooFewShares => {
                "there are too few shares; `strongroom slot list` shows the threshold"
            }
            Self::ProofRefused => "the authorization is no longer valid; run the command again",
            Self::SlotExists => "a slot of this name exists; choose another name",
            Self::NoSuchSlot => "there is no such slot; `strongroom slot list` shows the names",
            Self::SlotsFull => "the seal already has 16 slots; remove one first",
            Self::LastRecoverySlot => {
                "a tested passphrase or set of shares must remain; add another slot, and open it \
                 with `strongroom slot test` first"
            }
            Self::SecretInUse => "this passphrase already opens a slot; choose a new one",
            Self::NoOpenedSlot => {
                "the key process has opened no slot of the new hsm.seal; restart the server, and \
                 unseal it with a current slot"
            }
            Self::ForeignSeal => "this backup is of another server; use a backup of this one",
            Self::DevelopmentSeal => "a development server has no slots; use `strongroom init`",
        })
    }
}
