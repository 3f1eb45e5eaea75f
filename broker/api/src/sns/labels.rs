//! Texts that must read back exactly as a client set them. They are stored as labels in the catalogue.

use cmq_engine::catalogue::Labels;

/// The labels whose names have a common prefix.
#[derive(Clone, Copy)]
pub(super) struct Section(&'static str);

pub(super) const ATTRIBUTES: Section = Section("attribute:");
pub(super) const TAGS: Section = Section("tag:");

impl Section {
    pub(super) fn get<'a>(self, labels: &'a Labels, name: &str) -> Option<&'a str> {
        labels.get(&format!("{}{name}", self.0))
    }

    pub(super) fn iter(self, labels: &Labels) -> impl Iterator<Item = (&str, &str)> {
        labels.iter().filter_map(move |(name, text)| Some((name.strip_prefix(self.0)?, text)))
    }

    /// `None` removes the label.
    pub(super) fn set(self, labels: &mut Labels, name: &str, text: Option<&str>) {
        *labels = labels.with(&[(format!("{}{name}", self.0).into(), text.map(Into::into))]);
    }
}
