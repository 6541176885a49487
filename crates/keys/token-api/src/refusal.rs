//! Why `strongroom-token` refuses a request, with the remedy.

use std::fmt;

use strongroom_key_protocol::{message, numbers};

/// The most characters of a detail.
const DETAIL_CHARS_MAX: usize = 1024;
/// Marks the detail of a pause. It has no code of its own, which older servers could not decode.
const PAUSE_MARKER: &str = "so logins pause for";

numbers! {
    /// The kind of a refusal.
    Code: u8 {
        /// The client runs as another user.
        NotAdmitted = 1,
        /// All connections or sessions are in use.
        Busy = 2,
        /// The request is malformed or unknown.
        BadRequest = 3,

        /// No token matches `--token`.
        TokenAbsent = 16,
        /// Several tokens match `--token`.
        TokenAmbiguous = 17,
        /// The request's URI does not match the token.
        OtherToken = 18,
        /// The token has no room for a key.
        TokenFull = 19,
        /// The token lacks a mechanism, key size or curve.
        Unsupported = 20,
        /// An error of the module that may pass.
        TokenFailed = 21,
        /// The token has no usable AES-GCM.
        NoAesGcm = 22,
        /// An error of the module that the same request would meet again.
        TokenRefused = 23,

        /// Neither the program nor the request has a PIN.
        NoPinFile = 32,
        /// Both have a PIN.
        HasPinFile = 33,
        /// The PIN file cannot be read.
        PinFileUnusable = 34,
        /// A login attempt cannot be recorded.
        StateUnusable = 35,
        /// The token has rejected the PIN in the file, now or earlier.
        PinFileRejected = 36,
        /// The token has rejected the PIN in the request.
        PinIncorrect = 37,
        /// Another wrong PIN would lock the token.
        PinFinalTry = 38,
        /// The token is locked.
        PinLocked = 39,

        /// No key matches.
        KeyNotFound = 48,
        /// Several keys match.
        KeyAmbiguous = 49,
        /// The key can leave the token.
        KeyExtractable = 50,
        /// The key has the wrong type or attributes.
        KeyUnsuitable = 51,
        /// The key did not produce this ciphertext.
        CiphertextInvalid = 52,
        /// There is no such offer.
        NotOffered = 53,
        /// The key already has another purpose.
        KeyReserved = 54,
        /// An offer names another key than the one that was adopted.
        KeyReplaced = 55,
    }
}

message! {
    /// A refused request.
    #[derive(Clone, Debug, PartialEq, Eq)]
    Refusal {
        /// The kind.
        code: Code,
        /// For operators: a path, URI or PKCS#11 error, or empty. It never contains a secret.
        detail: String,
    }
}

impl Code {
    /// Returns whether the cause may pass without an operator.
    pub fn is_transient(self) -> bool {
        matches!(self, Self::Busy | Self::TokenAbsent | Self::TokenFailed)
    }

    /// Returns a refusal with a detail.
    pub fn because(self, detail: impl fmt::Display) -> Refusal {
        let detail = detail.to_string().chars().take(DETAIL_CHARS_MAX).collect();
        Refusal { code: self, detail }
    }

    /// Returns the cause and the remedy.
    fn text(self) -> (&'static str, &'static str) {
        match self {
            Self::NotAdmitted => (
                "strongroom-token does not admit this user",
                "run as the server's user or as root, or correct its --allow-user",
            ),
            Self::Busy => (
                "strongroom-token is busy",
                "try again, and raise its --sessions if this persists",
            ),
            Self::BadRequest => (
                "strongroom-token does not understand the request",
                "install the same version of strongroom and strongroom-token",
            ),
            Self::TokenAbsent => (
                "the token is not present",
                "connect it, or correct the --token of strongroom-token",
            ),
            Self::TokenAmbiguous => (
                "several tokens match the --token of strongroom-token",
                "add the serial number to that URI",
            ),
            Self::OtherToken => (
                "the URI does not match the token that strongroom-token serves",
                "correct the URI, or connect the token that it names",
            ),
            Self::TokenFull => ("the token is full", "delete unused keys from it"),
            Self::Unsupported => (
                "the token does not support this kind of key or algorithm",
                "choose one that `strongroom-token check` lists as working",
            ),
            Self::TokenFailed => (
                "the token reported an error",
                "check the device and the log of its module, and try again",
            ),
            Self::TokenRefused => (
                "the token refused the operation",
                "look up the return code, which strongroom-token logs, in the vendor's manual",
            ),
            Self::NotOffered => (
                "no key is offered under this name to this account and Region",
                "ask the operator to add an --offer to strongroom-token",
            ),
            Self::KeyReserved => (
                "the key already belongs to an unseal slot, a KMS key or another offer",
                "use a separate key for each",
            ),
            Self::KeyReplaced => (
                "the offered key is not the one that was adopted",
                "correct the --offer of strongroom-token, or restore the key from the token's backup",
            ),
            Self::NoAesGcm => (
                "the token has no usable AES-GCM, which symmetric keys need",
                "use it for signing keys only, or use another token",
            ),
            Self::NoPinFile => (
                "strongroom-token has no PIN",
                "start it with --pin-file or --pin-credential; without them it serves only slots \
                 with --ask-pin",
            ),
            Self::HasPinFile => (
                "a slot with --ask-pin must need a person, but strongroom-token has its own PIN",
                "start it without --pin-file and --pin-credential, or use a slot without --ask-pin",
            ),
            Self::PinFileUnusable => (
                "strongroom-token cannot use its PIN file",
                "correct the file, which it reads again for each login",
            ),
            Self::StateUnusable => (
                "strongroom-token does not log in, because it cannot record the attempt",
                "make its --state folder writable",
            ),
            Self::PinFileRejected => (
                "the token rejected the PIN of strongroom-token, which will not try it again",
                "correct the PIN file; to retry the same PIN, delete `last-login` in its --state \
                 folder",
            ),
            Self::PinIncorrect => (
                "the token rejected the PIN",
                "check it before you try again, because the token may count failures",
            ),
            Self::PinFinalTry => (
                "another wrong PIN would lock the token, so strongroom-token tries none",
                "log in once with another program, such as `pkcs11-tool --login --list-objects`",
            ),
            Self::PinLocked => (
                "the token's PIN is locked",
                "have its security officer set a new PIN; for a TPM, run `tpm2_dictionarylockout \
                 --clear-lockout` instead, and restart strongroom-token",
            ),
            Self::KeyNotFound => (
                "the token has no such key",
                "connect the token that has it, or restore the key from the token's backup; an \
                 adopted key also needs its --offer",
            ),
            Self::KeyAmbiguous => (
                "several keys in the token match",
                "name one by its `id`, or rename or delete the others",
            ),
            Self::KeyExtractable => (
                "the key can be extracted from the token",
                "use a key that is sensitive and not extractable, or start strongroom-token with \
                 --allow-wrapped-export if it is sensitive",
            ),
            Self::KeyUnsuitable => (
                "the key is unsuitable",
                "name another key, or a new one to have it generated",
            ),
            Self::CiphertextInvalid => (
                "the token's key does not decrypt this ciphertext",
                "if the key was replaced, restore it from the token's backup",
            ),
        }
    }
}

impl Refusal {
    /// Returns the refusal during a pause of logins. `cause` must not contain a path or URI.
    pub fn login_pause(cause: &str, minutes: u32) -> Self {
        Code::TokenFailed.because(format_args!(
            "{cause}, which may have counted as a wrong PIN, {PAUSE_MARKER} {minutes} min; to end \
             the pause, check the PIN and run `strongroom-token resume`"
        ))
    }

    /// Returns whether this is a pause of logins, whose detail any caller may see.
    pub fn is_login_pause(&self) -> bool {
        self.code == Code::TokenFailed && self.detail.contains(PAUSE_MARKER)
    }
}

impl From<Code> for Refusal {
    fn from(code: Code) -> Self {
        code.because("")
    }
}

impl fmt::Display for Code {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (cause, remedy) = self.text();
        write!(out, "{cause}; {remedy}")
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.detail.is_empty() {
            return self.code.fmt(out);
        }
        let (cause, remedy) = self.code.text();
        let detail = self.detail.replace(char::is_control, "\u{fffd}");
        if self.is_login_pause() {
            return out.write_str(&detail);
        }
        write!(out, "{cause} ({detail}); {remedy}")
    }
}

impl std::error::Error for Refusal {}
