//! The first words on a connection: who is there, and whether both are of one cluster.

use std::io;

use cmq_base::checksum;
use cmq_engine::catalogue::MEMBERS_MAX;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_replication::NodeId;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::members::Founder;

const PROTOCOL: u8 = 11;
const MAGIC: &[u8] = b"cmq-peer";
/// Bytes of a greeting or of its answer at most.
const BYTES_MAX: usize = 4 << 10;

/// What a broker tells of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Card {
    /// Number of its volume.
    pub(super) volume: u128,
    /// The nodes that its cluster was founded with; none before it belongs to one.
    pub(super) founders: Vec<Founder>,
}

/// What the one who connected says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Hello {
    /// Who it is, as a node.
    pub(super) from: NodeId,
    /// Who it wants to talk to.
    pub(super) to: NodeId,
    /// The volume that it expects there; 0: it founds a cluster, and knows none yet.
    pub(super) volume: u128,
    /// Where it listens itself: a newcomer knows nobody yet.
    pub(super) address: String,
    /// The list of brokers, as it was given; only brokers that found a cluster compare it.
    pub(super) peers: String,
    pub(super) card: Card,
}

/// What it is answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// Messages may come.
    Welcome(Card),
    /// Not yet: the node does not run, because the cluster is being founded or the volume is being opened.
    Later(Card),
    /// Never, and why.
    Refused(String),
    /// The data of the node that is wanted cannot be trusted: the volume of this number is to take its place, and is empty.
    Lost(u128),
}

impl Card {
    fn encode(&self, out: &mut Writer) {
        out.bytes.extend_from_slice(&self.volume.to_be_bytes());
        out.int(self.founders.len() as u64);
        for (node, volume) in &self.founders {
            out.int(*node).bytes.extend_from_slice(&volume.to_be_bytes());
        }
    }

    fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let volume = u128::from_be_bytes(from.array()?);
        let founder = |from: &mut Reader<'_>| Ok((from.int()?, u128::from_be_bytes(from.array()?)));
        Ok(Self { volume, founders: from.list(MEMBERS_MAX, founder)? })
    }
}

/// Why a broker that greets so cannot be talked to, if it is one of another protocol. The first bytes of a greeting and the form of a
/// refusal never change, so that both sides can tell their logs.
pub(super) fn other_protocol(greeting: &[u8]) -> Option<String> {
    let theirs = greeting.strip_prefix(MAGIC)?.first().filter(|theirs| **theirs != PROTOCOL)?;
    Some(format!(
        "protocol {theirs} was offered to cmq-broker {}, which speaks {PROTOCOL}: the changelog says which versions work together",
        env!("CARGO_PKG_VERSION")
    ))
}

impl Hello {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = Writer::default();
        out.bytes.extend_from_slice(MAGIC);
        out.u8(PROTOCOL).int(self.from).int(self.to);
        out.blob(self.address.as_bytes()).blob(self.peers.as_bytes());
        out.bytes.extend_from_slice(&self.volume.to_be_bytes());
        self.card.encode(&mut out);
        sealed(out)
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut from = Reader::new(bytes, "the greeting of another broker");
        if from.take(MAGIC.len())? != MAGIC || from.u8()? != PROTOCOL {
            return Err(from.error());
        }
        let (who, to) = (from.int()?, from.int()?);
        let (address, peers) = (from.text()?.to_owned(), from.text()?.to_owned());
        let volume = u128::from_be_bytes(from.array()?);
        let hello = Self { from: who, to, volume, address, peers, card: Card::decode(&mut from)? };
        check_seal(bytes, from)?;
        Ok(hello)
    }
}

impl Answer {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = Writer::default();
        match self {
            Self::Welcome(card) => card.encode(out.u8(0)),
            Self::Later(card) => card.encode(out.u8(1)),
            Self::Refused(reason) => {
                out.u8(2).blob(reason.as_bytes());
                return out.bytes;
            }
            Self::Lost(volume) => out.u8(3).bytes.extend_from_slice(&volume.to_be_bytes()),
        }
        sealed(out)
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut from = Reader::new(bytes, "what another broker answers to a greeting");
        let answer = match from.u8()? {
            0 => Self::Welcome(Card::decode(&mut from)?),
            1 => Self::Later(Card::decode(&mut from)?),
            2 => return Ok(Self::Refused(from.text()?.to_owned())),
            3 => Self::Lost(u128::from_be_bytes(from.array()?)),
            _ => return Err(from.error()),
        };
        check_seal(bytes, from)?;
        Ok(answer)
    }
}

/// Appends a checksum. One wrong bit would credit all that comes on a connection to another broker.
fn sealed(Writer { mut bytes }: Writer) -> Vec<u8> {
    bytes.extend_from_slice(&checksum::of(&bytes).to_be_bytes());
    bytes
}

/// Checks that the rest of `bytes` is the checksum of what was read.
fn check_seal(bytes: &[u8], mut from: Reader<'_>) -> Result<(), DecodeError> {
    let read = &bytes[..bytes.len() - from.rest().len()];
    if from.array()? == checksum::of(read).to_be_bytes() { from.end() } else { Err(from.error()) }
}

/// Writes a greeting or an answer.
pub(super) async fn write(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    stream.write_u32(bytes.len() as u32).await?;
    stream.write_all(bytes).await?;
    stream.flush().await
}

/// Reads a greeting or an answer.
pub(super) async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let length = stream.read_u32().await? as usize;
    if length > BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "no broker of this kind is there"));
    }
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}
