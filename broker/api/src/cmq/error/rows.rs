//! Every error that a call can cause: one row of the protocol's table each. `docs/generate` copies the rows and their
//! comments into the manual.

use std::borrow::Cow;

use super::{Code, Error};

/// Makes a constant of each row, and the lists of all rows and of their outer codes.
macro_rules! rows {
    ($($(#[$doc:meta])* $name:ident = $code:literal $module:literal $text:literal;)*) => {
        impl Error {
            $(
                $(#[$doc])*
                pub(crate) const $name: Self =
                    Self { code: $code, module: $module, text: Cow::Borrowed($text), api3: Code::of_row($code, $module) };
            )*
        }

        /// All rows, in the order of their codes.
        #[cfg(test)]
        pub(crate) static ROWS: &[Error] = &[$(Error::$name),*];

        /// The outer code of every row, and how metrics label it.
        const CODES: &[(u32, &str)] = &[$(($code, stringify!($code))),*];
    };
}

rows! {
    /// The name breaks the rule for names.
    QUEUE_NAME = 4000 10020 "queue name format error";
    /// A change of a declared object, a subscription that does not exist, a new queue with `--api-queues deny`, `QueryQueueRoute`,
    /// or a FIFO dead-letter queue for a standard queue.
    REFUSED = 4000 10110 "request parameters error";
    /// A message without a byte.
    BODY_EMPTY = 4000 10120 "message body can't be empty";
    /// The request names no action.
    ACTION_LACKING = 4000 10280 "action is not existed";
    /// A parameter's name has no number where the protocol wants one.
    KEY_FORMAT = 4000 10310 "error: parameter %s key format error";
    /// A parameter that may stand once stands twice, or with a number.
    REPEATED = 4000 10330 "parameter %s is NOT a repeatable parameter";
    /// A value outside its range, or a `maxTimeToLive` that is not below `msgRetentionSeconds`.
    OUT_OF_RANGE = 4000 10350 "parameter %s value or length is out of range";
    /// A value that is not a number, or not UTF-8.
    WRONG_TYPE = 4000 10360 "parameter %s error type";
    /// A batch of more than 16.
    BATCH_SIZE = 4000 10370 "%s parameter batch size is out of range";
    /// A gap in the numbers of an array parameter.
    GAP = 4000 10380 "%s parameter is not consequent";
    /// A required parameter is not there.
    LACKING = 4000 10390 "lacked of required parameter %s";
    /// Neither GET nor POST.
    METHOD = 4000 10410 "unexpected http %s only GET or POST is supported";
    /// The request is larger than the broker takes, or broke off.
    UNREADABLE = 4000 10420 "cannot parse %s, or request size is more than 1MB";
    /// An action that the protocol does not have, or this broker.
    ACTION_UNKNOWN = 4000 10430 "action name %s is not existed";
    /// A key that cannot be one of CMQ.
    SECRET_ID_FORM = 4000 10450 "secret id dosen't begin with AKID";
    /// An endpoint that does not fit its protocol, or that the broker may not push to.
    ENDPOINT_FORMAT = 4000 10500 "endpoint format error";
    /// A protocol other than `http` and `queue`.
    PROTOCOL = 4000 10510 "undefined protocol";
    /// An unknown `notifyStrategy`.
    STRATEGY = 4000 10520 "undefined notify retry stragety";
    /// An unknown `notifyContentFormat`.
    CONTENT_FORMAT = 4000 10530 "undefined notify content format";
    /// `DeleteTopic` of a topic with subscriptions.
    TOPIC_IN_USE = 4000 10540
        "there exists subscriptions under this topic, please unsubscribe all of them before DeleteTopic";
    /// A new topic whose name breaks the rule.
    TOPIC_NAME = 4000 10590 "topic name format error";
    /// A new subscription whose name breaks the rule.
    SUBSCRIPTION_NAME = 4000 10620 "subscription name format error";
    /// The format `JSON` for a queue.
    QUEUE_FORMAT = 4000 10640 "notifyContentFormat of protocol queue must be SIMPLIFIED";
    /// A sixth `filterTag`.
    FILTER_TAGS = 4000 10670 "too many filterTag";
    /// A rewind to a time more than `rewindSeconds` ago, or in the future.
    REWIND_TIME = 4000 10680
        "invalid rewind time, you can get the vaild range of that via GetQueueAttributes";
    /// A sixth `bindingKey`.
    BINDING_KEYS = 4000 10680 "too many bindingKey";
    /// A routing key or binding key with more than 15 dots.
    KEY_WORDS = 4000 10691 "too many delimeters";
    /// A delay of over 3,600 seconds, or one that is not below `msgRetentionSeconds`.
    DELAY = 4000 10692 "delay seconds is out of range";
    /// Deleted messages would be kept longer than messages live.
    REWIND_ABOVE_RETENTION = 4000 10700 "rewindSeconds cannot be greater than msgRetentionSeconds";
    /// A publish without a key where `filterType` is 2.
    ROUTING_KEY_LACKING = 4000 10700 "parameters lack of routingKey";
    /// `deadLetterPolicy` is not a JSON object.
    DEAD_LETTER_NOT_JSON = 4000 10710 "dead-letter policy is not JSON text";
    /// A subscription without a key where `filterType` is 2.
    BINDING_KEY_LACKING = 4000 10710 "parameters lack of bindingKey";
    /// `deadLetterPolicy` lacks the number that its rule needs, or holds something else in its place.
    DEAD_LETTER_POLICY = 4000 10720 "dead-letter policy error";
    /// A sixth `msgTag`.
    MESSAGE_TAGS = 4000 10720 "too many msgTag";
    /// The dead-letter queue does not exist, is the queue itself, or is being deleted.
    DEAD_LETTER_QUEUE_MISSING = 4000 10730 "dead-letter queue missing";
    /// A dead-letter queue may not have one itself.
    DEAD_LETTER_NESTING = 4000 10740 "dead-letter nesting";
    /// The queue serves others as dead-letter queue.
    DEAD_LETTER_IN_USE = 4000 10750 "queue is a dead-letter queue, cannot be deleted";
    /// `deadLetterPolicy` names no queue.
    DEAD_LETTER_QUEUE_LACKING = 4000 10760 "dead-letter policy lacks deadLetterQueue";
    /// `deadLetterPolicy` has no rule, or one that does not exist.
    DEAD_LETTER_RULE = 4000 10770 "policy must be 0 or 1";
    /// A seventh source of one dead-letter queue.
    DEAD_LETTER_SOURCES = 4000 10780 "dead-letter queue bound too often";
    /// A queue of this name, or of one that differs only in case, exists. The same attributes do not help.
    QUEUE_EXISTS = 4000 4460 "queue is already existed,case insensitive";
    /// A wrong signature, a signed send that could be cut from another, or `CreateQueue` with a key that may not create.
    AUTHENTICATION_FAILED = 4100 10030 "authentication failed";
    /// No such key.
    SECRET_ID_UNKNOWN = 4100 10270 "secret id is not existed";
    /// A body is larger than the queue allows.
    MESSAGE_TOO_LARGE = 4400 10230 "exceed maximum message size";
    /// The queue holds `maxMsgHeapNum` messages.
    HEAP_FULL = 4410 10240 "reach maximum retention number of message";
    /// More sends or receives than `--queue-rate`.
    QUEUE_RATE = 4420 10250 "qps throttling";
    /// The handle is made up, is of another queue, has timed out or was replaced by a later receive, or its message is deleted.
    HANDLE = 4430 10260 "receipt handle is invalid";
    /// No queue of this name.
    QUEUE_MISSING = 4440 10100 "queue is not existed, or deleted";
    /// Any call about a topic that does not exist.
    TOPIC_MISSING = 4440 10600 "topic is not existed, or deleted";
    /// One more than 10,000 queues.
    QUEUES = 4450 10220 "number of queues has reached the limit";
    /// One more than 10,000 topics.
    TOPICS = 4450 10610 "number of topics has reached the limit";
    /// `CreateTopic` with a name in use.
    TOPIC_EXISTS = 4460 10550 "topic is already existed";
    /// The bodies of a batch are larger than a batch may be.
    BATCH_TOO_LARGE = 4470 10300 "total message size exceed 1MB";
    /// More management calls than `--manage-rate`.
    MANAGE_RATE = 4480 10460 "exceed interface frequency limit, please slow down";
    /// `Subscribe` with a name in use.
    SUBSCRIPTION_EXISTS = 4490 10470 "subscribtion is already existed";
    /// More subscriptions than the topic or the broker takes.
    SUBSCRIPTIONS = 4500 10480 "number of subscription has reached the limit";
    /// White space in a URL.
    ENDPOINT_BLANK = 4510 10570 "url connot contain any blank characters";
    /// A limit of the broker, a full disk, a stop, a signed call that is repeated, or a bug.
    INTERNAL = 6000 10050 "server internal error";
    /// Some, not all, handles of a batch were refused.
    DELETE_PARTLY_FAILED = 6010 10150 "delete message partially failed";
    /// All handles of a batch were refused.
    DELETE_FAILED = 6020 10290 "batch delete message failed";
    /// A publish to a topic without subscriptions.
    NO_SUBSCRIPTION = 6030 10650
        "topic has no subscription, please create a subscription before publishing message";
    /// A publish that no filter matches.
    NO_MATCH = 6030 10730 "no bindingKey or filterTag matches the routingKey or msgTag";
    /// `CreateQueue` within `--recreate-wait` of the deletion.
    TOO_SOON = 6040 10660
        "it will take some time to release resources of previous queue, please try again later";
    /// `RewindQueue` where `rewindSeconds` is 0.
    REWIND_OFF = 6050 10670 "your queue cannot be rewinded";
    /// A receive without a wait beyond `maxInFlight`, or a delayed send beyond `maxDelayed`.
    IN_FLIGHT_OR_DELAYED = 6070 10690 "too many unacked(inactive) messages or delayed messages";
    /// No message within the waiting time.
    NO_MESSAGE = 7000 10200 "no message";
}

/// Every value that [`Error::code`] takes, after 0 for success; label values of the request metrics.
pub(crate) fn outer_codes() -> impl Iterator<Item = (u32, &'static str)> {
    let is_first =
        |&(at, (code, _)): &(usize, &(u32, &str))| CODES[..at].iter().all(|(before, _)| before != code);
    let codes = CODES.iter().enumerate().filter(is_first).map(|(_, &row)| row);
    std::iter::once((0, "0")).chain(codes)
}
