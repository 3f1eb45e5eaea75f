//! Lists that callers may make longer than allowed. What is beyond the bound is only counted, so that refusing it costs no memory.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

use serde::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

/// A list of up to `MAX` elements, or how many there were.
#[derive(Debug)]
pub(super) enum BoundedList<T, const MAX: usize> {
    All(Vec<T>),
    TooMany(usize),
}

/// As [`BoundedList`], for elements that have names.
#[derive(Debug)]
pub(super) enum BoundedMap<T, const MAX: usize> {
    All(BTreeMap<String, T>),
    TooMany(usize),
}

impl<T, const MAX: usize> BoundedList<T, MAX> {
    /// The elements; if there are more than allowed, their number.
    pub(super) fn all(self) -> Result<Vec<T>, usize> {
        match self {
            Self::All(elements) => Ok(elements),
            Self::TooMany(count) => Err(count),
        }
    }
}

impl<T, const MAX: usize> BoundedMap<T, MAX> {
    /// The elements; if there are more than allowed, their number.
    pub(super) fn all(self) -> Result<BTreeMap<String, T>, usize> {
        match self {
            Self::All(elements) => Ok(elements),
            Self::TooMany(count) => Err(count),
        }
    }
}

impl<'de, T: Deserialize<'de>, const MAX: usize> Deserialize<'de> for BoundedList<T, MAX> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct List<T, const MAX: usize>(PhantomData<T>);
        impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for List<T, MAX> {
            type Value = BoundedList<T, MAX>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a list")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut from: A) -> Result<Self::Value, A::Error> {
                let mut elements = Vec::new();
                while elements.len() < MAX {
                    match from.next_element()? {
                        Some(element) => elements.push(element),
                        None => return Ok(BoundedList::All(elements)),
                    }
                }
                let mut count = MAX;
                while from.next_element::<IgnoredAny>()?.is_some() {
                    count += 1;
                }
                Ok(if count > MAX { BoundedList::TooMany(count) } else { BoundedList::All(elements) })
            }
        }
        from.deserialize_seq(List(PhantomData))
    }
}

impl<'de, T: Deserialize<'de>, const MAX: usize> Deserialize<'de> for BoundedMap<T, MAX> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct Object<T, const MAX: usize>(PhantomData<T>);
        impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for Object<T, MAX> {
            type Value = BoundedMap<T, MAX>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut from: A) -> Result<Self::Value, A::Error> {
                let mut elements = BTreeMap::new();
                while elements.len() < MAX {
                    match from.next_entry()? {
                        Some((name, element)) => _ = elements.insert(name, element),
                        None => return Ok(BoundedMap::All(elements)),
                    }
                }
                let mut count = MAX;
                while from.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {
                    count += 1;
                }
                Ok(if count > MAX { BoundedMap::TooMany(count) } else { BoundedMap::All(elements) })
            }
        }
        from.deserialize_map(Object(PhantomData))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_too_much_is_counted() {
        let list = |json| serde_json::from_str::<BoundedList<u8, 2>>(json).unwrap().all();
        assert_eq!(list("[]"), Ok(vec![]));
        assert_eq!(list("[1,2]"), Ok(vec![1, 2]));
        assert_eq!(list("[1,2,{\"a\":[3]},4]"), Err(4));
        let object = |json| serde_json::from_str::<BoundedMap<u8, 1>>(json).unwrap().all();
        assert_eq!(object("{\"a\":1}"), Ok(BTreeMap::from([("a".to_owned(), 1)])));
        assert_eq!(object("{\"a\":1,\"b\":[],\"c\":2}"), Err(3));
        assert!(serde_json::from_str::<BoundedList<u8, 2>>("{}").is_err());
    }
}
