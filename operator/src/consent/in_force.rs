//! An object together with the review of its spec.

use std::borrow::{Borrow, Cow};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use cmq_crds::accepted::Accepted;
use kube::Resource;
use kube::core::ObjectMeta;

use super::Review;

/// An object with the spec that is in force, which is not the stored one while that waits for consent. Cheap to clone.
///
/// Whatever writes a status takes this type, so that no plain `K`, which lacks the review, is passed by mistake.
#[derive(Clone, Debug)]
pub(crate) struct InForce<K> {
    object: Arc<K>,
    review: Arc<Review>,
}

impl<K> InForce<K> {
    pub(crate) fn new(object: K, review: Review) -> Self {
        Self { object: Arc::new(object), review: Arc::new(review) }
    }

    pub(crate) fn into_object(self) -> Arc<K> {
        self.object
    }

    pub(crate) fn review(&self) -> &Review {
        &self.review
    }

    /// What the newest spec leaves out and how to consent, if it waits for that.
    pub(crate) fn held(&self) -> Option<&str> {
        self.review.held.as_deref()
    }

    /// Whether the annotation gives a consent for this field that no earlier change has used.
    pub(crate) fn consents_to(&self, field: &str) -> bool {
        self.review.consents.contains(field)
    }

    /// Whether the API server may have filled in `retentionSeconds` or `rewindSeconds`, because the manifest lacks it.
    pub(crate) fn leaves_out(&self, field: &str) -> bool {
        self.review.defaulted.contains(&field)
    }

    /// The `status.accepted` that every write of the status must include.
    pub(crate) fn accepted(&self) -> Option<&Accepted> {
        self.review.accepted.as_ref()
    }

    /// Whether the stored status has [`Self::accepted`] already.
    pub(crate) fn is_recorded(&self) -> bool {
        !self.review.is_unrecorded
    }
}

impl<K> Deref for InForce<K> {
    type Target = K;

    fn deref(&self) -> &K {
        &self.object
    }
}

impl<K> Borrow<K> for InForce<K> {
    fn borrow(&self) -> &K {
        self
    }
}

impl<K: Clone> DerefMut for InForce<K> {
    fn deref_mut(&mut self) -> &mut K {
        Arc::make_mut(&mut self.object)
    }
}

impl<K: Resource + Clone> Resource for InForce<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(of: &Self::DynamicType) -> Cow<'_, str> {
        K::kind(of)
    }

    fn group(of: &Self::DynamicType) -> Cow<'_, str> {
        K::group(of)
    }

    fn version(of: &Self::DynamicType) -> Cow<'_, str> {
        K::version(of)
    }

    fn plural(of: &Self::DynamicType) -> Cow<'_, str> {
        K::plural(of)
    }

    fn meta(&self) -> &ObjectMeta {
        self.object.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        K::meta_mut(self)
    }
}
