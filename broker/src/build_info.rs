//! What this program was built with, so that nobody runs a test build in production unawares.

/// Whether a Cargo feature for tests is compiled in. `cargo build --workspace` switches them on.
const IS_TEST_BUILD: bool = cfg!(any(feature = "test-faults", feature = "fuzzing"));

/// What `--version` prints after the program's name.
pub(crate) const VERSION: &str = if IS_TEST_BUILD {
    concat!(env!("CARGO_PKG_VERSION"), " (test build, not for production)")
} else {
    env!("CARGO_PKG_VERSION")
};

pub(crate) fn warn_if_test_build() {
    if IS_TEST_BUILD {
        tracing::warn!(
            planted_faults = cfg!(feature = "test-faults"),
            "this is a test build; for production, use `cargo build --release` without --workspace or --features"
        );
    }
}
