//! Who makes a call.

use std::net::IpAddr;
use std::sync::Arc;

use cmq_admin::trace as admin;
use cmq_engine::codec::{Reader, Writer};

/// The longest `NAMESPACE/NAME`.
const NAME_BYTES_MAX: usize = 63 + 1 + 253;

/// Bytes that are kept of each text of a [`Program`].
const PROGRAM_BYTES_MAX: usize = 128;
const IPV6_BYTES: usize = 16;
const ANONYMOUS: &str = "anonymous";

/// What a program says about itself. Nothing verifies it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Program<'a> {
    /// The id of the key with which it signs, at a broker that checks no signatures.
    pub key_id: Option<&'a str>,
    /// The parts of its `User-Agent` that are the same in all its calls.
    pub user_agent: Option<&'a str>,
}

/// A caller, in the encoding in which it is stored and sent; cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallerName(Arc<[u8]>);

impl CallerName {
    /// `name` is its identity, or the id of its key. None: it has neither.
    pub fn new(name: Option<&str>, pod: Option<&str>, address: Option<IpAddr>) -> Self {
        let mut out = Writer { bytes: Vec::with_capacity(128) };
        write_texts(&mut out, [name, pod], NAME_BYTES_MAX);
        match address.map(|address| address.to_canonical()) {
            Some(IpAddr::V4(address)) => out.bytes.extend(address.octets()),
            Some(IpAddr::V6(address)) => out.bytes.extend(address.octets()),
            None => {}
        }
        Self(out.bytes.into())
    }

    /// As [`CallerName::new`], for one of several programs that may share a name and an address.
    pub fn of_program(name: Option<&str>, pod: Option<&str>, address: IpAddr, program: Program<'_>) -> Self {
        if program.key_id.is_none() && program.user_agent.is_none() {
            return Self::new(name, pod, Some(address));
        }
        let mut out = Writer { bytes: Vec::with_capacity(256) };
        write_texts(&mut out, [name, pod], NAME_BYTES_MAX);
        // Release 0.3 ignores what follows an IPv6 address, but would misread what follows four bytes.
        out.bytes.extend(match address {
            IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
            IpAddr::V6(address) => address.octets(),
        });
        write_texts(&mut out, [program.key_id, program.user_agent], PROGRAM_BYTES_MAX);
        Self(out.bytes.into())
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }

    /// The whole encoding, with the program. [`shown`] reads it.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Its identity, the id of its key, or `anonymous`.
    pub(crate) fn identity(&self) -> &str {
        Reader::new(&self.0, "a caller").text_option().ok().flatten().unwrap_or(ANONYMOUS)
    }

    /// Its bytes without the program, which would double the memory of a trace.
    pub(crate) fn traced_bytes(&self) -> &[u8] {
        &self.0[..self.0.len() - self.program_bytes().len()]
    }

    pub(crate) fn program(&self) -> Program<'_> {
        let mut from = Reader::new(self.program_bytes(), "a program");
        Program { key_id: from.text_option().ok().flatten(), user_agent: from.text_option().ok().flatten() }
    }

    fn program_bytes(&self) -> &[u8] {
        let mut from = Reader::new(&self.0, "a caller");
        let has_names = from.text_option().is_ok() && from.text_option().is_ok();
        from.rest().get(IPV6_BYTES..).filter(|_| has_names).unwrap_or_default()
    }
}

fn write_texts(out: &mut Writer, texts: [Option<&str>; 2], bytes_max: usize) {
    for text in texts {
        out.text_option(text.map(|text| &text[..text.floor_char_boundary(bytes_max)]));
    }
}

/// None: the bytes are empty, as those of a record without a caller.
pub fn shown(bytes: &[u8]) -> Option<admin::Caller> {
    let (mut from, mut caller) = (Reader::new(bytes, "a caller"), admin::Caller::default());
    caller.name = from.text_option().ok()?.unwrap_or(ANONYMOUS).into();
    caller.pod = from.text_option().ok()?.map(Into::into);
    let address = match from.rest().len() {
        4 => from.array::<4>().map(IpAddr::from),
        _ => from.array::<IPV6_BYTES>().map(IpAddr::from),
    };
    caller.address = address.ok().map(|address| address.to_canonical().to_string());
    Some(caller)
}
