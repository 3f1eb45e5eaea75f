//! Who makes a call on the client port, for traces and lists of consumers.

use std::net::IpAddr;

use cmq_access::Key;
use cmq_cluster::recording::caller::{CallerName, Program};
use hyper::header::{AUTHORIZATION, HeaderMap, USER_AGENT};

/// Bytes of a `User-Agent` that are read.
const AGENT_BYTES_MAX: usize = 512;
/// AWS SDKs describe their platform and the single call with these. They differ between a receive and its delete.
const SDK_DETAILS: [&str; 9] = ["api", "cfg", "exec-env", "ft", "lang", "m", "md", "os", "ua"];

/// `key` is the one that signed the request, if the broker checks signatures.
pub(crate) fn identify(key: Option<&Key>, address: IpAddr, headers: &HeaderMap) -> CallerName {
    let header = |name| headers.get(name)?.to_str().ok();
    let agent = header(USER_AGENT).map(program_of).filter(|agent| !agent.is_empty());
    let key_id = if key.is_none() { header(AUTHORIZATION).and_then(claimed_key_id) } else { None };
    let program = Program { key_id, user_agent: agent.as_deref() };
    let name = key.map(|key| key.identity().map_or(key.id(), |identity| identity.as_str()));
    CallerName::of_program(name, key.and_then(Key::pod), address, program)
}

/// Signatures of AWS and of Tencent's API 3.0 have the same form here.
fn claimed_key_id(authorization: &str) -> Option<&str> {
    Some(authorization.split_once("Credential=")?.1.split_once('/')?.0)
}

fn program_of(agent: &str) -> String {
    let mut program = String::with_capacity(128);
    for word in agent[..agent.floor_char_boundary(AGENT_BYTES_MAX)].split_ascii_whitespace() {
        if !word.split_once('/').is_some_and(|(kind, _)| SDK_DETAILS.contains(&kind)) {
            program.extend([if program.is_empty() { "" } else { " " }, word]);
        }
    }
    program
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_named_without_the_details_of_its_call() {
        let boto = "Boto3/1.45.11 md/Botocore#1.45.11 ua/2.1 os/linux#6.1 lang/python#3.12 m/D,Z,b cfg/retry-mode#legacy \
                    app/billing Botocore/1.45.11";
        assert_eq!(program_of(boto), "Boto3/1.45.11 app/billing Botocore/1.45.11");
        assert_eq!(program_of("aws-sdk-js/3.7 ua/2.1 api/sqs#3.7 m/N,E,e"), "aws-sdk-js/3.7");
        assert_eq!(program_of("curl/8.5"), "curl/8.5");
        assert_eq!(program_of(&"a".repeat(10_000)).len(), AGENT_BYTES_MAX);
    }
}
