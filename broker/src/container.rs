//! The defaults of the container image.
//!
//! `ENV` and `CMD` in the Dockerfile cannot express them: `ENV` would move the data and open the ports of containers that are
//! configured already, and `CMD` would override the variables of the operator's pods.

use std::path::Path;
use std::{env, fs};

use clap::{Arg, Command};

use crate::config::Config;

/// Where users mount a volume.
const VOLUME: &str = "/data";
/// The default outside the image, and in the image of 0.1.0.
const IN_WORKING_DIR: &str = "cmq-data";
/// The data of 0.1.0, when the volume of its working directory is mounted at [`VOLUME`].
const IN_MOVED_WORKING_DIR: &str = "/data/cmq-data";

/// Gives `command` the defaults of the image, if the program runs in it. Flags and variables override them.
pub fn with_defaults(command: Command) -> Command {
    if !is_in_image() {
        return command;
    }
    let data_dir = data_dir(|dir| Path::new(dir).is_dir(), &mounts());
    let is_unconfigured = env::args_os().len() == 1 && env::var_os("CMQ_CLIENT_ADDR").is_none();
    let set_default = |flag: Arg| match flag.get_long() {
        Some("data-dir") => flag.default_value(data_dir),
        Some("client-addr") if is_unconfigured => flag.default_value("0.0.0.0:9324"),
        Some("console-addr") if is_unconfigured => flag.default_value("0.0.0.0:9327"),
        _ => flag,
    };
    command.mut_args(set_default).mut_subcommands(|tool| tool.mut_args(set_default))
}

/// Warns of settings that are harmless on a machine, and usually a mistake in a container.
pub(crate) fn warn_of_mistakes(config: &Config) {
    if !is_in_image() {
        return;
    }
    if config.client_addr.ip().is_loopback() {
        tracing::warn!(
            "the client port is on loopback, which a published port does not reach: add --client-addr 0.0.0.0:9324"
        );
    }
    if config.data_dir.canonicalize().is_ok_and(|dir| !is_on_volume(&dir, &mounts())) {
        tracing::warn!(
            "the data is not on a volume, and is deleted with the container: mount one at {VOLUME}"
        );
    }
}

/// The Dockerfile sets this variable.
pub(crate) fn is_in_image() -> bool {
    env::var_os("CMQ_IN_CONTAINER").is_some()
}

fn data_dir(exists: impl Fn(&str) -> bool, mounts: &str) -> &'static str {
    let new = if is_on_volume(Path::new(VOLUME), mounts) { VOLUME } else { IN_WORKING_DIR };
    [IN_WORKING_DIR, IN_MOVED_WORKING_DIR].into_iter().find(|dir| exists(dir)).unwrap_or(new)
}

fn mounts() -> String {
    String::from_utf8_lossy(&fs::read("/proc/self/mounts").unwrap_or_default()).into_owned()
}

fn is_on_volume(dir: &Path, mounts: &str) -> bool {
    let mut mount_points = mounts.lines().filter_map(|mount| mount.split(' ').nth(1));
    mount_points.any(|point| point != "/" && dir.starts_with(point))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_data_goes_before_the_volume() {
        for (existing, mount_point, wanted) in [
            ("", "/data", "/data"),
            ("cmq-data", "/data", "cmq-data"),
            ("/data/cmq-data", "/data", "/data/cmq-data"),
            ("", "/home/nonroot", "cmq-data"),
            ("", "/data/queues.yaml", "cmq-data"),
            ("", "/dat", "cmq-data"),
        ] {
            let mounts = format!("overlay / overlay rw 0 0\n/dev/vda {mount_point} ext4 rw 0 0\n");
            assert_eq!(data_dir(|dir| dir == existing, &mounts), wanted, "{existing} {mount_point}");
        }
    }
}
