//! Parses a page of a list. `object_store` takes any XML for an empty list, and fails a whole page for one key that is no `Path`.

use roxmltree::{Document, Node};

use super::failure::{Failure, text_of};

/// The extension of a list request. Its response carries a [`Page`] as an extension.
#[derive(Clone, Copy)]
pub(super) struct Listed;

/// The body that `object_store` gets instead. It parses as an empty list in all three protocols.
pub(super) const EMPTY_LIST: &str = "<List><Blobs></Blobs></List>";

#[derive(Clone, Debug)]
pub(super) struct Page {
    /// Keys and sizes.
    pub(super) objects: Vec<(String, Option<u64>)>,
    /// None on the last page.
    pub(super) next_token: Option<String>,
}

impl Page {
    pub(super) fn parse(body: &[u8]) -> Result<Self, Failure> {
        let no_list = || Failure::Transient("the response is no list of objects; check the endpoint".into());
        let body = String::from_utf8_lossy(body);
        let xml = Document::parse(body.trim_start()).map_err(|_| no_list())?;
        let root = xml.root_element();
        let (object, key, size, next_token) = match root.tag_name().name() {
            "ListBucketResult" => ("Contents", "Key", "Size", continuation_token(root)?),
            "EnumerationResults" => ("Blob", "Name", "Content-Length", text_of(root, "NextMarker")),
            _ => return Err(no_list()),
        };
        let objects = root.descendants().filter(|node| node.tag_name().name() == object).filter_map(|node| {
            Some((
                text_of(node, key)?.to_owned(),
                text_of(node, size).and_then(|size| size.parse::<u64>().ok()),
            ))
        });
        Ok(Self { objects: objects.collect(), next_token: next_token.map(str::to_owned) })
    }
}

fn continuation_token<'a>(list: Node<'a, '_>) -> Result<Option<&'a str>, Failure> {
    match (text_of(list, "IsTruncated"), text_of(list, "NextContinuationToken")) {
        (Some("true"), None) => {
            Err(Failure::Permanent("the list is incomplete; the server must support ListObjectsV2".into()))
        }
        (Some("false"), _) => Ok(None),
        (_, token) => Ok(token),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_of_azure_has_blobs_and_a_marker() {
        for (marker, expected) in [("<NextMarker>2</NextMarker>", Some("2")), ("<NextMarker />", None)] {
            let body = format!(
                "\u{feff}<?xml version=\"1.0\"?><EnumerationResults><Blobs><BlobPrefix><Name>a//</Name></BlobPrefix>\
                 <Blob><Name>a/b</Name><Properties><Content-Length>7</Content-Length></Properties></Blob>\
                 </Blobs>{marker}</EnumerationResults>"
            );
            let page = Page::parse(body.as_bytes()).unwrap();
            assert_eq!(page.objects, [("a/b".to_owned(), Some(7))]);
            assert_eq!(page.next_token.as_deref(), expected);
        }
    }
}
