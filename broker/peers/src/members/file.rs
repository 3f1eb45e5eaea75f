//! The file in which a volume remembers its cluster: lines of text, written as a whole.

use std::path::{Path, PathBuf};

use cmq_engine::catalogue::MEMBERS_MAX;
use cmq_storage::{StoreError, write_whole};

use super::{Founder, Identity, MembersError};
use crate::PeerAddress;

const FILE: &str = "member";

/// What the file says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Memory {
    /// Number of the volume.
    pub(super) volume: u128,
    /// Who the broker is; None: it belongs to no cluster yet.
    pub(super) identity: Option<Identity>,
    /// Whether its cluster has other members that can go on without it.
    pub(super) has_others: bool,
    /// The number that the volume gets when the others take it in anew, because its data cannot be trusted.
    pub(super) anew: Option<u128>,
    /// Whether a person lets the broker go on with this data, whatever it lacks, until it has caught up.
    pub(super) accepts_loss: bool,
    /// The last `--peers` with which the broker called all addresses of its catalogue.
    pub(super) peers: Vec<PeerAddress>,
}

impl Memory {
    /// That of a volume whose data is trusted, and that knows of no others yet.
    pub(super) fn new(volume: u128, identity: Option<Identity>) -> Self {
        Self { volume, identity, has_others: false, anew: None, accepts_loss: false, peers: Vec::new() }
    }

    /// The same for a broker that gets other data in the same place.
    pub(super) fn renewed(&self, volume: u128, identity: Option<Identity>) -> Self {
        Self { peers: self.peers.clone(), ..Self::new(volume, identity) }
    }

    pub(super) fn path(dir: &Path) -> PathBuf {
        dir.join(FILE)
    }

    /// Reads the file of a data directory; None: there is none.
    pub(super) fn read(dir: &Path) -> Result<Option<Self>, MembersError> {
        let path = Self::path(dir);
        match std::fs::read_to_string(&path) {
            Ok(text) => Self::parse(&text).map(Some).ok_or(MembersError::Damaged(path)),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(StoreError::Io("read a file", format!("{}: {error}", path.display())).into()),
        }
    }

    pub(super) fn write(&self, dir: &Path) -> Result<(), StoreError> {
        write_whole(&Self::path(dir), self.text().as_bytes())
    }

    fn text(&self) -> String {
        let mut text = format!("volume {:032x}\n", self.volume);
        if let Some(Identity { node, founders }) = &self.identity {
            text += &format!("node {node}\n");
            founders.iter().for_each(|(node, volume)| text += &format!("founder {node} {volume:032x}\n"));
        }
        self.peers.iter().for_each(|address| text += &format!("peer {address}\n"));
        if self.has_others {
            text += "others\n";
        }
        if self.accepts_loss {
            text += "trusted\n";
        }
        if let Some(volume) = self.anew {
            text += &format!("anew {volume:032x}\n");
        }
        text
    }

    fn parse(text: &str) -> Option<Self> {
        let number = |text: &str| u128::from_str_radix(text, 16).ok();
        let mut lines = text.lines().peekable();
        let volume = number(lines.next()?.strip_prefix("volume ")?)?;
        let identity = match lines.next_if(|line| line.starts_with("node ")) {
            None => None,
            Some(line) => {
                let node = line.strip_prefix("node ")?.parse().ok()?;
                let mut founders: Vec<Founder> = Vec::new();
                while let Some(line) = lines.next_if(|line| line.starts_with("founder ")) {
                    let (node, volume) = line.strip_prefix("founder ")?.split_once(' ')?;
                    founders.push((node.parse().ok()?, number(volume)?));
                }
                (1..=MEMBERS_MAX).contains(&founders.len()).then_some(())?;
                Some(Identity { node, founders })
            }
        };
        let mut peers = Vec::new();
        while let Some(line) = lines.next_if(|line| line.starts_with("peer ")) {
            peers.push(line.strip_prefix("peer ")?.parse().ok()?);
        }
        let has_others = lines.next_if_eq(&"others").is_some();
        let accepts_loss = lines.next_if_eq(&"trusted").is_some();
        let anew = match lines.next() {
            None => None,
            Some(line) => Some(number(line.strip_prefix("anew ")?)?),
        };
        lines.next().is_none().then_some(Self { volume, identity, has_others, anew, accepts_loss, peers })
    }
}
