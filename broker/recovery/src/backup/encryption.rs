//! Encrypted backups: an ordinary age file around the plain backup, for X25519 keys.
//!
//! The header has one more stanza, `-> cmq-cluster ID`, because a backup must recognize its predecessor without a private key. Readers
//! of age skip stanzas that they do not know.
//!
//! No error repeats the value of a flag or a line of a key file, because either may be a private key.

#![expect(deprecated, reason = "the keys of backups are X25519 keys, as age-keygen makes them")]

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, Cursor, ErrorKind, Read, Write};
use std::path::Path;

use age::stream::StreamWriter;
use age::x25519::{Identity, Recipient};
use age::{DecryptError, Decryptor, EncryptError, Encryptor};
use age_core::format::{FileKey, Stanza};
use cmq_base::text;

/// Public keys of one backup at most.
///
/// Beyond it: the backup fails.
const RECIPIENTS_MAX: usize = 8;
/// Bytes of a file of private keys at most.
///
/// Beyond it: the restore fails.
const KEY_FILE_BYTES_MAX: u64 = 1 << 20;
/// Bytes of an age header at most. The parser has no limit of its own.
///
/// Beyond it: the file counts as damaged.
pub(super) const HEADER_BYTES_MAX: u64 = 16 << 10;
/// What every age file begins with.
const MAGIC: &[u8] = b"age-encryption.org/";
/// What the last line of an age header begins with.
const HEADER_END: &[u8] = b"\n--- ";
/// The type of the stanza that names the cluster.
const CLUSTER_TAG: &str = "cmq-cluster";

/// Why a key is unusable, or a backup cannot be decrypted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("--encrypt-to takes at most {RECIPIENTS_MAX} keys")]
    TooManyRecipients,
    #[error(
        "key {0} of --encrypt-to is not an X25519 public key; give the age1... that `age-keygen -y FILE` prints"
    )]
    Recipient(usize),
    #[error("cannot read the file of --decrypt-with: {0}")]
    KeyFile(io::Error),
    #[error("line {0} in the file of --decrypt-with is not an X25519 private key (AGE-SECRET-KEY-1...)")]
    Identity(usize),
    #[error("the file of --decrypt-with has no key; give the file that age-keygen wrote")]
    NoIdentity,
    #[error(
        "the backup is encrypted; give its private key with --decrypt-with, or in Kubernetes with restore.decryptionKeySecretRef"
    )]
    KeyNeeded,
    #[error("the backup is not encrypted with age; if you expect that, restore it without a key")]
    NotEncrypted,
    #[error("the backup is encrypted to other keys than {0}; the log of the backup names them")]
    WrongKey(String),
    #[error("the encrypted file is damaged or cut off; restore another backup")]
    Damaged,
    #[error("cannot read the backup: {0}")]
    Read(#[from] io::Error),
}

/// The public keys that a backup is encrypted to. Without any, it stays plain.
pub(super) struct Recipients(Vec<Recipient>);

impl Recipients {
    pub(super) fn parse(keys: &[String]) -> Result<Self, Error> {
        if keys.len() > RECIPIENTS_MAX {
            return Err(Error::TooManyRecipients);
        }
        let keys = keys
            .iter()
            .zip(1..)
            .map(|(key, number)| key.trim().parse::<Recipient>().map_err(|_| Error::Recipient(number)));
        Ok(Self(keys.collect::<Result<_, _>>()?))
    }

    pub(super) fn writer<W: Write>(&self, to: W, cluster: u128) -> io::Result<Writer<W>> {
        if self.0.is_empty() {
            return Ok(Writer::Plain(to));
        }
        let label = ClusterLabel(cluster);
        let keys = self.0.iter().map(|key| key as &dyn age::Recipient);
        let encryptor = Encryptor::with_recipients(keys.chain([&label as &dyn age::Recipient]));
        Ok(Writer::Encrypted(Box::new(encryptor.map_err(io::Error::other)?.wrap_output(to)?)))
    }

    /// The end of the log line with the backup's name. An age file does not name its keys.
    pub(super) fn log_suffix(&self) -> String {
        if self.0.is_empty() {
            String::new()
        } else {
            format!(", encrypted to {}", list(self.0.iter().cloned()))
        }
    }
}

/// Adds the stanza that names the cluster. It carries no key.
struct ClusterLabel(u128);

impl age::Recipient for ClusterLabel {
    fn wrap_file_key(&self, _: &FileKey) -> Result<(Vec<Stanza>, HashSet<String>), EncryptError> {
        let stanza =
            Stanza { tag: CLUSTER_TAG.into(), args: vec![format!("{:032x}", self.0)], body: Vec::new() };
        Ok((vec![stanza], HashSet::new()))
    }
}

/// The cluster that the header of an age file names. Backups of 0.3 name none.
pub(super) fn cluster_of(head: &[u8]) -> Option<u128> {
    let text = String::from_utf8_lossy(head.strip_prefix(MAGIC)?);
    let mut header = text.lines().take_while(|line| !line.starts_with("--- "));
    let id =
        header.find_map(|line| line.strip_prefix("-> ")?.strip_prefix(CLUSTER_TAG)?.strip_prefix(' '))?;
    u128::from_str_radix(id, 16).ok()
}

fn list(keys: impl Iterator<Item = Recipient>) -> String {
    keys.map(|key| key.to_string()).collect::<Vec<_>>().join(", ")
}

/// Writes a backup, which is incomplete until [`Writer::finish`].
pub(super) enum Writer<W: Write> {
    Plain(W),
    Encrypted(Box<StreamWriter<W>>),
}

impl<W: Write> Writer<W> {
    pub(super) fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::Plain(to) => to.write_all(bytes),
            Self::Encrypted(to) => to.write_all(bytes),
        }
    }

    pub(super) fn finish(self) -> io::Result<()> {
        match self {
            Self::Plain(mut to) => to.flush(),
            Self::Encrypted(to) => to.finish()?.flush(),
        }
    }
}

/// The private keys of a restore. Without any, the backup must be plain.
pub(crate) struct Identities(Vec<Identity>);

impl Identities {
    pub(crate) fn read(file: Option<&Path>) -> Result<Self, Error> {
        let Some(file) = file else { return Ok(Self(Vec::new())) };
        let text = File::open(file).and_then(|file| text::read(file, KEY_FILE_BYTES_MAX));
        Self::parse(&text.map_err(Error::KeyFile)?)
    }

    fn parse(text: &str) -> Result<Self, Error> {
        let lines = text.lines().map(str::trim).zip(1..);
        let keys = lines
            .filter(|(line, _)| !line.is_empty() && !line.starts_with('#'))
            .map(|(line, number)| line.parse::<Identity>().map_err(|_| Error::Identity(number)))
            .collect::<Result<Vec<_>, _>>()?;
        if keys.is_empty() { Err(Error::NoIdentity) } else { Ok(Self(keys)) }
    }

    /// The plain backup in a file.
    pub(crate) fn reader(&self, mut file: Box<dyn Read>) -> Result<Box<dyn Read>, Error> {
        let mut start = Vec::new();
        file.by_ref().take(MAGIC.len() as u64).read_to_end(&mut start)?;
        if self.0.is_empty() {
            if start == MAGIC {
                return Err(Error::KeyNeeded);
            }
            return Ok(Box::new(Cursor::new(start).chain(file)));
        }
        if !MAGIC.starts_with(&start) {
            return Err(Error::NotEncrypted);
        }
        file.by_ref().take(HEADER_BYTES_MAX).read_to_end(&mut start)?;
        if !start.windows(HEADER_END.len()).any(|bytes| bytes == HEADER_END) {
            return Err(Error::Damaged);
        }
        let keys = self.0.iter().map(|key| key as &dyn age::Identity);
        match Decryptor::new(Cursor::new(start).chain(file)).and_then(|header| header.decrypt(keys)) {
            Ok(plain) => Ok(Box::new(Decrypted(plain))),
            Err(DecryptError::NoMatchingKeys) => {
                Err(Error::WrongKey(list(self.0.iter().map(Identity::to_public))))
            }
            Err(DecryptError::Io(error)) if !is_damage(&error) => Err(Error::Read(error)),
            Err(_) => Err(Error::Damaged),
        }
    }
}

/// Reports damage as such. The "decryption error" of `age` would suggest a wrong key.
struct Decrypted<R>(R);

impl<R: Read> Read for Decrypted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0
            .read(buffer)
            .map_err(|error| if is_damage(&error) { io::Error::other(Error::Damaged) } else { error })
    }
}

fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
}

#[cfg(test)]
mod tests {
    use age::secrecy::ExposeSecret;

    use super::*;

    fn decrypt(key: &Identity, file: &[u8]) -> Result<Vec<u8>, Error> {
        let mut plain = Vec::new();
        Identities(vec![key.clone()])
            .reader(Box::new(Cursor::new(file.to_vec())))?
            .read_to_end(&mut plain)?;
        Ok(plain)
    }

    #[test]
    fn a_file_that_is_cut_anywhere_is_called_so() {
        let (key, mut file) = (Identity::generate(), Vec::new());
        let mut writer = Recipients(vec![key.to_public()]).writer(&mut file, 7).unwrap();
        writer.write_all(b"backup").unwrap();
        writer.finish().unwrap();
        assert_eq!(decrypt(&key, &file).unwrap(), b"backup");
        for length in 0..file.len() {
            let error = decrypt(&key, &file[..length]).unwrap_err().to_string();
            assert!(error.contains("damaged or cut off"), "{length}: {error}");
        }
    }

    #[test]
    fn an_endless_header_is_refused() {
        let file = Cursor::new("age-encryption.org/v1\n-> ").chain(io::repeat(b'a'));
        assert!(matches!(Identities(vec![Identity::generate()]).reader(Box::new(file)), Err(Error::Damaged)));
    }

    #[test]
    fn a_key_file_has_comments_and_private_keys() {
        let key = Identity::generate();
        let lines = format!("# created: today\r\n\r\n{}\r\n", key.to_string().expose_secret());
        assert_eq!(Identities::parse(&lines.repeat(2)).unwrap().0.len(), 2);
        assert!(matches!(Identities::parse(&format!("{lines}{}", key.to_public())), Err(Error::Identity(4))));
        assert!(matches!(Identities::parse("# empty\n"), Err(Error::NoIdentity)));
    }

    #[test]
    fn recipients_are_limited() {
        let keys = vec![Identity::generate().to_public().to_string(); RECIPIENTS_MAX + 1];
        assert!(Recipients::parse(&keys[1..]).is_ok());
        assert!(matches!(Recipients::parse(&keys), Err(Error::TooManyRecipients)));
    }
}
