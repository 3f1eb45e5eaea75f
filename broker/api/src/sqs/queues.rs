//! Making, finding and removing queues.

use cmq_admin::names::{Naming, split};
use cmq_cluster::types::{IfInUse, ServiceError};
use cmq_engine::attributes::DeadLetterChange;
use cmq_engine::catalogue::Labels;
use cmq_service::Service;
use serde::{Deserialize, Serialize};

use super::Context;
use super::attributes::{ANNOTATIONS, Changes, GivenAttributes, Texts, find_difference};
use super::error::{Error, Kind};
use super::tags::{self, GivenTags};
use super::value::{Integer, is_word};
use crate::rules::{Right, check_claims};

const NAME_CHARS_MAX: usize = 80;
/// What the names of FIFO queues, and of no others, end with.
const FIFO_SUFFIX: &str = ".fifo";
/// Queues in one answer.
const RESULTS_MAX: usize = 1_000;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateQueue {
    queue_name: Option<String>,
    attributes: Option<GivenAttributes>,
    /// JSON writes the name in small letters.
    #[serde(alias = "tags")]
    tags: Option<GivenTags>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct GetQueueUrl {
    queue_name: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteQueue {
    queue_url: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PurgeQueue {
    queue_url: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListQueues {
    queue_name_prefix: Option<String>,
    max_results: Option<Integer>,
    next_token: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListDeadLetterSourceQueues {
    queue_url: Option<String>,
    max_results: Option<Integer>,
    next_token: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Url {
    queue_url: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Urls {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    queue_urls: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_token: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Sources {
    #[serde(rename = "queueUrls")]
    queue_urls: Vec<String>,
    #[serde(rename = "NextToken", skip_serializing_if = "Option::is_none")]
    next_token: Option<String>,
}

impl CreateQueue {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Url, Error> {
        let name = self.queue_name.ok_or_else(|| Error::lacking("QueueName"))?;
        let mut given = self.attributes.map_or(Ok(Texts::new()), GivenAttributes::of_queue)?;
        // serverless-offline-sqs sends all CloudFormation properties as attributes, and its tags as the text "[object Object]".
        if given.get("QueueName") == Some(&name) {
            given.retain(|attribute, _| !matches!(attribute.as_str(), "QueueName" | "Tags"));
        }
        let is_fifo = given.get("FifoQueue").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        // The qualified name of a declared queue may be longer than a client could choose.
        let short = split(&name).filter(|_| context.service.queues().naming() == Naming::PerNamespace);
        check_name(short.map_or(&*name, |(_, short)| short), is_fifo)?;
        let (changes, attributes) = Changes::of_new_queue(&given, is_fifo)?;
        check_new_claims(context.service, &name, &given).await?;
        changes.check_dead_letter_queue(context, &name).await?;
        let dead_letter_queue = match &changes.patch.dead_letter {
            DeadLetterChange::Bind { queue, .. } => Some(&**queue),
            DeadLetterChange::Keep | DeadLetterChange::Unbind => None,
        };
        let tags = self.tags.map_or(Ok(Vec::new()), tags::labels)?;
        let labels = Labels::default().with(&changes.labels).with(&tags);
        match context.service.declarations().create_queue(&name, attributes, labels, dead_letter_queue).await
        {
            Ok(_) => {}
            Err(ServiceError::QueueExists(_)) => {
                let queue = match context.service.queues().describe_queue(&name).await {
                    Err(ServiceError::QueueMissing(_)) if !context.service.queues().has_other_case(&name) => {
                        return Err(ServiceError::QueueChanged(name).into());
                    }
                    Err(ServiceError::QueueMissing(_)) => {
                        let text = "A queue exists whose name differs only in upper and lower case.";
                        return Err(Error::new(Kind::QueueNameExists, text));
                    }
                    queue => queue?,
                };
                // Programs create their queues whenever they start.
                if context
                    .service
                    .queues()
                    .find(&name)
                    .await
                    .is_ok_and(|entry| !context.service.queues().may_change(&entry))
                {
                    given.retain(|name, _| !ANNOTATIONS.contains(&name.as_str()));
                    if queue.labels.with(&tags) != queue.labels {
                        crate::rules::warn_once(
                            "CreateQueue stores no tags on a declared Queue: use TagQueue",
                        );
                    }
                }
                if let Some(attribute) = find_difference(context.service, &queue, &given)? {
                    let text = format!(
                        "A queue already exists with the same name and a different value for attribute {attribute}"
                    );
                    return Err(Error::new(Kind::QueueNameExists, text));
                }
            }
            Err(error) => return Err(error.into()),
        }
        Ok(Url { queue_url: context.client.names.url(&name) })
    }
}

/// Programs repeat `CreateQueue` at each start, so what their queue has already is no new claim.
async fn check_new_claims(service: &Service, name: &str, given: &Texts) -> Result<(), Error> {
    let Err(claim) = check_claims(service, given, |_| None) else { return Ok(()) };
    match service.needing(Right::View).queues().find_latest(name).await {
        Ok(queue) => Ok(check_claims(service, given, |name| queue.labels.get(name))?),
        Err(ServiceError::QueueMissing(_)) => Err(claim.into()),
        Err(error) => Err(error.into()),
    }
}

impl GetQueueUrl {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Url, Error> {
        let name = self.queue_name.ok_or_else(|| Error::lacking("QueueName"))?;
        context.service.queues().find(&name).await.map_err(|refusal| context.lookup_error(refusal, &name))?;
        Ok(Url { queue_url: context.client.names.url(&name) })
    }
}

impl DeleteQueue {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<(), Error> {
        let queue = context.queue(self.queue_url.as_deref()).await?;
        Ok(context.service.queues().delete_queue(&queue.name, IfInUse::Unbind).await?)
    }
}

impl PurgeQueue {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<(), Error> {
        let queue = context.queue(self.queue_url.as_deref()).await?;
        Ok(context.service.queues().purge_queue(&queue.name).await?)
    }
}

impl ListQueues {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Urls, Error> {
        let page = Page::read(self.max_results, self.next_token)?;
        let prefix = self.queue_name_prefix.unwrap_or_default();
        let (names, has_more) =
            context.service.queues().list_names(&prefix, page.after.as_deref(), page.limit).await?;
        let (queue_urls, next_token) = page.answer(names, has_more, &prefix, context);
        Ok(Urls { queue_urls, next_token })
    }
}

impl ListDeadLetterSourceQueues {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Sources, Error> {
        let queue = context.queue(self.queue_url.as_deref()).await?;
        let page = Page::read(self.max_results, self.next_token)?;
        let names =
            context.service.queues().list_source_names(queue.id, page.after.as_deref(), page.limit).await?;
        let (queue_urls, next_token) = page.answer(names.0, names.1, "", context);
        Ok(Sources { queue_urls, next_token })
    }
}

/// A page of a listing. The token of the next one is the last name of this one.
struct Page {
    after: Option<String>,
    limit: usize,
    is_limited: bool,
}

impl Page {
    fn read(max: Option<Integer>, after: Option<String>) -> Result<Self, Error> {
        let limit = match max {
            None => RESULTS_MAX,
            Some(Integer(max)) => {
                usize::try_from(max).ok().filter(|max| (1..=RESULTS_MAX).contains(max)).ok_or_else(|| {
                    Error::invalid(max, "MaxResults", "MaxResults must be an integer between 1 and 1000.")
                })?
            }
        };
        Ok(Self { after, limit, is_limited: max.is_some() })
    }

    /// URLs, and the token of the next page: only who asked for pages gets one.
    fn answer(
        &self,
        names: Vec<String>,
        has_more: bool,
        prefix: &str,
        context: &Context<'_>,
    ) -> (Vec<String>, Option<String>) {
        let next = names.last().cloned().filter(|_| has_more && self.is_limited);
        let url = |stored: &String| {
            let local = context.service.queues().local_queue_name(stored);
            // The stored name of another namespace's queue may mean the caller's own.
            let means_it = |name: &&str| {
                name.starts_with(prefix) && context.service.queues().stored_queue_name(name) == **stored
            };
            [&*local, stored].into_iter().find(means_it).map(|name| context.client.names.url(name))
        };
        (names.iter().filter_map(url).collect(), next)
    }
}

fn check_name(name: &str, is_fifo: bool) -> Result<(), Error> {
    let stem = if is_fifo { name.strip_suffix(FIFO_SUFFIX) } else { Some(name) };
    let is_good = name.len() <= NAME_CHARS_MAX && stem.is_some_and(|stem| is_word(stem, NAME_CHARS_MAX));
    match (is_good, is_fifo) {
        (true, _) => Ok(()),
        (false, true) => {
            let text = "The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with \
                        .fifo suffix and be 1 to 80 in length";
            Err(Error::invalid_parameter(text))
        }
        (false, false) => {
            let text = "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length";
            Err(Error::invalid_parameter(text))
        }
    }
}
