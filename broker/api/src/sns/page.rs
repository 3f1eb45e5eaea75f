//! Pagination. A token holds the key of the last item, so that deleting items between two pages skips no other.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::{Error, Parameters};

const PAGE_ITEMS: usize = 100;
/// Far more than the names in a token take. A longer one is not parsed, because its list could take many times its size.
const TOKEN_BYTES_MAX: usize = 4 << 10;

/// The page that the parameter `NextToken` asks for, and the token of the next one. `items` must be sorted by `key`.
pub(super) fn select<'a, T>(
    items: &'a [T],
    key: impl Fn(&T) -> Vec<String>,
    parameters: &mut Parameters,
) -> Result<(&'a [T], Option<String>), Error> {
    let after = match parameters.optional("NextToken") {
        Some(token) => decode(&token).ok_or_else(|| Error::invalid("NextToken"))?,
        None => Vec::new(),
    };
    let rest = &items[items.partition_point(|item| key(item) <= after)..];
    let (page, beyond) = rest.split_at(rest.len().min(PAGE_ITEMS));
    let last = page.last().filter(|_| !beyond.is_empty());
    Ok((page, last.map(|last| URL_SAFE_NO_PAD.encode(serde_json::json!(key(last)).to_string()))))
}

fn decode(token: &str) -> Option<Vec<String>> {
    (token.len() <= TOKEN_BYTES_MAX).then_some(())?;
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_survives_the_deletion_of_its_item() {
        let items: Vec<u32> = (100..300).collect();
        let page = |items, token: &str| {
            let mut parameters = Parameters::parse(&format!("NextToken={token}"), b"").unwrap();
            select(items, |item: &u32| vec![item.to_string()], &mut parameters)
        };
        let (first, token) = page(&items[..], "").unwrap();
        assert_eq!(first, &items[..100]);
        for deleted in [0, 100] {
            assert_eq!(page(&items[deleted..], token.as_ref().unwrap()), Ok((&items[100..], None)));
        }
        assert_eq!(page(&items[..], "nonsense"), Err(Error::invalid("NextToken")));
    }
}
