//! Who makes a call.

use std::net::IpAddr;
use std::sync::Arc;

use cmq_admin::trace as admin;
use cmq_engine::codec::{Reader, Writer};

use crate::Service;

/// The longest `NAMESPACE/NAME`.
const NAME_BYTES_MAX: usize = 63 + 1 + 253;

/// A caller, in the encoding in which it is stored and sent; cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Caller(Arc<[u8]>);

impl Caller {
    /// `name` is its identity, or the id of its key. None: it has neither.
    pub fn new(name: Option<&str>, pod: Option<&str>, address: Option<IpAddr>) -> Self {
        let mut out = Writer { bytes: Vec::with_capacity(128) };
        for text in [name, pod] {
            out.text_option(text.map(|text| &text[..text.floor_char_boundary(NAME_BYTES_MAX)]));
        }
        match address.map(|address| address.to_canonical()) {
            Some(IpAddr::V4(address)) => out.bytes.extend(address.octets()),
            Some(IpAddr::V6(address)) => out.bytes.extend(address.octets()),
            None => {}
        }
        Self(out.bytes.into())
    }

    /// The same service, whose calls are this caller's in traces and lists of consumers.
    pub fn calling(self, service: &Service) -> Service {
        Service { caller: Some(self), ..service.clone() }
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }
}

/// None: the bytes are empty, as those of a record without a caller.
pub(super) fn shown(bytes: &[u8]) -> Option<admin::Caller> {
    let (mut from, mut caller) = (Reader::new(bytes, "a caller"), admin::Caller::default());
    caller.name = from.text_option().ok()?.unwrap_or("anonymous").into();
    caller.pod = from.text_option().ok()?.map(Into::into);
    let address = match from.rest().len() {
        4 => from.array::<4>().map(IpAddr::from),
        _ => from.array::<16>().map(IpAddr::from),
    };
    caller.address = address.ok().map(|address| address.to_string());
    Some(caller)
}
