//! Format 3: ids as bytes, then items in a fixed order (docs/reference/formats.md, "Audit record"). What is written here names nothing in a
//! dictionary, and what names something is not read here.

use strongroom_base::UnixMillis;
use strongroom_base::hex;
use strongroom_base::id::{AccountId, Region, uuid_bytes, uuid_text};

use super::items::{self, Item};
use super::{
    ADDITIONAL_BYTES_MAX, DEPTH_MAX, Head, Identity, IdentityKind, IdentityView, Issuer,
    MEMBERS_MAX, MESSAGE_BYTES_MAX, Outcome, PARAMETERS_BYTES_MAX, Record, RecordError, RecordView,
    Resource, Session, TEXT_BYTES_MAX, Tls, USER_AGENT_BYTES_MAX, Value, bounds, words,
};

/// The first byte.
pub(super) const FORMAT: u8 = 3;

/// What is kept free for a record at first, in bytes: more than most take.
const BYTES_USUAL: usize = 640;
const ACCOUNT_LENGTH: usize = 12;
const MULTI_REGION_PREFIX: &str = "mrk-";

/// What of a record is there; the kind of the caller and the number of resources are in the bits above.
mod flag {
    pub(super) const REQUEST_ID: u16 = 1;
    pub(super) const READ_ONLY: u16 = 1 << 1;
    pub(super) const SESSION: u16 = 1 << 2;
    pub(super) const TLS: u16 = 1 << 3;
    pub(super) const EXCEPTION: u16 = 1 << 4;
    pub(super) const PARAMETERS: u16 = 1 << 5;
    pub(super) const RESPONSE: u16 = 1 << 6;
    pub(super) const ADDITIONAL: u16 = 1 << 7;
    pub(super) const DETAILS: u16 = 1 << 8;
    pub(super) const KIND_SHIFT: u32 = 9;
    pub(super) const RESOURCES_SHIFT: u32 = 12;
    pub(super) const THREE_BITS: u16 = 7;
    pub(super) const UNKNOWN: u16 = 1 << 15;
}

// --- Writing ---

pub(super) fn encode(record: &RecordView<'_>) -> Result<Vec<u8>, RecordError> {
    bounds::check(record)?;
    let told = Told::of(record);
    let mut out = Output::new(record);
    out.bytes.push(FORMAT);
    out.bytes
        .extend_from_slice(&told.flags(record).to_be_bytes());
    out.bytes.extend_from_slice(&bounds::id(record.event_id)?);
    if !record.request_id.is_empty() {
        out.bytes.extend_from_slice(&bounds::id(record.request_id)?);
    }
    out.record(record, &told);
    Ok(out.bytes)
}

/// What of a record's values is not too large to be told.
struct Told<'r> {
    parameters: Option<&'r Value>,
    response: Option<&'r Value>,
    additional: Option<&'r Value>,
    details: Option<&'r Value>,
}

impl<'r> Told<'r> {
    fn of(record: &RecordView<'r>) -> Self {
        let within = bounds::within_bytes;
        Self {
            parameters: within(record.parameters, PARAMETERS_BYTES_MAX),
            response: within(record.response, PARAMETERS_BYTES_MAX),
            additional: within(record.additional, ADDITIONAL_BYTES_MAX),
            details: within(record.details, ADDITIONAL_BYTES_MAX),
        }
    }

    fn flags(&self, record: &RecordView<'_>) -> u16 {
        let is_exception = matches!(record.outcome, Outcome::Exception { .. });
        let flags = [
            (flag::REQUEST_ID, !record.request_id.is_empty()),
            (flag::READ_ONLY, record.read_only),
            (flag::SESSION, record.identity.session.is_some()),
            (flag::TLS, record.tls.is_some()),
            (flag::EXCEPTION, is_exception),
            (flag::PARAMETERS, self.parameters.is_some()),
            (flag::RESPONSE, self.response.is_some()),
            (flag::ADDITIONAL, self.additional.is_some()),
            (flag::DETAILS, self.details.is_some()),
        ];
        let flags = flags.iter().filter(|(_, is_there)| *is_there);
        let kind = u16::from(record.identity.kind.number()) << flag::KIND_SHIFT;
        // INVARIANT: `bounds::check` found no more resources than three bits hold.
        let resources = u16::try_from(record.resources().count()).unwrap_or(0);
        flags.fold(
            kind | resources << flag::RESOURCES_SHIFT,
            |all, (one, _)| all | one,
        )
    }
}

/// The bytes of a record, and what they leave to its place.
struct Output<'r> {
    bytes: Vec<u8>,
    place: Place<'r>,
}

impl<'r> Output<'r> {
    fn new(record: &RecordView<'r>) -> Self {
        Self {
            bytes: Vec::with_capacity(BYTES_USUAL),
            place: Place {
                region: record.region,
                account: record.account,
            },
        }
    }

    /// The account comes first: it is asked for by who gives out room in a dictionary.
    fn record(&mut self, record: &RecordView<'_>, told: &Told<'_>) {
        self.text(record.account.as_str());
        self.text(record.region.as_str());
        self.time(record.time);
        self.text(record.service);
        self.text(record.operation);
        self.identity(&record.identity);
        self.text(record.source_address);
        self.text(bounds::cut(record.user_agent, USER_AGENT_BYTES_MAX));
        if let Some(tls) = record.tls {
            self.tls(tls);
        }
        for (arn, material) in record.resources() {
            self.text(arn);
            let material = material.map_or(Item::Absent, Item::Digest);
            items::put(&mut self.bytes, material);
        }
        if let Outcome::Exception { code, message } = record.outcome {
            self.text(code);
            self.text(bounds::cut(message, MESSAGE_BYTES_MAX));
        }
        let values = [
            told.parameters,
            told.response,
            told.additional,
            told.details,
        ];
        for value in values.into_iter().flatten() {
            self.value(value);
        }
    }

    fn identity(&mut self, identity: &IdentityView<'_>) {
        self.text(identity.principal_id);
        self.text(identity.arn);
        self.text(identity.access_key_id);
        let Some(session) = identity.session else {
            return;
        };
        let issuer = session.federated_by.as_ref();
        self.time(session.created);
        items::put(&mut self.bytes, Item::Bool(session.mfa));
        self.optional(session.role.as_deref());
        self.optional(session.source_identity.as_deref());
        self.optional(session.provider.as_deref());
        self.optional(issuer.map(|issuer| issuer.principal_id.as_str()));
        self.optional(issuer.map(|issuer| issuer.arn.as_str()));
    }

    fn tls(&mut self, tls: &Tls) {
        self.text(&tls.version);
        self.text(&tls.cipher_suite);
        self.text(&tls.key_exchange);
        self.text(bounds::cut(&tls.host, TEXT_BYTES_MAX));
    }

    fn value(&mut self, value: &Value) {
        match value {
            Value::Bool(value) => items::put(&mut self.bytes, Item::Bool(*value)),
            Value::Integer(value) => items::put(&mut self.bytes, Item::Integer(*value)),
            Value::Text(text) => self.text(text),
            Value::List(members) => {
                items::put(&mut self.bytes, Item::List(count(members)));
                members.iter().for_each(|member| self.value(member));
            }
            Value::Object(members) => {
                items::put(&mut self.bytes, Item::Object(count(members)));
                for (name, member) in members {
                    self.text(name);
                    self.value(member);
                }
            }
        }
    }

    fn time(&mut self, time: UnixMillis) {
        items::put(&mut self.bytes, Item::Integer(time.0));
    }

    fn optional(&mut self, text: Option<&str>) {
        match text {
            Some(text) => self.text(text),
            None => items::put(&mut self.bytes, Item::Absent),
        }
    }

    /// The shortest item that says `text`.
    fn text(&mut self, text: &str) {
        let bytes = &mut self.bytes;
        if let Some(number) = words::number_of(text) {
            items::put(bytes, Item::Word(number));
        } else if let Some(number) = account_number(text) {
            items::put(bytes, Item::Account(number));
        } else if let Some(id) = KeyId::of(text) {
            items::put(bytes, id.as_item());
        } else if let Some(id) = self.place.key_of(text) {
            items::put(bytes, id.as_arn_item());
        } else {
            items::put(bytes, Item::Text(text.as_bytes()));
        }
    }
}

fn count<T>(members: &[T]) -> u64 {
    u64::try_from(members.len()).unwrap_or(u64::MAX)
}

fn account_number(text: &str) -> Option<u64> {
    let is_account = text.len() == ACCOUNT_LENGTH && text.bytes().all(|byte| byte.is_ascii_digit());
    is_account.then(|| text.parse().ok())?
}

/// The id of a key, as bytes.
enum KeyId {
    Uuid([u8; 16]),
    MultiRegion([u8; 16]),
}

impl KeyId {
    /// The id that `text` is, in exactly the form in which ids are told.
    fn of(text: &str) -> Option<Self> {
        match text.strip_prefix(MULTI_REGION_PREFIX) {
            None => uuid_bytes(text).ok().map(Self::Uuid),
            Some(digits) if is_lower_hex(digits) => {
                let id = hex::decode(digits)?.try_into().ok()?;
                Some(Self::MultiRegion(id))
            }
            Some(_) => None,
        }
    }

    fn as_item(&self) -> Item<'_> {
        match self {
            Self::Uuid(id) => Item::Uuid(id),
            Self::MultiRegion(id) => Item::MultiRegionId(id),
        }
    }

    fn as_arn_item(&self) -> Item<'_> {
        match self {
            Self::Uuid(id) => Item::KeyArn(id),
            Self::MultiRegion(id) => Item::MultiRegionKeyArn(id),
        }
    }
}

/// Whether `text` is 16 bytes in lower hexadecimal.
fn is_lower_hex(text: &str) -> bool {
    text.len() == 32
        && text
            .bytes()
            .all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
}

/// Where a record belongs, which its key ARNs need not repeat.
#[derive(Clone, Copy)]
struct Place<'r> {
    region: &'r Region,
    account: &'r AccountId,
}

impl Place<'_> {
    /// The id of the key of this Region and account whose ARN `text` is.
    fn key_of(&self, text: &str) -> Option<KeyId> {
        let rest = text.strip_prefix("arn:")?;
        let rest = rest.strip_prefix(self.region.partition())?;
        let rest = rest.strip_prefix(":kms:")?;
        let rest = rest.strip_prefix(self.region.as_str())?.strip_prefix(':')?;
        let rest = rest.strip_prefix(self.account.as_str())?;
        KeyId::of(rest.strip_prefix(":key/")?)
    }

    fn key_arn(&self, id: &str) -> String {
        let Self { region, account } = self;
        format!("arn:{}:kms:{region}:{account}:key/{id}", region.partition())
    }
}

// --- Reading ---

pub(super) fn decode(body: &[u8]) -> Result<Record, RecordError> {
    let record = read(body).ok_or(RecordError::Malformed)?;
    bounds::check_read(&record)?;
    Ok(record)
}

/// The bytes of a record of this format up to its items, and the items; `None` of another format.
pub(crate) fn split(payload: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut items = payload.strip_prefix(&[FORMAT])?;
    take_ids(&mut items)?;
    payload.split_at_checked(payload.len().checked_sub(items.len())?)
}

/// Returns whether a record of this format ends with an exception.
pub(crate) fn is_failure(payload: &[u8]) -> Option<bool> {
    let (flags, ..) = take_ids(&mut payload.strip_prefix(&[FORMAT])?)?;
    Some(flags & flag::EXCEPTION != 0)
}

/// The event id in a record of this format.
pub(super) fn event_id_in(payload: &[u8]) -> Option<String> {
    let mut body = payload.strip_prefix(&[FORMAT])?;
    let (_, event_id, _) = take_ids(&mut body)?;
    Some(uuid_text(event_id))
}

/// Returns the time in a record of this format.
pub(super) fn time_in(payload: &[u8]) -> Option<UnixMillis> {
    let (_, mut rest) = split(payload)?;
    let (_account, _region) = (items::take(&mut rest)?, items::take(&mut rest)?);
    match items::take(&mut rest)? {
        Item::Integer(millis) => Some(UnixMillis(millis)),
        _ => None,
    }
}

/// Returns the first members of a record of this format.
pub(super) fn head(payload: &[u8]) -> Option<Head<'_>> {
    let mut rest = payload.strip_prefix(&[FORMAT])?;
    let (flags, ..) = take_ids(&mut rest)?;
    let mut next = || items::take(&mut rest);
    let (Item::Account(account), _region, Item::Integer(time), _service) =
        (next()?, next()?, next()?, next()?)
    else {
        return None;
    };
    let kind = u8::try_from(flags >> flag::KIND_SHIFT & flag::THREE_BITS).ok()?;
    Some(Head {
        account,
        time: UnixMillis(time),
        operation: match next()? {
            Item::Word(number) => words::word(number)?,
            Item::Text(text) => std::str::from_utf8(text).ok()?,
            _ => return None,
        },
        caller: IdentityKind::of_number(kind)?,
        read_only: flags & flag::READ_ONLY != 0,
    })
}

type Ids<'b> = (u16, &'b [u8; 16], Option<&'b [u8; 16]>);

/// Takes what comes before the items: flags, the event's id and the request's.
fn take_ids<'b>(body: &mut &'b [u8]) -> Option<Ids<'b>> {
    let flags = u16::from_be_bytes(*items::take_array(body)?);
    let event_id = items::take_array(body)?;
    let request_id = match flags & flag::REQUEST_ID {
        0 => None,
        _ => Some(items::take_array(body)?),
    };
    (flags & flag::UNKNOWN == 0).then_some((flags, event_id, request_id))
}

fn read(body: &[u8]) -> Option<Record> {
    let mut rest = body;
    let (flags, event_id, request_id) = take_ids(&mut rest)?;
    let mut input = Input {
        rest,
        flags,
        place: None,
    };
    let account: AccountId = input.text()?.parse().ok()?;
    let region: Region = input.text()?.parse().ok()?;
    input.place = Some(Place {
        region: &region,
        account: &account,
    });
    let bits = |shift: u32| flags >> shift & flag::THREE_BITS;
    let kind = IdentityKind::of_number(u8::try_from(bits(flag::KIND_SHIFT)).ok()?)?;
    let record = Record {
        event_id: uuid_text(event_id),
        request_id: request_id.map(uuid_text).unwrap_or_default(),
        time: input.time()?,
        service: input.text()?,
        operation: input.text()?,
        region: region.clone(),
        account,
        identity: input.identity(kind)?,
        source_address: input.text()?,
        user_agent: input.text()?,
        tls: input.read_if(flag::TLS, Input::tls)?,
        resources: (0..bits(flag::RESOURCES_SHIFT))
            .map(|_| input.resource())
            .collect::<Option<_>>()?,
        outcome: input
            .read_if(flag::EXCEPTION, Input::exception)?
            .unwrap_or(Outcome::Success),
        parameters: input.read_if(flag::PARAMETERS, Input::value)?,
        response: input.read_if(flag::RESPONSE, Input::value)?,
        additional: input.read_if(flag::ADDITIONAL, Input::value)?,
        details: input.read_if(flag::DETAILS, Input::value)?,
        read_only: flags & flag::READ_ONLY != 0,
    };
    input.rest.is_empty().then_some(record)
}

/// The items of a record, and the place that they leave out.
struct Input<'b> {
    rest: &'b [u8],
    flags: u16,
    /// Once it is read.
    place: Option<Place<'b>>,
}

impl<'b> Input<'b> {
    fn item(&mut self) -> Option<Item<'b>> {
        items::take(&mut self.rest)
    }

    /// What `read` reads, where the flags say that it is there.
    fn read_if<T>(
        &mut self,
        flag: u16,
        read: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<Option<T>> {
        match self.flags & flag {
            0 => Some(None),
            _ => read(self).map(Some),
        }
    }

    fn identity(&mut self, kind: IdentityKind) -> Option<Identity> {
        Some(Identity {
            kind,
            principal_id: self.text()?,
            arn: self.text()?,
            access_key_id: self.text()?,
            session: self.read_if(flag::SESSION, Self::session)?,
        })
    }

    fn session(&mut self) -> Option<Session> {
        let created = self.time()?;
        let Item::Bool(mfa) = self.item()? else {
            return None;
        };
        let [role, source_identity, provider] =
            [self.optional()?, self.optional()?, self.optional()?];
        let federated_by = match (self.optional()?, self.optional()?) {
            (None, None) => None,
            (principal_id, arn) => Some(Issuer {
                principal_id: principal_id?,
                arn: arn?,
            }),
        };
        Some(Session {
            created,
            mfa,
            role,
            federated_by,
            source_identity,
            provider,
        })
    }

    fn tls(&mut self) -> Option<Tls> {
        Some(Tls {
            version: self.text()?,
            cipher_suite: self.text()?,
            key_exchange: self.text()?,
            host: self.text()?,
        })
    }

    fn resource(&mut self) -> Option<Resource> {
        Some(Resource {
            arn: self.text()?,
            material_id: match self.item()? {
                Item::Absent => None,
                Item::Digest(id) => Some(*id),
                _ => return None,
            },
        })
    }

    fn exception(&mut self) -> Option<Outcome> {
        Some(Outcome::Exception {
            code: self.text()?,
            message: self.text()?,
        })
    }

    fn value(&mut self) -> Option<Value> {
        let mut left = MEMBERS_MAX;
        self.value_within(0, &mut left)
    }

    /// A value in `depth` others, if `left` values more may be read.
    fn value_within(&mut self, depth: usize, left: &mut usize) -> Option<Value> {
        *left = left.checked_sub(1)?;
        Some(match self.item()? {
            Item::Bool(value) => Value::Bool(value),
            Item::Integer(value) => Value::Integer(value),
            Item::List(members) => {
                let inner = deeper(depth)?;
                let members = (0..members).map(|_| self.value_within(inner, left));
                Value::List(members.collect::<Option<_>>()?)
            }
            Item::Object(members) => {
                let inner = deeper(depth)?;
                let members =
                    (0..members).map(|_| Some((self.text()?, self.value_within(inner, left)?)));
                Value::Object(members.collect::<Option<_>>()?)
            }
            text => Value::Text(self.text_of(text)?),
        })
    }

    fn time(&mut self) -> Option<UnixMillis> {
        match self.item()? {
            Item::Integer(millis) => Some(UnixMillis(millis)),
            _ => None,
        }
    }

    fn text(&mut self) -> Option<String> {
        let item = self.item()?;
        self.text_of(item)
    }

    /// A text, or that there is none.
    fn optional(&mut self) -> Option<Option<String>> {
        match self.item()? {
            Item::Absent => Some(None),
            item => self.text_of(item).map(Some),
        }
    }

    fn text_of(&self, item: Item<'_>) -> Option<String> {
        Some(match item {
            Item::Text(text) => std::str::from_utf8(text).ok()?.to_owned(),
            Item::Word(number) => words::word(number)?.to_owned(),
            Item::Uuid(id) => uuid_text(id),
            Item::MultiRegionId(id) => multi_region_id(id),
            Item::KeyArn(id) => self.place?.key_arn(&uuid_text(id)),
            Item::MultiRegionKeyArn(id) => self.place?.key_arn(&multi_region_id(id)),
            Item::Account(number) => format!("{number:012}"),
            Item::Entry(_)
            | Item::Digest(_)
            | Item::Integer(_)
            | Item::Absent
            | Item::Bool(_)
            | Item::List(_)
            | Item::Object(_) => return None,
        })
    }
}

fn deeper(depth: usize) -> Option<usize> {
    (depth < DEPTH_MAX).then_some(depth + 1)
}

fn multi_region_id(id: &[u8; 16]) -> String {
    format!("{MULTI_REGION_PREFIX}{}", hex::encode(id))
}
