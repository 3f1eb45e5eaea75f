//! What all calls with several entries have in common: they say of each entry what became of it.

use cmq_cluster::types::ServiceError;
use cmq_service::Service;
use serde::Serialize;

use super::bounded_list::BoundedList;
use super::error::{Error, Kind};
use super::value::is_word;

/// Entries of a batch at most.
const ENTRIES_MAX: usize = 10;
const ID_CHARS_MAX: usize = 80;

/// The entries of a batch as a caller sends them.
pub(super) type Entries<T> = BoundedList<T, ENTRIES_MAX>;

/// The answer to a batch; a list without an element is left out.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct BatchAnswer<T> {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    successful: Vec<Successful<T>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    failed: Vec<Failed>,
}

impl<T> BatchAnswer<T> {
    /// Tells the audit log of failed entries, which the status of the response does not show.
    pub(super) fn audited(self, service: &Service) -> Self {
        if !self.failed.is_empty() {
            service.note_refusal();
        }
        self
    }
}

#[derive(Debug, Serialize)]
struct Successful<T> {
    #[serde(rename = "Id")]
    id: String,
    #[serde(flatten)]
    done: T,
}

/// What there is to say of an entry that was done, beside its id.
#[derive(Debug, Serialize)]
pub(super) struct Done {}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Failed {
    id: String,
    sender_fault: bool,
    code: &'static str,
    message: String,
}

/// Checks the entries of a batch as a whole, and gives each with its id, which `id` takes out of it. `action` is the name of the action
/// for one entry.
///
/// # Errors
/// None or too many entries, or ids that are missing, malformed or not distinct.
pub(super) fn check<T>(
    entries: Option<Entries<T>>,
    action: &str,
    id: impl Fn(&mut T) -> Option<String>,
) -> Result<Vec<(String, T)>, Error> {
    let entries = entries.map_or(Ok(Vec::new()), BoundedList::all).map_err(|sent| {
        let text = format!("Maximum number of entries per request are {ENTRIES_MAX}. You have sent {sent}.");
        Error::new(Kind::TooManyEntriesInBatchRequest, text)
    })?;
    if entries.is_empty() {
        let text = format!("There should be at least one {action}BatchRequestEntry in the request.");
        return Err(Error::new(Kind::EmptyBatchRequest, text));
    }
    let named: Vec<(String, T)> =
        entries.into_iter().map(|mut entry| (id(&mut entry).unwrap_or_default(), entry)).collect();
    if !named.iter().all(|(id, _)| is_word(id, ID_CHARS_MAX)) {
        let text = "A batch entry id can only contain alphanumeric characters, hyphens and underscores. It can be at most 80 \
                    letters long.";
        return Err(Error::new(Kind::InvalidBatchEntryId, text));
    }
    let is_repeated = |at: &usize| named[..*at].iter().any(|(id, _)| *id == named[*at].0);
    if let Some((repeated, _)) = (0..named.len()).find(is_repeated).map(|at| &named[at]) {
        return Err(Error::new(Kind::BatchEntryIdsNotDistinct, format!("Id {repeated} repeated.")));
    }
    Ok(named)
}

/// Entries that were read: of each its id, and why it cannot be done if it cannot.
pub(super) struct Read(Vec<(String, Result<(), Error>)>);

/// Reads entries. What can be done is given apart, in order.
pub(super) fn read<T, R>(
    entries: Vec<(String, T)>,
    mut read: impl FnMut(T) -> Result<R, Error>,
) -> (Read, Vec<R>) {
    let mut good = Vec::with_capacity(entries.len());
    let outcomes = entries.into_iter().map(|(id, entry)| (id, read(entry).map(|entry| good.push(entry))));
    (Read(outcomes.collect()), good)
}

impl Read {
    /// The answer, from what became of those that could be done, in order.
    ///
    /// # Errors
    /// Nothing succeeded, and the broker is a reason. SDKs try a call again that failed, but not an entry.
    pub(super) fn answer<T>(
        self,
        outcomes: impl IntoIterator<Item = Result<T, Error>>,
    ) -> Result<BatchAnswer<T>, Error> {
        let outcomes = Vec::from_iter(outcomes);
        let errors = outcomes.iter().filter_map(|outcome| outcome.as_ref().err());
        // Any other error would say that nothing was done.
        let is_certain = |error: &&Error| **error != ServiceError::Unknown.into();
        if outcomes.iter().all(Result::is_err)
            && let Some(error) = errors.filter(|error| !error.is_callers()).min_by_key(is_certain)
        {
            return Err(error.clone());
        }
        let mut outcomes = outcomes.into_iter();
        let mut answer = BatchAnswer { successful: Vec::with_capacity(outcomes.len()), failed: Vec::new() };
        for (id, read) in self.0 {
            match read.and_then(|()| outcomes.next().unwrap_or_else(|| Err(Error::internal()))) {
                Ok(done) => answer.successful.push(Successful { id, done }),
                Err(error) => answer.failed.push(Failed {
                    id,
                    // Producers drop such entries, and a full queue takes them later.
                    sender_fault: error.is_callers() && error.kind != Kind::OverLimit,
                    code: error.row().code,
                    message: error.text.into_owned(),
                }),
            }
        }
        Ok(answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer<const N: usize>(refusals: [ServiceError; N]) -> Result<BatchAnswer<()>, Error> {
        Read(vec![(String::new(), Ok(())); N]).answer(refusals.map(|refusal| Err(refusal.into())))
    }

    #[test]
    fn a_batch_that_may_be_partly_done_says_so() {
        let said = answer([ServiceError::Busy("no majority"), ServiceError::Unknown, ServiceError::DiskFull]);
        assert_eq!(said.err(), Some(ServiceError::Unknown.into()));
    }

    #[test]
    fn a_full_queue_is_not_the_fault_of_the_sender() {
        let failed = answer([ServiceError::HeapFull, ServiceError::HandleInvalid]).unwrap().failed;
        assert_eq!(Vec::from_iter(failed.iter().map(|entry| entry.sender_fault)), [false, true]);
    }
}
