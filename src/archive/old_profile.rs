//! A profile of another site, in the form that all archive formats are converted to.

/// A profile on another site.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub(super) struct OldProfile {
    pub(super) display_name: String,
    pub(super) bio: String,
    pub(super) fields: Vec<(String, String)>,
    pub(super) is_locked: bool,
    pub(super) is_unindexed: bool,
    /// The preferences that were turned off.
    pub(super) opt_outs: Vec<&'static str>,
    /// The paths of the avatar and the header in the archive.
    pub(super) pictures: [Option<String>; 2],
}
