//! The limits of a profile. A form that exceeds one is rejected, and an import reports the field as left out.

/// The most name-value fields in a profile.
pub const FIELDS_MAX: usize = 10;
/// The most characters in a field's name or value.
pub const FIELD_CHARS_MAX: usize = 255;
