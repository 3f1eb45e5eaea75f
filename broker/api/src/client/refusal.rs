//! Calls that are refused before it is known what they ask. Each protocol has its own words for it: a client must never take a refusal
//! for a success.

use std::fmt::Display;

use cmq_net::http::body;
use hyper::{Method, StatusCode};

use super::Answer;
use crate::pages::Foreign;
use crate::route::Protocol;
use crate::{cmq, sns, sqs};

pub(super) enum Refusal<'a> {
    /// The same call may succeed in a moment.
    Busy(&'a (dyn Display + Sync)),
    /// The broker has a bug.
    Internal,
    /// A page of another site may have sent it.
    Foreign(Foreign),
    /// Its body could not be read.
    Body(body::Error),
    /// Neither GET nor POST.
    Method(Method),
}

impl Refusal<'_> {
    /// The answer to the request of this number.
    pub(super) fn answer(self, protocol: Protocol, id: u64) -> Answer {
        match protocol {
            Protocol::Cmq => Answer::Cmq(cmq::refuse(id, &self.into_cmq()), StatusCode::OK),
            Protocol::Api3 => Answer::Api3(cmq::v3::Answer::refusal(id, self.into_cmq())),
            Protocol::Unclear => {
                let status = match self {
                    Self::Foreign(_) | Self::Body(body::Error::TooLarge(_)) | Self::Method(_) => {
                        StatusCode::BAD_REQUEST
                    }
                    Self::Busy(_) | Self::Body(_) => StatusCode::SERVICE_UNAVAILABLE,
                    Self::Internal => StatusCode::INTERNAL_SERVER_ERROR,
                };
                Answer::Cmq(cmq::refuse(id, &self.into_cmq()), status)
            }
            Protocol::Sns => Answer::Sns(sns::Answer::refusal(id, self.into_sqs())),
            Protocol::Sqs(form) => Answer::Sqs(sqs::refuse(sqs::Asked { form, id }, self.into_sqs())),
        }
    }

    fn into_cmq(self) -> cmq::Error {
        match self {
            Self::Busy(reason) => cmq::Error::retry(reason),
            Self::Internal => cmq::Error::INTERNAL,
            Self::Foreign(foreign) => cmq::Error::foreign_page(&foreign),
            Self::Body(body::Error::Busy) => cmq::Error::retry(&body::Error::Busy),
            Self::Body(body::Error::TooLarge(_)) => cmq::Error::unreadable("body"),
            Self::Body(error) => cmq::Error::unreadable("body").because(&error),
            Self::Method(method) => cmq::Error::method(method.as_str()),
        }
    }

    fn into_sqs(self) -> sqs::Error {
        match self {
            Self::Busy(reason) => sqs::Error::retry(reason),
            Self::Internal => sqs::Error::internal(),
            Self::Foreign(foreign) => sqs::Error::foreign_page(&foreign),
            Self::Body(error) => error.into(),
            Self::Method(method) => sqs::Error::method(&method),
        }
    }
}
