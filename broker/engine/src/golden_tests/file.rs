//! Golden files of stored bytes, with a line `name hex` for each case. `CMQ_UPDATE=1` adds lines, and never changes or drops one.
//!
//! The tests of `cmq-replication` include this file too, so it uses only the standard library.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::path::Path;
use std::{env, fs};

/// Makes a list of names and values from lines `"name": pattern => value,`.
///
/// Each value must match its pattern, and the patterns must be exhaustive, so a new variant does not compile until it has a case. After
/// `by`, the patterns are of what that function returns for a value. `besides` names variants that have their cases in another list.
macro_rules! cases {
    (by $view:expr, $(besides $rest:pat,)? $($name:literal: $pattern:pat => $value:expr,)+) => {{
        let all = vec![$({
            let value = $value;
            assert!(matches!($view(&value), $pattern), "{} does not match its pattern", $name);
            ($name, value)
        }),+];
        #[allow(unreachable_patterns, reason = "a variant may have several cases")]
        match $view(&all[0].1) {
            $($pattern => {})+
            $($rest => {})?
        }
        all
    }};
    ($($name:literal: $pattern:pat => $value:expr,)+) => {
        cases!(by std::convert::identity, $($name: $pattern => $value,)+)
    };
}
pub(super) use cases;

/// Checks that each case is written as its line in the crate's `tests/golden/{file}.txt`, and that the line is read as the case.
pub(super) fn check<T: Debug + PartialEq, E: Debug>(
    file: &str,
    cases: &[(&str, T)],
    encode: impl Fn(&T) -> Vec<u8>,
    decode: impl Fn(&[u8]) -> Result<T, E>,
) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    let path = folder.join(format!("{file}.txt"));
    let text = if path.exists() { fs::read_to_string(&path).unwrap() } else { String::new() };
    let mut lines: BTreeMap<_, _> = text.lines().map(|line| line.split_once(' ').unwrap()).collect();
    assert_eq!(lines.len(), text.lines().count(), "{file}.txt has a name twice");

    let (mut names, mut added) = (BTreeSet::new(), String::new());
    for (name, value) in cases {
        assert!(!name.contains(' ') && names.insert(name), "{name:?} must be one word, and name one case");
        let bytes = encode(value);
        let digits = bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
        match lines.remove(name) {
            Some(stored) => assert_eq!(digits, stored, "{name} is stored, so its bytes must not change"),
            None => added.push_str(&format!("{name} {digits}\n")),
        }
        let decoded = decode(&bytes).unwrap_or_else(|error| panic!("{name} cannot be read: {error:?}"));
        assert_eq!(&decoded, value, "{name} is read as another value");
    }
    assert!(lines.is_empty(), "these are stored, so each must keep its case: {:?}", lines.keys());

    if !added.is_empty() {
        let command = concat!("CMQ_UPDATE=1 cargo test -p ", env!("CARGO_PKG_NAME"), " --lib golden");
        assert!(
            env::var_os("CMQ_UPDATE").is_some(),
            "{file}.txt lacks lines, which `{command}` adds:\n{added}"
        );
        let kept: String = text.lines().flat_map(|line| [line, "\n"]).collect();
        fs::create_dir_all(folder).unwrap();
        fs::write(path, kept + &added).unwrap();
    }
}
