// Manifests as YAML, for people to copy into their files.

/** @import { Declared, Queue, Schedule } from "../types.js" */

/**
 * @param {string} kind
 * @param {{ name: string, namespace?: string }} metadata
 * @param {object} spec
 */
export function manifest(kind, metadata, spec) {
  return yaml({ apiVersion: "cmq.dev/v1alpha1", kind, metadata, spec });
}

/**
 * @param {Queue} queue
 * @param {boolean} isTraced
 * @param {Schedule[]} schedules
 * @param {Declared} [deadLetterQueue]
 */
export function queueManifest(queue, isTraced, schedules, deadLetterQueue) {
  const { contentBasedDeduplication, deduplicationScope, ...settings } = queue.attributes;
  const name = objectName(queue);
  const spec = {
    queueName: name === queue.name ? null : queue.name,
    fifo: deduplicationScope && {
      contentBasedDeduplication,
      deduplicationScope: deduplicationScope === "queue" ? "Queue" : "MessageGroup",
    },
    ...settings,
    trace: isTraced || null,
    deadLetter: deadLetterQueue && {
      queueRef: { name: objectName(deadLetterQueue) },
      ...queue.deadLetter,
      queue: null,
    },
    grants: queue.grants?.length ? queue.grants : null,
    schedules: schedules.length ? schedules.map(scheduleSpec) : null,
  };
  return manifest("Queue", { name, namespace: (queue.declaredBy ?? queue.createdBy)?.namespace }, spec);
}

/** @param {Schedule} schedule */
function scheduleSpec({ name, cron, timeZone, body, startingDeadlineSeconds, suspend }) {
  return { name, cron, timeZone, body, startingDeadlineSeconds, suspend: suspend || null };
}

/**
 * Kubernetes allows fewer characters in a name than SQS does.
 * @param {Declared} queue
 */
function objectName({ name, declaredBy }) {
  return (
    declaredBy?.name ??
    name
      .toLowerCase()
      .match(/[a-z0-9]+/g)
      ?.join("-") ??
    "queue"
  );
}

/**
 * Fields without a value are left out.
 * @param {object} mapping
 * @returns {string}
 */
function yaml(mapping, indent = "") {
  const lines = Object.entries(mapping).flatMap(([key, value]) => {
    const label = `${indent}${key}:`;
    if (value === null || value === undefined) return [];
    if (typeof value !== "object") return `${label} ${scalar(value)}`;
    if (!Array.isArray(value)) return [label, yaml(value, `${indent}  `)];
    if (typeof value[0] !== "object") return `${label} [${value.map(scalar).join(", ")}]`;
    return [label, ...value.map((item) => `${indent}  - ${yaml(item, `${indent}    `).trimStart()}`)];
  });
  return lines.join("\n");
}

/**
 * Quotes any text that YAML could read as another type.
 * @param {unknown} value
 */
function scalar(value) {
  const isPlain = typeof value === "string" && /^(?!(y|n|yes|no|on|off|true|false|null)$)[a-z][\w./-]*$/i.test(value);
  return isPlain ? value : JSON.stringify(value);
}
