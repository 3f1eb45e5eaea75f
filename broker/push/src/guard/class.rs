//! The kinds of IP addresses.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Loopback,
    /// Not routed on the internet, and used for pods, Services and company networks.
    Private,
    /// Link-local, multicast, unassigned, or the metadata service of a cloud.
    Reserved,
    Public,
}

pub(super) fn classify(address: IpAddr) -> Class {
    if address.to_canonical().is_loopback() {
        return Class::Loopback;
    }
    match unwrap_ipv4(address) {
        IpAddr::V4(address) => classify_v4(address),
        IpAddr::V6(address) => classify_v6(address),
    }
}

/// The IPv4 address that a mapped, compatible, NAT64 or 6to4 address leads to; any other address unchanged.
pub(super) fn unwrap_ipv4(address: IpAddr) -> IpAddr {
    let IpAddr::V6(v6) = address else { return address };
    match v6.segments() {
        _ if v6.is_loopback() => address,
        [0, 0, 0, 0, 0, 0 | 0xffff, high, low]
        | [0x64, 0xff9b, 0, 0, 0, 0, high, low]
        | [0x2002, high, low, ..] => Ipv4Addr::from_bits(u32::from(high) << 16 | u32::from(low)).into(),
        _ => address,
    }
}

fn classify_v4(address: Ipv4Addr) -> Class {
    match address.octets() {
        // Metadata services outside the link-local range.
        [100, 100, 100, 200] | [168, 63, 129, 16] => Class::Reserved,
        // 127/8 gets here only inside an IPv6 address, where it means a gateway's loopback.
        [0 | 127 | 224..=239 | 255, ..] | [169, 254, ..] | [192, 0, 0, _] => Class::Reserved,
        [10, ..] | [172, 16..=31, ..] | [192, 168, ..] | [100, 64..=127, ..] => Class::Private,
        // Clusters that are short of addresses use the benchmarking, documentation and class E ranges.
        [198, 18..=19, ..] | [240..=254, ..] => Class::Private,
        _ if address.is_documentation() => Class::Private,
        // The default range of Services in GKE.
        [34, 118, 224..=239, _] => Class::Private,
        _ => Class::Public,
    }
}

fn classify_v6(address: Ipv6Addr) -> Class {
    match address.segments() {
        // Metadata services, and protocol assignments such as Teredo tunnels.
        [0xfd00, 0xec2, ..] | [0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254] | [0x2001, 0..=0x1ff, ..] => {
            Class::Reserved
        }
        [0xfc00..=0xfdff, ..] | [0x2001, 0xdb8, ..] => Class::Private,
        [0x2000..=0x3fff, ..] => Class::Public,
        _ => Class::Reserved,
    }
}
