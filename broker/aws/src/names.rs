//! What host names, URLs and ARNs tell.

/// Each comes before the domains that it is part of.
const DOMAINS: [&str; 6] = [
    ".vpce.amazonaws.com",
    ".queue.amazonaws.com",
    ".amazonaws.com",
    ".amazonaws.com.cn",
    ".amazonaws.eu",
    ".api.aws",
];

/// Whether the host is Amazon's own SQS or SNS. A broker behind a load balancer of AWS has a name in the same domain.
pub fn is_hosted(host: &str) -> bool {
    let names_service = |label: &str| matches!(label, "sqs" | "sqs-fips" | "sns" | "sns-fips" | "queue");
    DOMAINS.iter().any(|domain| host.ends_with(domain)) && host.split('.').any(names_service)
}

/// The region in the host name of an AWS endpoint.
pub fn region_in(host: &str) -> Option<&str> {
    let region = DOMAINS.iter().find_map(|domain| host.strip_suffix(domain))?.rsplit('.').next()?;
    region.ends_with(|last: char| last.is_ascii_digit()).then_some(region)
}

/// The name at the end of a queue URL or an ARN.
pub fn resource_name(id: &str) -> &str {
    id.rsplit(['/', ':']).next().unwrap_or(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_names_of_aws_tell_a_region_and_a_service() {
        for (host, region, hosted) in [
            ("sqs.eu-west-3.amazonaws.com", Some("eu-west-3"), true),
            ("sns.cn-north-1.amazonaws.com.cn", Some("cn-north-1"), true),
            ("us-west-2.queue.amazonaws.com", Some("us-west-2"), true),
            ("vpce-1.sqs.us-east-2.vpce.amazonaws.com", Some("us-east-2"), true),
            ("queue.amazonaws.com", None, true),
            ("cmq-1.eu-west-3.elb.amazonaws.com", None, false),
            ("sqs.rack-1.example.com", None, false),
            ("sqs.eu-west-3.amazonaws.com.example.com", None, false),
        ] {
            assert_eq!((region_in(host), is_hosted(host)), (region, hosted), "{host}");
        }
    }
}
