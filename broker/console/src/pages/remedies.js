// Where in the console each kind of problem is remedied.

/** @import { Broker, Problem } from "../types.js" */
import { mayManage, withQuery } from "../core/api.js";
import { parkedHref, queueHref, topicHref } from "../core/route.js";

/**
 * @typedef {object} Remedy
 * @property {string} advice Commands stand in backticks.
 * @property {string} [href] The page on which to act, if there is one.
 * @property {string} [label] The name of that link.
 */

/**
 * The broker's advice names commands. The console's own replaces it if the user has a button that does the same.
 * @param {Problem} problem
 * @param {Broker} broker
 * @returns {Remedy}
 */
export function remedyFor(problem, broker) {
  const advice = broker.allowsChanges ? adviceWithButtons(problem, broker) : undefined;
  return { advice: advice ?? problem.remedy, ...(pageOfKind(problem) ?? pageOfSubject(problem.subject)) };
}

/**
 * @param {Problem} problem
 * @param {Broker} broker
 */
function adviceWithButtons(problem, broker) {
  const {
    kind,
    subject: { queue, subscription },
  } = problem;
  switch (kind) {
    case "member_disk_full":
      return "Consume or purge messages, erase what the trash holds, or grow its volume.";
    case "expiring":
      if (queue) return "Have its messages consumed or redriven, raise its retention, or save them with Export.";
      return subscription && "Let its target take the backlog, and redrive any parked messages.";
    case "lost":
      return hasUndo(problem)
        ? "Undo in the trash what is still needed. This is listed for a week after the latest loss."
        : undefined;
    case "stuck_groups":
      return "Each group waits for its first message.";
    case "subscription_failing":
      return "Fix its target.";
    case "replay_failed":
      return "Replay what the archive still has, or accept the gap with Stop replay.";
    case "delivery_ended":
      return "Catch up with Replay, or go on from now with Stop replay.";
    case "parked":
    case "dead_letters":
      return "See why they failed, then redrive them.";
    case "schedule_missed":
      return "If it is still needed, send it with Send message.";
    case "filter_matches_nothing":
      return "Try a message with Test filters.";
    case "deleted_with_messages":
      return "If that was a mistake, undo it in the trash. What has left the trash needs a backup.";
    case "retained":
      return mayManage(broker, { declaredBy: null }) ? "Apply its manifest again, or delete the queue." : undefined;
    default:
      return undefined;
  }
}

/**
 * Only the remedy of a loss tells whether the trash still has the messages.
 * @param {Problem} problem
 */
function hasUndo({ remedy }) {
  return remedy.includes("`cmq undo ");
}

/** @param {Problem} problem */
function pageOfKind(problem) {
  const {
    kind,
    subject: { namespace, queue, topic, subscription },
  } = problem;
  /** @param {string} tab */
  const tabOfQueue = (tab) => withQuery(queueHref(queue ?? ""), { tab });
  switch (kind) {
    case "no_leader":
    case "broker_behind":
    case "member_unreachable":
    case "member_corrupt":
    case "member_lagging":
      return { href: "#/cluster", label: "Show the cluster" };
    case "member_disk_full":
      return { href: "#/queues?sort=backlog", label: "Show the largest queues" };
    case "quota_exceeded":
      return { href: "#/access", label: "Show the quotas" };
    case "deleted_with_messages":
      return { href: "#/trash", label: "Open the trash" };
    case "lost":
      return hasUndo(problem) ? { href: "#/trash", label: "Open the trash" } : undefined;
    case "pushes_paused":
      return { href: "#/topics", label: "Show the topics" };
    case "dead_letters":
      return queue ? { href: queueHref(queue), label: "Show the dead letters" } : undefined;
    case "stuck_groups":
      return queue ? { href: queueHref(queue), label: "Show the stuck groups" } : undefined;
    case "old_backlog":
      return queue ? { href: tabOfQueue("consumers"), label: "Show the consumers" } : undefined;
    case "in_flight_limit":
    case "late_consumers":
    case "paused":
    case "retained":
      return queue ? { href: tabOfQueue("settings"), label: "Show the settings" } : undefined;
    case "limit_reached":
      if (queue) return { href: tabOfQueue("settings"), label: "Show the settings" };
      return namespace && !topic ? { href: "#/access", label: "Show the quotas" } : undefined;
    case "parked":
      return topic && subscription
        ? { href: parkedHref({ topic, name: subscription }), label: "Show the parked messages" }
        : undefined;
    default:
      return undefined;
  }
}

/**
 * Also serves the kinds that only a newer broker knows.
 * @param {Problem["subject"]} subject
 */
function pageOfSubject({ queue, topic }) {
  if (queue) return { href: queueHref(queue), label: "Open the queue" };
  return topic ? { href: topicHref(topic), label: "Open the topic" } : undefined;
}
