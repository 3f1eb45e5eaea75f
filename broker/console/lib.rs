//! The files of the web console, inside the binary. The pages begin at `src/index.html`, and use only the admin API.
//!
//! This crate knows nothing of HTTP. Only the broker program depends on it, so a changed page rebuilds no layer.

use std::borrow::Cow;
use std::path::Path;

static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));

/// The content of a file such as `src/main.js`. A name in neither `src/` nor `vendor/` is looked up in `src/`.
pub fn file(name: &str) -> Option<Cow<'static, [u8]>> {
    if name.split('/').any(|segment| segment.is_empty() || segment.starts_with('.')) {
        return None;
    }
    let has_folder = name.starts_with("src/") || name.starts_with("vendor/");
    let name = if has_folder { name.to_owned() } else { format!("src/{name}") };
    match option_env!("CMQ_CONSOLE_SOURCES").map(Path::new).filter(|sources| sources.is_dir()) {
        Some(sources) => std::fs::read(sources.join(name)).ok().map(Cow::Owned),
        None => FILES.iter().find(|(known, _)| *known == name).map(|(_, content)| Cow::Borrowed(*content)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_folders_are_embedded() {
        assert!(FILES.iter().any(|(name, content)| *name == "src/index.html" && content.starts_with(b"<!")));
        assert!(FILES.iter().any(|(name, _)| name.starts_with("vendor/")));
    }

    #[test]
    fn no_name_leads_out_of_the_folders() {
        assert!(file("index.html").is_some());
        let absolute = concat!(env!("CARGO_MANIFEST_DIR"), "/lib.rs");
        for name in ["lib.rs", "../lib.rs", "vendor/../lib.rs", absolute, "src/", ""] {
            assert_eq!(file(name), None, "{name}");
        }
    }
}
