//! Objects are made of what applications have, found, copied, changed and ended.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_hsm_api::application as api;
use strongroom_hsm_api::attribute::{self as cka, AttributeSet, class};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::{LIST_MAX, List};

use super::{Visit, sharing};
use crate::authorization::{Act, decide, sees};
use crate::changes::Edit;
use crate::hsm::Hsm;
use crate::jobs::Ask;
use crate::material::{self, Material};
use crate::objects::attributes::is_hidden;
use crate::objects::template::{self, Origin, Sort};
use crate::objects::{Object, handle};
use crate::vault::Vault;

/// The most bytes of attributes in an answer. One object more may still be in it.
const FOUND_BYTES_MAX: usize = 24 << 10;

impl Visit<'_> {
    /// Returns the owner of a new object. Commands call this before they parse or generate a key.
    pub(super) fn owner_of(&self, set: &AttributeSet) -> Result<u32, ErrorCode> {
        if self.is_admin() {
            return Err(ErrorCode::UserTypeInvalid);
        }
        let needs_user = set.flag(cka::TOKEN)
            || set.flag(cka::PRIVATE)
            || set.number(cka::CLASS).is_some_and(is_hidden);
        match self.user_id() {
            Err(_) if !needs_user => Ok(0),
            owner => owner,
        }
    }
}

impl Hsm {
    pub(super) fn find_objects(
        &self,
        visit: &Visit<'_>,
        command: &api::FindObjects<'_>,
    ) -> Result<api::Objects, ErrorCode> {
        let (template, after) = (command.template, command.after);
        let of_session = visit.application.objects_after(after);
        let of_session = of_session.iter().filter(|object| object.matches(template));
        let records = visit.open.records();
        let lasting = records.matching(template, after);
        // Handles of session objects are the greater ones.
        let mut all = lasting
            .chain(of_session)
            .filter(|object| sees(visit.caller, object))
            .peekable();
        let (mut objects, mut bytes) = (Vec::new(), 0);
        while bytes < FOUND_BYTES_MAX && objects.len() < LIST_MAX {
            let Some(object) = all.next() else {
                break;
            };
            let snapshot = object.snapshot();
            bytes += snapshot.attributes.len() + size_of::<u64>();
            objects.push(snapshot);
        }
        let has_more = all.peek().is_some();
        Ok(api::Objects {
            objects: List(objects),
            has_more,
        })
    }

    pub(super) fn get_object(
        &self,
        visit: &Visit<'_>,
        command: &api::GetObject,
    ) -> Result<api::Object, ErrorCode> {
        let object = visit.object(command.object);
        let allowed = decide(visit, Act::See, object.as_deref())?;
        Ok(allowed.object().snapshot())
    }

    pub(super) fn reveal_key(
        &self,
        visit: &Visit<'_>,
        command: &api::RevealKey,
    ) -> Result<api::Revealed, ErrorCode> {
        let object = visit.object(command.key);
        let allowed = decide(visit, Act::Reveal, object.as_deref())?;
        let key = visit
            .open
            .vault
            .open(&visit.open.cluster.tokens, &allowed)?;
        Ok(api::Revealed {
            attributes: Secret::new(key.reveal()?.encode()),
        })
    }

    pub(super) fn create_object(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::CreateObject<'_>,
    ) -> Result<(), ErrorCode> {
        let template = command.template;
        let sort = Sort::of(template)?;
        let mut set = template::complete(template, sort, Origin::Created)?;
        visit.owner_of(&set)?;
        let material = match sort.class {
            class::PUBLIC_KEY => {
                material::complete_public(sort, &mut set)?;
                None
            }
            class::PRIVATE_KEY | class::SECRET_KEY => {
                let material = Material::of_template(sort, template)?;
                material.describe(&mut set)?;
                Some(material)
            }
            class::CERTIFICATE => {
                check_certificate(&set)?;
                None
            }
            _ => None,
        };
        let made = self.make(visit, &set, material.as_ref())?;
        let snapshot = made.snapshot();
        self.keep(visit, ask, "CN_CREATE_OBJECT", vec![made], snapshot)
    }

    pub(super) fn copy_object(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::CopyObject<'_>,
    ) -> Result<(), ErrorCode> {
        let object = visit.object(command.object);
        let allowed = decide(visit, Act::Copy, object.as_deref())?;
        let set = template::copied(allowed.object(), command.template)?;
        let key = match allowed.object().token.is_empty() {
            true => None,
            false => Some(
                visit
                    .open
                    .vault
                    .open(&visit.open.cluster.tokens, &allowed)?,
            ),
        };
        let made = self.make(visit, &set, key.as_deref())?;
        let snapshot = made.snapshot();
        self.keep(visit, ask, "CN_CREATE_OBJECT", vec![made], snapshot)
    }

    pub(super) fn set_attributes(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::SetAttributes<'_>,
    ) -> Result<(), ErrorCode> {
        let object = visit.object(command.object);
        let object = object.ok_or(ErrorCode::ObjectHandleInvalid)?;
        // Sharing needs the same owner and approvals as a change, but not CKA_MODIFIABLE.
        let act = match template::only_names_mechanisms(&object, command.template) {
            true => Act::Share,
            false => Act::Change,
        };
        decide(visit, act, Some(&object))?;
        let set = template::changed(&object, command.template)?;
        let changed = object.with(&set)?;
        let snapshot = changed.snapshot();
        let event = visit.happened("CN_MODIFY_OBJECT", object.handle);
        self.keep_changed(visit, ask, event, &object, changed, snapshot)
    }

    pub(super) fn destroy_object(
        self: &Arc<Self>,
        visit: &Visit<'_>,
        ask: Ask,
        command: &api::DestroyObject,
    ) -> Result<(), ErrorCode> {
        let object = visit.object(command.object);
        let object = object.ok_or(ErrorCode::ObjectHandleInvalid)?;
        decide(visit, Act::Destroy, Some(&object))?;
        if object.is_of_session() {
            visit.application.drop_object(object.handle);
            ask.guest.answer(ask.id, Ok(()));
            return Ok(());
        }
        let edits = vec![Edit::replace(&visit.open.records(), &object, None)];
        let event = visit.happened("CN_DESTROY_OBJECT", object.handle);
        self.store(visit, ask, edits, event, ());
        Ok(())
    }

    /// An object of these attributes and this key, which nobody has yet.
    pub(super) fn make(
        &self,
        visit: &Visit<'_>,
        set: &AttributeSet,
        material: Option<&Material>,
    ) -> Result<Object, ErrorCode> {
        let is_token = set.flag(cka::TOKEN);
        let owner = visit.owner_of(set)?;
        let mut drawn = [0; 8];
        self.random.fill(&mut drawn);
        let handle = handle(drawn, is_token);
        let mut set = set.clone();
        sharing::settle(&mut set, owner, &visit.open.records())?;
        let token = material.map_or_else(Vec::new, |material| {
            let key = &visit.open.cluster.tokens;
            Vault::seal(key, &*self.random, handle, material)
        });
        Object::new(handle, owner, &set, token)
    }
}

/// PKCS#11 3.1 §4.6.3: the only kind of certificate there is here, and what it cannot do without.
fn check_certificate(set: &AttributeSet) -> Result<(), ErrorCode> {
    /// `CKC_X_509`.
    const X_509: u64 = 0;
    match set.number(cka::CERTIFICATE_TYPE) {
        None => return Err(ErrorCode::TemplateIncomplete),
        Some(X_509) => {}
        Some(_) => return Err(ErrorCode::AttributeValueInvalid),
    }
    let is_missing = |number| set.get(number).is_none_or(<[u8]>::is_empty);
    if is_missing(cka::VALUE) && is_missing(cka::URL) {
        return Err(ErrorCode::TemplateIncomplete);
    }
    Ok(())
}
