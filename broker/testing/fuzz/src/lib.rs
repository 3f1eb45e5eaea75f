//! What the fuzz targets share: each is one parser of `cmq_broker::fuzzing`, by name.
//!
//! Built by cargo-fuzz, a target is driven by libFuzzer. Built by stable Rust, it runs once over each file that is named
//! on its command line: what the fuzzer found can be looked at without it.

#[cfg(fuzzing)]
pub use libfuzzer_sys;

/// Makes the target of this name.
#[macro_export]
macro_rules! target {
    ($name:literal) => {
        #[cfg(fuzzing)]
        $crate::libfuzzer_sys::fuzz_target!(|input: &[u8]| $crate::run($name, input));

        #[cfg(not(fuzzing))]
        fn main() -> std::io::Result<()> {
            std::env::args_os().skip(1).try_for_each(|file| Ok($crate::run($name, &std::fs::read(file)?)))
        }
    };
}

pub use cmq_broker::fuzzing::run;
