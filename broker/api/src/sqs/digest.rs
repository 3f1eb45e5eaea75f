//! The MD5 digests by which SDKs check that bodies and attributes arrived as they were sent.

mod parallel;

use cmq_engine::head::{Attribute, AttributeValue};
use md5::{Digest, Md5};

/// Hashing in parallel takes about as long as hashing the longest body so many times.
const PARALLEL_COST: usize = 4;

/// Of a body, in hex digits.
pub(super) fn of_body(body: &[u8]) -> String {
    base16ct::lower::encode_string(&Md5::digest(body))
}

/// Of each body of a batch, in hex digits.
pub(super) fn of_bodies<'a>(bodies: impl Iterator<Item = &'a [u8]>) -> Vec<String> {
    let bodies: Vec<&[u8]> = bodies.collect();
    let sizes = || bodies.iter().map(|body| body.len());
    if bodies.len() <= parallel::LANES && sizes().sum::<usize>() > PARALLEL_COST * sizes().max().unwrap_or(0)
    {
        return parallel::md5(&bodies).iter().map(|digest| base16ct::lower::encode_string(digest)).collect();
    }
    bodies.into_iter().map(of_body).collect()
}

/// Of attributes, in hex digits; None where there are none.
pub(super) fn of_attributes<'a>(attributes: impl IntoIterator<Item = &'a Attribute>) -> Option<String> {
    let mut sorted: Vec<&Attribute> = attributes.into_iter().collect();
    if sorted.is_empty() {
        return None;
    }
    sorted.sort_unstable_by(|one, other| one.name.cmp(&other.name));
    let mut md5 = Md5::new();
    for Attribute { name, data_type, value } in sorted {
        add(&mut md5, name.as_bytes());
        add(&mut md5, data_type.as_bytes());
        md5.update([match value {
            AttributeValue::Text(_) => 1,
            AttributeValue::Binary(_) => 2,
        }]);
        add(&mut md5, value.bytes());
    }
    Some(base16ct::lower::encode_string(&md5.finalize()))
}

fn add(md5: &mut Md5, part: &[u8]) {
    md5.update((part.len() as u32).to_be_bytes());
    md5.update(part);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(name: &str, data_type: &str, value: &str) -> Attribute {
        let value = AttributeValue::Text(value.into());
        Attribute { name: name.into(), data_type: data_type.into(), value }
    }

    /// Digests that the hosted service and its SDKs have published.
    #[test]
    fn published_digests() {
        assert_eq!(of_body(b"msg"), "6e2baaf3b97dbeef01c0043275f9a0e7");
        assert_eq!(of_attributes([]), None);
        let name = text("attribName1", "String", "attribValue 1");
        let number = "4563442423554324324264524243.32543234";
        let number = text("customNumberTypeAttrib", "Number.float", number);
        let binary = Attribute {
            value: AttributeValue::Binary(b"Hello binary world!"[..].into()),
            ..text("binaryAttribute", "Binary", "")
        };
        let trace = "Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1";
        for (attributes, digest) in [
            (&[text("Foo", "String", "Bar")][..], "ae7155c6026991b6d54b11589678bf9c"),
            (&[text("MyAttribute", "String", "foobar")], "adb59cd4678ea5a855436b949cd07ab6"),
            (&[text("Hello", "String", "There")], "a311262e065454b75da111d535b8dacd"),
            (
                &[
                    text("Help.Me", "String", "Me"),
                    text("Hello", "String", "There"),
                    text("General", "String", "Kenobi"),
                ],
                "4c360f3fdafd970e05fae2f149d997f5",
            ),
            (std::slice::from_ref(&name), "19e27d4e946b072f3f58da80d94fd778"),
            (std::slice::from_ref(&number), "9fe1b90bbd9965bdf77bac517c7d2495"),
            (std::slice::from_ref(&binary), "31a92b15d92f8db860eda32aceb656c3"),
            (&[name.clone(), number.clone(), binary.clone()], "c932db14a896c663f83c260297d594ff"),
            (&[text("AWSTraceHeader", "String", trace)], "5ae4d5d7636402d80f4eb6d213245a88"),
        ] {
            assert_eq!(of_attributes(attributes).as_deref(), Some(digest), "{attributes:?}");
        }
    }

    #[test]
    fn a_batch_has_the_digests_of_its_bodies_at_every_length() {
        let bytes: Vec<u8> = (0..=255).cycle().take(600).collect();
        for count in [0, 1, 10, parallel::LANES, parallel::LANES + 1] {
            for length in 0..200 {
                let bodies = (0..count).map(|at| &bytes[at..][..length + 13 * at]);
                assert_eq!(
                    of_bodies(bodies.clone()),
                    Vec::from_iter(bodies.map(of_body)),
                    "{count} of {length}"
                );
            }
        }
    }
}
