// The settings of a queue in words.

/** @import { Queue } from "../types.js" */
import { bytes, number, period, plural } from "../core/format.js";
import { facts, queueLink } from "../ui/widgets.js";

/** @param {Queue} queue */
export function settingsInWords({ attributes, deadLetter }) {
  const { delaySeconds, retryBackoff, rewindSeconds, pollingWaitSeconds, groups, receivesPerSecond } = attributes;
  const perGroup = groups ? `, ${number(groups.maxInFlight)} of each message group` : "";
  return facts({
    Delivery: attributes.paused ? "Paused" : null,
    "Visibility timeout": period(attributes.visibilityTimeoutSeconds),
    Retention: period(attributes.retentionSeconds),
    Delay: delaySeconds ? period(delaySeconds) : "None",
    "Dead letters": deadLetter ? deadLetterRule(deadLetter) : "No dead-letter queue",
    "Retry backoff": retryBackoff
      ? `${period(retryBackoff.minSeconds)} at first, doubling up to ${period(retryBackoff.maxSeconds)}`
      : "None",
    Deduplication: deduplication(attributes),
    Rewind: rewindSeconds ? `Up to ${period(rewindSeconds)} back` : "Off",
    "Long polling": pollingWaitSeconds ? `${period(pollingWaitSeconds)} by default` : "Only if a receive asks for it",
    "Largest message": bytes(attributes.maxMessageBytes),
    "Largest backlog": plural(attributes.maxMessages, "message"),
    "In flight": `At most ${plural(attributes.maxInFlight, "message")}${perGroup}`,
    "Receive rate": receivesPerSecond ? `At most ${plural(receivesPerSecond, "message")} a second` : null,
    Delayed: `At most ${plural(attributes.maxDelayed, "message")}`,
  });
}

/** @param {NonNullable<Queue["deadLetter"]>} policy */
function deadLetterRule({ queue, maxReceiveCount, maxTimeToLiveSeconds }) {
  const limit = maxReceiveCount
    ? `after ${plural(maxReceiveCount, "receive")}`
    : `at an age of ${period(maxTimeToLiveSeconds ?? 0)}`;
  return ["Move to ", queue ? queueLink(queue) : "the dead-letter queue", ` ${limit}`];
}

/** @param {Queue["attributes"]} attributes */
function deduplication({ deduplicationScope, contentBasedDeduplication }) {
  if (!deduplicationScope) return null;
  const key = contentBasedDeduplication ? "By deduplication id, or else by body" : "By deduplication id";
  return `${key}, within ${deduplicationScope === "queue" ? "the queue" : "each message group"}`;
}
