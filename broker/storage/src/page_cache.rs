//! Advice to the kernel's page cache. Only Linux gets it: macOS has no `posix_fadvise`, and is supported only for development.

use std::fs::File;
use std::io;

#[derive(Clone, Copy, Debug)]
pub(super) enum Advice {
    /// Drop the clean pages, and start to write the dirty ones.
    DontNeed,
    /// Do not read ahead.
    Random,
}

/// Advises on a file from `offset` to its end.
#[cfg(target_os = "linux")]
pub(super) fn advise(file: &File, offset: u64, advice: Advice) -> io::Result<()> {
    let advice = match advice {
        Advice::DontNeed => rustix::fs::Advice::DontNeed,
        Advice::Random => rustix::fs::Advice::Random,
    };
    Ok(rustix::fs::fadvise(file, offset, None, advice)?)
}

#[cfg(not(target_os = "linux"))]
pub(super) fn advise(_file: &File, _offset: u64, _advice: Advice) -> io::Result<()> {
    Ok(())
}
