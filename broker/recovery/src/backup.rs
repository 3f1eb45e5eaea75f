//! `cmq-broker backup`: asks a broker that serves for a backup, and puts it where it belongs once it is complete.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, Read, Write};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use bytes::Bytes;
use clap::Args;
use cmq_admin::BACKUP_NOT_PRUNED;
use cmq_base::output::Progress;
use cmq_base::text::{self, escape};
use cmq_net::tls::{self, Peers, Tls};
use cmq_replication::backup::format::{Block, BlockReader};
use cmq_storage::StoreError;
use hyper::header::{AUTHORIZATION, HeaderValue};
use hyper::{Request, StatusCode, Uri};
use rustix::io::Errno;

use encryption::Recipients;
use http::{Body, Server};
use place::{Folder, Listing, Place};

pub(crate) mod cloud;
pub(crate) mod descent;
mod directory;
pub(crate) mod encryption;
mod http;
mod name;
mod newest;
pub(crate) mod place;
mod replace;
pub mod s3;

use replace::Previous;

pub use http::{ANSWER_WITHIN, CONNECT_WITHIN};

/// Bytes of an error that are shown.
const ERROR_BYTES_MAX: u64 = 4 << 10;
/// Bytes of a file with a console key.
const KEY_FILE_BYTES_MAX: u64 = 4 << 10;
/// The admin port of a broker on this machine.
pub const LOCAL_ADMIN_URL: &str = "http://127.0.0.1:9326";

/// Whose backup goes where.
#[derive(Clone, Debug, Args)]
#[command(after_help = cloud::HELP)]
pub struct BackupArgs {
    /// Back up the cluster of the broker at this admin URL. If the host name has several addresses, each is tried.
    #[arg(long, value_name = "URL", default_value = LOCAL_ADMIN_URL)]
    pub from: Uri,
    /// Where the backup is written. In DIR/ or s3://BUCKET/FOLDER/ it gets a name with its time. FILE or s3://BUCKET/KEY is replaced
    /// when the new one is complete. An old file that is no backup of this cluster is kept as NAME.kept-TIME. gs:// and az:// work
    /// like s3://. `-` is standard output.
    #[arg(long, value_name = "PLACE")]
    pub to: String,
    /// Keep the newest N backups of this cluster in the folder, and delete its older ones. Nothing else is deleted. Default: keep all.
    #[arg(long, value_name = "N")]
    pub keep: Option<NonZeroUsize>,
    /// Connect with TLS, using ca.crt, tls.crt and tls.key from this directory. A broker's own files work.
    #[arg(long, env = "CMQ_ADMIN_TLS", value_name = "DIR")]
    pub tls: Option<PathBuf>,
    /// Read the console key from this file, for an admin port without TLS. Default in the container image: the key that its broker generated.
    #[arg(long, env = "CMQ_CONSOLE_KEY", value_name = "FILE")]
    pub key_file: Option<PathBuf>,
    // These two have no variables, so that an older program fails instead of ignoring them.
    /// Encrypt the backup to this public key of age (age1...). Repeat it for up to 8 keys; the private key of any one restores.
    #[arg(long, value_name = "KEY")]
    pub encrypt_to: Vec<String>,
    /// Ask the instance metadata service for credentials if no variable gives any: for the role of an EC2 node, GKE Workload Identity,
    /// or a managed identity of Azure.
    #[arg(long)]
    pub instance_metadata: bool,
}

/// Why there is no backup, or too many.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("{0} is no address of an admin port: http://HOST:PORT, or https://HOST:PORT with --tls")]
    Address(Uri),
    #[error("--keep needs a folder: let --to end with /")]
    NoFolder,
    #[error(transparent)]
    Tls(#[from] tls::Error),
    #[error(transparent)]
    Key(#[from] encryption::Error),
    #[error("cannot read the console key from {} (--key-file or CMQ_CONSOLE_KEY): {}", .0.display(), .1)]
    ConsoleKey(PathBuf, io::Error),
    #[error("no backup from {0}: {1}")]
    Ask(Uri, io::Error),
    #[error(
        "no backup from {0}: the connection was refused; start the broker, or name its admin port with --from"
    )]
    NoBroker(Uri),
    #[error("the broker did not send a whole backup, its log may say why: {0}")]
    NotWhole(String),
    #[error("cannot write to {0}: {1}")]
    Write(String, io::Error),
    #[error("the backup was made, but older ones cannot be deleted: {0}")]
    Prune(io::Error),
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Self {
        Self::NotWhole(match error {
            // It is of the connection, and not of any storage.
            StoreError::Io(_, why) => why,
            error => error.to_string(),
        })
    }
}

/// Fetches a backup, and says where it is. Fails when it is not complete, and with [`BACKUP_NOT_PRUNED`] when older ones
/// cannot be deleted.
pub fn run(args: &BackupArgs) -> ExitCode {
    match back_up(args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{}", escape(&error));
            if matches!(error, Error::Prune(_)) { BACKUP_NOT_PRUNED.into() } else { ExitCode::FAILURE }
        }
    }
}

/// Reports on standard error, for standard output may be the backup.
fn back_up(args: &BackupArgs) -> Result<(), Error> {
    let recipients = Recipients::parse(&args.encrypt_to)?;
    let unwritten = |error| Error::Write(args.to.clone(), error);
    let place = Place::named(&args.to, args.instance_metadata).map_err(unwritten)?;
    if args.keep.is_some() && place.as_ref().is_none_or(|place| place.name.is_some()) {
        return Err(Error::NoFolder);
    }
    // Listed first: later backups are of other runs. If two runs could delete each other's backup, none might be left.
    let older = place.as_ref().filter(|place| place.name.is_none()).map(|place| place.folder.backups());
    // It is checked on its way: only a whole backup may take the place of others.
    let seen = RefCell::default();
    let progress = Progress::start("backing up");
    let mut blocks = BlockReader::new(Tap { from: ask(args)?, seen: &seen });
    let beginning = blocks.beginning()?;
    let mut copy = |to: &mut dyn Write| -> Result<u64, Error> {
        let mut to = recipients.writer(to, beginning.cluster_id).map_err(unwritten)?;
        loop {
            let block = blocks.next_block()?;
            progress.add(seen.borrow().len());
            to.write_all(&seen.take()).map_err(unwritten)?;
            if matches!(block, Block::End { .. }) {
                return to.finish().map(|()| blocks.bytes()).map_err(unwritten);
            }
        }
    };
    let Some(Place { folder, name }) = place else {
        let bytes = copy(&mut io::stdout().lock())?;
        match rustix::fs::fsync(io::stdout()) {
            // Pipes and sockets have nothing to sync.
            Ok(()) | Err(Errno::INVAL | Errno::ROFS) => {}
            Err(error) => return Err(unwritten(error.into())),
        }
        drop(progress);
        eprintln!("the backup holds {}", blocks.contents());
        eprintln!("{bytes} bytes written to standard output{}", recipients.log_suffix());
        return Ok(());
    };
    // A dated name has the id of the cluster, so no foreign file has it.
    let is_fixed = name.is_some();
    // Without --keep the right to list is not needed.
    let name = name.unwrap_or_else(|| name::of(&beginning, older.iter().flatten().flat_map(Listing::keys)));
    let stored = folder.create(&name, beginning.cluster_id).map_err(unwritten).and_then(|draft| {
        let previous = if is_fixed {
            Previous::read(&*folder, &name, beginning.cluster_id)
        } else {
            Previous::Replaceable
        };
        let mut draft =
            previous.safeguard(draft, &*folder, &name, beginning.cluster_id).map_err(unwritten)?;
        let bytes = copy(&mut draft)?;
        draft.sync().map_err(unwritten)?;
        // This comes last, so that a failed backup keeps nothing aside, and the broker does not wait for a copy.
        previous.keep_if_foreign(&*folder, &name).map_err(unwritten)?;
        draft.publish().map(|()| bytes).map_err(unwritten)
    });
    drop(progress);
    if let (Err(Error::Write(..)), Some(keep), Some(Ok(older))) = (&stored, args.keep, &older) {
        // What an earlier run has left too much could take the room for ever. The one that failed counts, so `keep` others stay.
        _ = prune(&*folder, older, &name, keep.saturating_add(1));
    }
    let bytes = stored?;
    eprintln!("the backup holds {}", blocks.contents());
    eprintln!("{bytes} bytes written to {}{}", folder.address(&name), recipients.log_suffix());
    let Some((keep, older)) = args.keep.zip(older) else { return Ok(()) };
    older.and_then(|older| prune(&*folder, &older, &name, keep)).map_err(Error::Prune)
}

/// Deletes older backups of the cluster that `made` is of. That one stays, whatever clocks said. Those of other clusters stay too: a
/// broker that lost its data and began anew must not delete what could bring it back.
fn prune(folder: &dyn Folder, older: &Listing, made: &str, keep: NonZeroUsize) -> io::Result<()> {
    let others = older.keys().filter(|other| *other != made && name::cluster(other) == name::cluster(made));
    let mut others = Vec::from_iter(others);
    // Those that this clock and the broker's both find in the future would stay until then.
    others.sort_by_cached_key(|other| !(other.as_str() > made && name::is_ahead(other)));
    // The oldest first: while one cannot be deleted, runs that are repeated must not wear away the newer ones.
    for old in &others[..others.len().saturating_sub(keep.get() - 1)] {
        folder.delete(old)?;
        eprintln!("deleted {}", folder.address(old));
    }
    Ok(())
}

/// Keeps what is read through it.
struct Tap<'a> {
    from: Body,
    seen: &'a RefCell<Vec<u8>>,
}

impl Read for Tap<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.from.read(buffer)?;
        self.seen.borrow_mut().extend_from_slice(&buffer[..length]);
        Ok(length)
    }
}

/// The backup of the first broker of this name that makes one: others may be down, or behind.
fn ask(args: &BackupArgs) -> Result<Body, Error> {
    let dir = args.tls.as_ref().filter(|_| args.from.scheme_str() == Some("https"));
    let tls = dir.map(|dir| Tls::open(dir, Peers::MustShowCertificate)).transpose()?;
    let server = Server::at(&args.from, tls.and_then(|tls| tls.client_config()));
    let server = server.ok_or_else(|| Error::Address(args.from.clone()))?;
    let key = args.key_file.as_deref().filter(|_| dir.is_none()).map(authorization).transpose()?;
    let asked = server.at_any_address(|stream| {
        let request = match &key {
            // The console's port would omit the credentials of webhooks, and nobody watches a timer.
            Some(key) => Request::post("/api/v1/backup?complete=true").header(AUTHORIZATION, key),
            None => Request::post("/api/v1/backup"),
        };
        let request = request.header("host", server.authority());
        let request = request.header("x-requested-by", "cmq-broker backup").body(Bytes::new());
        let (head, body) = server.call(stream, request.map_err(io::Error::other)?)?.into_parts();
        if head.status == StatusCode::OK {
            return Ok(body);
        }
        let text = io::read_to_string(body.take(ERROR_BYTES_MAX)).unwrap_or_default();
        let remedy = match head.status {
            StatusCode::UNAUTHORIZED => "; name the file of the broker's console key with --key-file",
            _ => "",
        };
        Err(io::Error::other(format!("{}: {}{remedy}", head.status, text.trim_end())))
    });
    asked.map_err(|error| match error.kind() {
        io::ErrorKind::ConnectionRefused => Error::NoBroker(args.from.clone()),
        _ => Error::Ask(args.from.clone(), error),
    })
}

/// The header that presents the console key of this file.
fn authorization(file: &Path) -> Result<HeaderValue, Error> {
    let read = || {
        let key = text::read(File::open(file)?, KEY_FILE_BYTES_MAX)?;
        HeaderValue::try_from(format!("Bearer {}", key.trim()))
            .map_err(|_| io::Error::other("a key is one line"))
    };
    read().map_err(|error| Error::ConsoleKey(file.into(), error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_are_kept_also_if_all_are_of_a_clock_that_is_ahead() {
        let dir = tempfile::tempdir().unwrap();
        let name = |year| format!("{year}0101T000000.000Z-{:032x}.backup", 7);
        [2001, 2997, 2998].iter().for_each(|year| std::fs::write(dir.path().join(name(*year)), "").unwrap());
        let folder = directory::Directory(dir.path().to_owned());
        prune(&folder, &folder.backups().unwrap(), &name(2999), 3.try_into().unwrap()).unwrap();
        assert!(folder.backups().unwrap().into_keys().eq([name(2997), name(2998)]));
    }
}
