//! Texts of tags. Sources as in the parent.

/// LS, TagException.
pub const DUPLICATE_TAG_KEYS: &str = "Duplicate tag keys";

/// LS, TagException.
pub const TOO_MANY_TAGS: &str = "Too many tags";

/// LS, TagException.
pub const RESERVED_TAG: &str = "Tags beginning with aws: are reserved";

/// OBS, TagException.
pub const INVALID_TAG: &str = "Invalid tag";

/// OWN, ValidationException: a development server is asked for a key with this id.
pub fn custom_id_invalid(id: &str) -> String {
    format!(
        "'{id}' is not a valid ID for this key: it must be a UUID or, for a multi-Region key, mrk- followed by 32 hexadecimal digits"
    )
}

/// OWN, ValidationException: a development server is given material for a key.
pub const CUSTOM_KEY_MATERIAL_INVALID: &str =
    "The value of the tag _custom_key_material_ must be base64";

/// OWN, ValidationException: the same; `form` is what the material of such keys is.
pub fn key_material_unfit(key_spec: &str, form: &str) -> String {
    format!("The key material is not valid for KeySpec {key_spec}: it must be {form}")
}

/// OWN, ValidationException: the same.
pub fn too_many_key_materials(key_spec: &str, most: usize) -> String {
    format!("The number of key materials for KeySpec {key_spec} must not exceed {most}")
}

/// OWN, ValidationException: the same.
pub const KEY_MATERIAL_TWICE: &str = "The same key material is specified twice";
