//! Calls for other AWS services, and for the paths of emulators. They reach this port when one variable names the endpoint of all services.

use hyper::http::request::Parts;

use super::Answer;
use crate::sns;
use crate::sqs::value::is_word;
use crate::sqs::{self, Form};

const SERVICE_CHARS_MAX: usize = 40;

/// Why a path of LocalStack is refused. An SQS call there must not be served, because it is meant to change nothing.
pub(super) fn emulator_path(head: &Parts) -> Option<&'static str> {
    ["/_aws/", "/_localstack/"].iter().any(|prefix| head.uri.path().starts_with(prefix)).then_some(
        "This path of LocalStack is not served. To look at messages without receiving them, use `cmq peek` or the admin API.",
    )
}

/// A request whose signature names a service that the broker does not have.
pub(super) struct OtherService {
    name: String,
    form: Form,
}

impl OtherService {
    pub(super) fn of(head: &Parts) -> Option<Self> {
        let name = sqs::signature::service(&head.headers, head.uri.query().unwrap_or_default())?;
        let is_other = !matches!(name, "sqs" | sns::SERVICE | sqs::identity::SERVICE)
            && is_word(name, SERVICE_CHARS_MAX);
        let is_xml = || name == "s3" || sqs::form::is_urlencoded(&head.headers);
        is_other
            .then(|| Self { name: name.to_owned(), form: if is_xml() { Form::Query } else { Form::Json } })
    }

    /// Whether an answer only says that the request is no SQS call. Without keys, a real one is served whatever its signature names.
    pub(super) fn explains(answer: &Answer) -> bool {
        matches!(answer, Answer::Sqs(answer) if answer.is_refusal_of_no_action())
    }

    /// The refusal, in a form that the SDKs of that service can read.
    pub(super) fn refuse(&self, id: u64) -> Answer {
        let text = format!(
            "This broker serves SQS and SNS, and not the service {}. Give it only those calls, with AWS_ENDPOINT_URL_SQS and \
             AWS_ENDPOINT_URL_SNS.",
            self.name
        );
        let mut answer =
            sqs::refuse(sqs::Asked { form: self.form, id }, sqs::Error::not_served(text.clone()));
        if self.name == "s3" {
            // The errors of S3 have no element around them.
            let code = answer.error_code().unwrap_or_default();
            answer.body = format!("<Error><Code>{code}</Code><Message>{text}</Message></Error>").into();
        }
        Answer::Sqs(answer)
    }
}
