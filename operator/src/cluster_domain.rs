//! The DNS domain of the cluster. The kubelet writes it into the search path of every pod, so the operator needs no flag for it.

use std::sync::LazyLock;

static DETECTED: LazyLock<Option<String>> =
    LazyLock::new(|| in_search_path(&std::fs::read_to_string("/etc/resolv.conf").ok()?).map(str::to_owned));

/// The domain, if the operator runs in a pod and the domain is not `cluster.local`.
pub(crate) fn detect() -> Option<&'static str> {
    DETECTED.as_deref()
}

/// A pod searches `NAMESPACE.svc.DOMAIN`, then `svc.DOMAIN`, and then `DOMAIN`.
fn in_search_path(resolv_conf: &str) -> Option<&str> {
    let path = resolv_conf.lines().find_map(|line| line.strip_prefix("search"))?;
    let path = Vec::from_iter(path.split_whitespace().map(|domain| domain.trim_end_matches('.')));
    let [own, services, domain, ..] = path[..] else { return None };
    let is_of_pod = services.strip_prefix("svc.") == Some(domain) && own.ends_with(services);
    (is_of_pod && domain != "cluster.local").then_some(domain)
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_search_path_of_a_pod_names_a_domain() {
        for (search, expected) in [
            ("cmq.svc.corp.example svc.corp.example corp.example ec2.internal", Some("corp.example")),
            ("svc.svc.k8s. svc.k8s. k8s.", Some("k8s")),
            ("cmq.svc.cluster.local svc.cluster.local cluster.local", None),
            ("a.example svc.example b.example", None),
            ("", None),
        ] {
            let text = format!("nameserver 10.0.0.10\nsearch {search}\noptions ndots:5\n");
            assert_eq!(super::in_search_path(&text), expected, "{search}");
        }
    }
}
