//! The defaults of the container image.
//!
//! `ENV` and `CMD` in the Dockerfile cannot express them: `ENV` would move the data and open the ports of containers that are
//! configured already, and `CMD` would override the variables of the operator's pods.

use std::ffi::OsString;
use std::path::{self, Path, PathBuf};
use std::{env, fs};

use clap::{Arg, Command};
use cmq_recovery::backup::LOCAL_ADMIN_URL;
use cmq_storage::disk::DiskStore;

use crate::config::Config;
use crate::server::KEY_FILE;

/// Where users mount a volume.
const VOLUME: &str = "/data";
/// The default outside the image, and in the image of 0.1.0.
const IN_WORKING_DIR: &str = "cmq-data";
/// The data of 0.1.0, when the volume of its working directory is mounted at [`VOLUME`].
const IN_MOVED_WORKING_DIR: &str = "/data/cmq-data";
const CLIENT_ADDR: &str = "0.0.0.0:9324";
const ADMIN_ADDR: &str = "0.0.0.0:9326";
const CONSOLE_ADDR: &str = "0.0.0.0:9327";

/// Gives `command` the defaults of the image, if the program runs in it. Flags and variables override them.
pub fn with_defaults(command: Command) -> Command {
    if !is_in_image() {
        return command;
    }
    let data_dir = data_dir(|dir| Path::new(dir).is_dir(), &mounts());
    let is_unconfigured = keeps_default_ports(env::args_os()) && env::var_os("CMQ_CLIENT_ADDR").is_none();
    // clap takes only defaults that last as long as the program.
    let generated_key: &str =
        format!("{}/{KEY_FILE}", env::var("CMQ_DATA_DIR").as_deref().unwrap_or(data_dir)).leak();
    let set_default = |flag: Arg| match flag.get_long() {
        Some("data-dir") => flag.default_value(data_dir),
        Some("client-addr") if is_unconfigured => flag.default_value(CLIENT_ADDR),
        Some("console-addr") if is_unconfigured => flag.default_value(CONSOLE_ADDR),
        // The key of this container's broker goes to no other.
        Some("key-file") if Path::new(generated_key).exists() => {
            flag.default_value_if("from", LOCAL_ADMIN_URL, generated_key)
        }
        _ => flag,
    };
    command.mut_args(set_default).mut_subcommands(|tool| tool.mut_args(set_default))
}

/// Whether the command line has no flag but `--allow-anonymous`, which would be pointless on loopback.
fn keeps_default_ports(arguments: impl Iterator<Item = OsString>) -> bool {
    let mut flags = arguments.skip(1).map(OsString::into_encoded_bytes).filter(|word| word.starts_with(b"-"));
    flags.all(|flag| flag.starts_with(b"--allow-anonymous"))
}

/// Has a broker that runs alone listen on all ports that the image exposes.
pub(crate) fn use_usual_ports(config: &mut Config) {
    let [client, admin, console] = [CLIENT_ADDR, ADMIN_ADDR, CONSOLE_ADDR]
        .map(|addr| addr.parse().expect("the constants are addresses"));
    (config.client_addr, config.admin_addr, config.console.console_addr) = (client, admin, Some(console));
}

/// A new data directory would be deleted with the container.
#[derive(Debug, thiserror::Error)]
#[error(
    "{} is not on a volume, so its messages would be deleted with the container: mount a volume at {VOLUME} (-v cmq-data:{VOLUME}), or at \
     the directory that --data-dir names. For tests, pass --ephemeral", .0.display()
)]
pub(crate) struct NoVolume(PathBuf);

/// Refuses to begin data that is deleted with the container. Data that exists opens, so that its messages can be saved.
pub(crate) fn require_volume(dir: &Path) -> Result<(), NoVolume> {
    let is_new = !DiskStore::is_in(dir) && !cmq_peers::is_of_cluster(dir);
    if is_in_image() && is_new && !lasts(dir) { Err(NoVolume(dir.to_owned())) } else { Ok(()) }
}

/// Warns of settings that are harmless on a machine, and usually a mistake in a container.
pub(crate) fn warn_of_mistakes(config: &Config) {
    if !is_in_image() {
        return;
    }
    if config.client_addr.ip().is_loopback() {
        tracing::warn!(
            "the client port is on loopback, which a published port does not reach: add --client-addr {CLIENT_ADDR}"
        );
    }
    if !lasts(&config.data_dir) {
        tracing::warn!(
            "the data is not on a volume, and is deleted with the container: back it up, and restore it into a volume at {VOLUME}"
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

/// Whether a directory is on a volume, or will be once it is made.
fn lasts(dir: &Path) -> bool {
    let dir = path::absolute(dir).unwrap_or_default();
    dir.ancestors()
        .find_map(|above| above.canonicalize().ok())
        .is_some_and(|dir| is_on_volume(&dir, &mounts()))
}

fn mounts() -> String {
    String::from_utf8_lossy(&fs::read("/proc/self/mounts").unwrap_or_default()).into_owned()
}

fn is_on_volume(dir: &Path, mounts: &str) -> bool {
    let mut mount_points = mounts.lines().filter_map(|mount| mount.split(' ').nth(1));
    mount_points.any(|point| point != "/" && dir.starts_with(unescape(point)))
}

/// The list of mounts has these characters in octal.
fn unescape(point: &str) -> String {
    let escapes = [(r"\040", " "), (r"\011", "\t"), (r"\012", "\n"), (r"\134", r"\")];
    escapes.into_iter().fold(point.to_owned(), |point, (code, character)| point.replace(code, character))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_remedy_of_a_refused_start_keeps_the_default_ports() {
        let keeps = |line: &str| keeps_default_ports(line.split(' ').map(OsString::from));
        assert!(keeps("b") && keeps("b --allow-anonymous=client") && keeps("b --allow-anonymous client"));
        assert!(!keeps("b --allow-anonymous=client --join") && !keeps("b --access-keys keys.yaml"));
    }

    #[test]
    fn a_volume_may_have_a_space_in_its_path() {
        assert!(is_on_volume(Path::new("/my queues/data"), r"/dev/vda /my\040queues ext4 rw 0 0"));
    }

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
