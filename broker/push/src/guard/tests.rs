//! Tables for pure functions: nothing here opens a socket.

use super::*;

fn guard(flags: &str) -> Guard {
    Guard::new(PushOptions::from_flags(flags), false)
}

fn allows(guard: &Guard, address: &str) -> bool {
    guard.check("shop.test", address.parse().unwrap(), None).is_ok()
}

#[test]
fn addresses_are_classified_also_inside_ipv6() {
    for (class, addresses) in [
        (Class::Loopback, "127.0.0.1 127.9.9.9 ::1 ::ffff:127.0.0.1"),
        (
            Class::Private,
            "10.0.0.1 172.16.0.1 172.31.255.255 192.168.1.1 100.64.0.1 198.19.0.1 240.0.0.1 fd12::1",
        ),
        (Class::Private, "::ffff:10.0.0.1 ::10.0.0.1 64:ff9b::10.0.0.1 2002:a00:1::"),
        (Class::Reserved, "0.0.0.0 169.254.169.254 100.100.100.200 168.63.129.16 224.0.0.1 255.255.255.255"),
        (Class::Reserved, ":: fe80::1 ff02::1 fd00:ec2::254 2001::1 64:ff9b:1::1 ::127.0.0.1 2002:7f00:1::"),
        (Class::Reserved, "::ffff:169.254.169.254 64:ff9b::a9fe:a9fe 2002:a9fe:a9fe::1"),
        (Class::Public, "11.0.0.1 172.32.0.1 100.128.0.1 2a00::1 64:ff9b::11.0.0.1"),
    ] {
        for address in addresses.split(' ') {
            assert_eq!(classify(address.parse().unwrap()), class, "{address}");
        }
    }
}

#[test]
fn each_setting_opens_only_its_own_addresses() {
    let local = |flags| Guard::new(PushOptions::from_flags(flags), true);
    let addresses = ["11.0.0.1", "10.1.0.1", "10.2.0.1", "127.0.0.1", "169.254.169.254"];
    for (guard, allowed) in [
        (guard(""), [true, false, false, false, false]),
        (guard("--push-allowed-networks 10.1.0.0/16"), [true, true, false, false, false]),
        (guard("--push-allowed-networks 0.0.0.0/0"), [true, true, true, false, false]),
        (guard("--push-allowed-networks 127.0.0.1,169.254.169.254"), [true, false, false, true, false]),
        (local(""), [true, true, true, true, false]),
        (
            local("--push-loopback-only --push-allowed-networks 10.0.0.0/8"),
            [false, false, false, true, false],
        ),
    ] {
        assert_eq!(addresses.map(|address| allows(&guard, address)), allowed, "{guard:?}");
        assert_eq!(addresses.map(|address| guard.check_host(address, None).is_ok()), allowed, "{guard:?}");
    }
}

#[test]
fn services_are_reached_by_namespace() {
    let guard = guard("--push-namespaces shop");
    for (host, owner, is_allowed) in [
        ("web.shop.svc", None, true),
        ("web-0.web.shop.svc.cluster.local.", None, true),
        ("web.bank.svc", None, false),
        ("web.bank.svc", Some("bank"), true),
        ("web.shop.svc", Some("bank"), false),
        ("web.shop", None, false),
        ("shop.svc", None, false),
        ("web.shop.svc.other.test", None, false),
        ("web.shop.svc.bank.svc", None, false),
    ] {
        assert_eq!(guard.check(host, [10, 0, 0, 1].into(), owner).is_ok(), is_allowed, "{host} {owner:?}");
    }
    assert!(guard.check("web.shop.svc", [169, 254, 169, 254].into(), None).is_err());
    assert_eq!(guard.check_host("web.bank.svc", None), Err(Blocked::Namespace("bank".into())));
}

#[test]
fn an_alias_reaches_no_more_than_its_canonical_name() {
    let guard = guard("--push-allowed-networks 10.9.0.0/16").at(Site::parse(
        "",
        "",
        "search a.svc.k8s.test svc.k8s.test",
    ));
    for (host, canonical_name, address, is_allowed) in [
        ("web.shop.svc", "web.shop.svc.cluster.local", "10.0.0.1", true),
        ("web.shop.svc", "other.shop.svc.k8s.test", "10.0.0.1", true),
        ("web.shop.svc", "web.shop.svc.cluster.local", "2a00::1", true),
        ("web.shop.svc", "hooks.test", "11.0.0.1", true),
        ("web.shop.svc", "intranet.test", "10.9.0.1", true),
        ("web.shop.svc", "intranet.test", "10.0.0.1", false),
        ("web.shop.svc", "web.shop.svc.other.test", "10.0.0.1", false),
        ("web.shop.svc", "web.bank.svc.cluster.local", "10.0.0.1", false),
        ("web.shop.svc", "10-0-0-1.shop.pod.cluster.local", "10.0.0.1", false),
        ("web.shop.svc", "2a00--1.shop.pod.cluster.local", "2a00::1", false),
        ("web.bank", "web.bank.svc.k8s.test", "2a00::1", false),
        ("hooks.test", "web.shop.svc.cluster.local", "10.0.0.1", false),
    ] {
        let judged = guard.check_resolved(host, canonical_name, address.parse().unwrap(), Some("shop"));
        assert_eq!(judged.is_ok(), is_allowed, "{host} {canonical_name} {address}");
    }
}

#[test]
fn global_addresses_of_the_cluster_are_private() {
    let interfaces = "00000000000000000000000000000001 01 80 10 80 lo\n2a000001000200030000000000000009 02 80 00 80 eth0\n";
    let guard = guard("--push-allowed-networks 2a00:1:2:7::/64 --push-private-networks 11.1.0.0/16")
        .at(Site::parse("2a00:5::1", interfaces, ""));
    for address in ["2a00:1:2:ff::1", "2a00:5::a", "11.1.0.1", "64:ff9b::11.1.0.1"] {
        assert!(!allows(&guard, address) && guard.check_host(address, Some("shop")).is_err(), "{address}");
        assert_eq!(guard.check("web.shop.svc", address.parse().unwrap(), Some("shop")), Ok(()));
    }
    for address in ["2a00:1:3::1", "2a00:1:2:7::1", "11.2.0.1", "::ffff:11.2.0.1"] {
        assert!(allows(&guard, address), "{address}");
    }
}
