//! Queues and topics declared by files: the same objects that a cluster takes, read, checked and put in order. Brokers are checked
//! too, and then of no use: where queues run is a cluster's affair.
//!
//! Reads files and nothing else; what the declarations mean for the queues that exist is the caller's to work out.
//!
//! Start at [`Manifests`]; [`definition`] validates each object against the generated CRDs.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use cmq_admin::names::Naming;
use cmq_admin::topics::{DeclareTopicsRequest, ObjectName};
use cmq_engine::attributes::QueueKind;

pub use cmq_base::text::yaml::DEPTH_MAX;
pub use error::{ManifestError, Problem, Warning};
pub use files::{Texts, files, read};
pub use queue::Queue;
pub use schedules::Forecast;

use definition::Kind;
use document::Doubts;
use object::{Broker, Declared, Object};

mod declaration;
pub mod definition;
mod document;
mod error;
pub mod field;
mod files;
mod foreign;
#[cfg(test)]
mod forms_tests;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod memory;
mod object;
mod queue;
mod resolve;
mod schedules;
mod sources;
#[cfg(test)]
mod tests;
mod topics;

/// Bytes of one file.
///
/// Beyond it: the broker refuses the manifests.
pub const FILE_BYTES_MAX: u64 = 16 << 20;
/// Files of one directory.
///
/// Beyond it: the broker refuses the manifests.
pub const FILES_MAX: usize = 10_000;
/// Values of one object, at all levels. A Broker with every field set has a few hundred.
///
/// Beyond it: the broker refuses the manifests.
pub const OBJECT_VALUES_MAX: usize = 20_000;
/// Problems after which the rest of a file is not checked, and further files report only their first.
const PROBLEMS_MAX: usize = 1_000;

/// Makes objects of what the files say, for a broker with this naming.
///
/// # Errors
/// Everything that is wrong in them.
pub fn parse(texts: &Texts, naming: Naming) -> Result<Manifests, ManifestError> {
    let (manifests, problems) = examine(texts, naming);
    if problems.is_empty() { Ok(manifests) } else { Err(ManifestError::Invalid(problems)) }
}

/// As [`parse`], but a Subscription whose filter YAML misreads is no error: [`Manifests::into_wanted`] holds it back. Such a file
/// may have been in force for long, and must not keep its broker from starting.
///
/// # Errors
/// Everything that is wrong in the files, if that is more.
pub fn parse_at_start(texts: &Texts, naming: Naming) -> Result<Manifests, ManifestError> {
    let (manifests, problems) = examine(texts, naming);
    if problems.len() == manifests.misread.len() {
        Ok(manifests)
    } else {
        Err(ManifestError::Invalid(problems))
    }
}

/// As [`parse`], for reports that count the objects of valid files beside the problems of others.
pub fn examine(texts: &Texts, naming: Naming) -> (Manifests, Vec<Problem>) {
    let mut manifests = Manifests { warnings: texts.skipped().to_vec(), ..Manifests::default() };
    let mut problems = Vec::new();
    for (file, text) in texts.files() {
        // Each file keeps at least one, so that none is taken for valid.
        let room = PROBLEMS_MAX.saturating_sub(problems.len()).max(1);
        let mut found = manifests.add(file, text);
        if !found.is_empty()
            && let Some(problem) = foreign::of_other_tool(file, text)
        {
            found = vec![problem];
        }
        problems.extend(found.into_iter().take(room));
    }
    // A reference to an object that could not be read would be reported as missing: first things first.
    if problems.is_empty() {
        problems = resolve::problems(&manifests.objects, &manifests.brokers, naming);
        let topics = topics::resolve(&manifests, naming);
        problems.extend(topics.problems);
        manifests.warnings.extend(topics.warnings);
        manifests.topic_objects = topics.declarations;
        match sources::Sources::resolve(&manifests.objects, &manifests.secrets, &mut manifests.warnings) {
            Ok(sources) => manifests.sources = sources,
            Err(problem) => problems.push(problem),
        }
    }
    manifests.warnings.extend(resolve::warnings(&manifests.objects, &manifests.brokers));
    problems.extend(manifests.misread.iter().map(|(_, problem)| problem.clone()));
    (manifests, problems)
}

/// Objects that are right, by themselves and together.
#[derive(Debug, Default)]
pub struct Manifests {
    /// The kind of each object, by file.
    kinds: HashMap<PathBuf, Vec<Kind>>,
    warnings: Vec<Warning>,
    objects: Vec<Object<Queue>>,
    brokers: Vec<Object<Broker>>,
    topics: Vec<Object<topics::Topic>>,
    subscriptions: Vec<Object<topics::Subscription>>,
    /// The values of filters that YAML misreads, by their Subscription.
    misread: Vec<(ObjectName, Problem)>,
    secrets: topics::Secrets,
    sources: sources::Sources,
    topic_objects: DeclareTopicsRequest,
}

/// A queue that exists already, as far as manifests cannot change it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Existing {
    /// Name on the wire.
    pub name: Box<str>,
    /// FIFO or not.
    pub kind: QueueKind,
}

impl Manifests {
    /// Adds the valid objects of a file, and returns the problems of the others.
    fn add(&mut self, file: &Path, text: &str) -> Vec<Problem> {
        let mut documents = match document::parse(text) {
            Ok(documents) => documents,
            Err(error) => return vec![error.in_file(file)],
        };
        self.secrets.extract(&mut documents);
        self.warnings.extend(foreign::skip(file, &mut documents));
        let kinds = documents.iter().filter_map(|document| Kind::named(document.text("kind")?));
        self.kinds.insert(file.to_owned(), kinds.collect());
        let (mut problems, mut doubts) = (Vec::new(), Doubts::new(file, text));
        for document in documents {
            let misread = doubts.search(&document);
            match object::read(file, document) {
                Ok(Declared::Queue(object)) => self.objects.push(*object),
                Ok(Declared::Broker(broker)) => self.brokers.push(broker),
                Ok(Declared::Topic(topic)) => self.topics.push(*topic),
                Ok(Declared::Subscription(subscription)) => {
                    self.misread.extend(misread.into_iter().map(|it| (subscription.object_name(), it)));
                    self.subscriptions.push(*subscription);
                }
                Err(found) => problems.extend(found),
            }
            if problems.len() >= PROBLEMS_MAX {
                problems.truncate(PROBLEMS_MAX);
                break;
            }
        }
        self.warnings.extend(doubts.into_warnings());
        problems
    }

    /// Checks that [`parse_at_start`] has held nothing back.
    ///
    /// # Errors
    /// The values of filters that YAML misreads.
    pub fn check_filters(&self) -> Result<(), ManifestError> {
        let problems = Vec::from_iter(self.misread.iter().map(|(_, problem)| problem.clone()));
        if problems.is_empty() { Ok(()) } else { Err(ManifestError::Invalid(problems)) }
    }

    /// What was skipped, what was probably meant otherwise, and what a cluster would report although a broker that runs alone accepts it.
    pub fn warnings(&self) -> &[Warning] {
        &self.warnings
    }

    /// How many objects of a kind a file has.
    pub fn count(&self, kind: Kind, file: &Path) -> usize {
        self.kinds.get(file).into_iter().flatten().filter(|found| **found == kind).count()
    }

    /// Checks that no object changes what a cluster would not let it change. `existing` finds the queue that an object of
    /// a namespace and name has declared before, or else the queue that exists under its name on the wire.
    ///
    /// # Errors
    /// Everything that would change.
    pub fn check_changes(
        &self,
        existing: impl Fn(&str, &str, &str) -> Option<Existing>,
    ) -> Result<(), ManifestError> {
        let changed = |object: &Object<Queue>| {
            let found = existing(&object.namespace, &object.name, object.content.wire_name())?;
            Some(object.changes(&found))
        };
        let problems: Vec<Problem> = self.objects.iter().filter_map(changed).flatten().collect();
        if problems.is_empty() { Ok(()) } else { Err(ManifestError::Invalid(problems)) }
    }

    /// The names of the queues on the wire.
    pub fn queue_names(&self) -> impl Iterator<Item = &str> {
        self.objects.iter().map(|object| object.content.wire_name())
    }

    /// The topics and subscriptions, as the request that declares them.
    pub fn topic_objects(&self) -> &DeclareTopicsRequest {
        &self.topic_objects
    }

    /// How many Brokers there are.
    pub fn brokers(&self) -> usize {
        self.brokers.len()
    }

    /// Whether a Queue says where it runs.
    pub fn has_placement(&self) -> bool {
        self.objects.iter().any(|object| object.content.has_placement)
    }
}
