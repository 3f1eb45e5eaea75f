//! Builds nothing. It names the build dependencies that only select features, so that Cargo does not report them as unused.

use {syn as _, syn2 as _};

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}
