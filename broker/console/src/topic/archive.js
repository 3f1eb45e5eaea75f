// The archive of a topic: what it holds, and its settings.

/** @import { MessageList } from "../messages/list.js" */
/** @import { Archive, Broker, Topic } from "../types.js" */
import { change, hasCode, mayManage, path, withQuery } from "../core/api.js";
import { bytes, period, plural, timestamp } from "../core/format.js";
import { hasRole } from "../core/person.js";
import { html } from "../core/screen.js";
import { openAction } from "../ui/dialog.js";
import { checkConfirmation, confirmationField, field } from "../ui/form.js";
import { button, card, empty, facts, roleNeeded, when } from "../ui/widgets.js";

const DEFAULT_RETENTION_SECONDS = 7 * 86_400;

/**
 * A team may see the topics of others, but not what their archives hold.
 * @param {Broker} broker
 * @param {Topic} topic
 */
export function mayListArchive(broker, { archive, declaredBy, createdBy }) {
  const isOwn = !broker.namespace || broker.namespace === (declaredBy ?? createdBy)?.namespace;
  return Boolean(archive) && isOwn && hasRole(broker, "read");
}

/**
 * @param {Broker} broker
 * @param {Topic} topic
 * @param {MessageList} list
 */
export function archiveView(broker, topic, list) {
  const { archive, archived } = topic;
  if (!archive || !archived) return noArchive(broker, topic);
  const actions = html`<div class="actions">
    ${button("Delete archive", () => openLoss(broker, topic), "danger")}
    ${button("Change", () => openSettings(broker, topic))}
  </div>`;
  const status = facts({
    Holds: `${plural(archived.messages, "message")}, ${bytes(archived.bytes)}`,
    Begins: timestamp(archived.beginningMs),
    Retention: period(archive.retentionSeconds),
    "Size limit": archive.maxBytes ? bytes(archive.maxBytes) : "None",
    "Other teams replay": archive.sharesHistory ? "All of it" : "Only what was published after they subscribed",
  });
  return [
    card(
      "Archive",
      html`<div class="padded">${status}</div>`,
      when(mayManage(broker, topic), () => actions),
    ),
    mayListArchive(broker, topic)
      ? list.view(broker, topic)
      : when(!hasRole(broker, "read"), () => roleNeeded(broker, "read")),
  ];
}

/**
 * @param {Broker} broker
 * @param {Topic} topic
 */
function noArchive(broker, topic) {
  const example = html`Add <code>archive: {retentionSeconds: ${DEFAULT_RETENTION_SECONDS}}</code> to its manifest.`;
  return empty(
    "No archive",
    html`With an archive, the topic keeps what is published, and a subscription can replay it.
    ${when(topic.declaredBy, () => example)}`,
    when(mayManage(broker, topic), () => button("Create archive", () => openSettings(broker, topic))),
  );
}

/**
 * @param {Broker} broker
 * @param {Topic} topic
 */
function openSettings(broker, topic) {
  const { name, archive } = topic;
  const retentionSeconds = archive?.retentionSeconds ?? DEFAULT_RETENTION_SECONDS;
  openAction({
    title: `Archive of ${name} on ${broker.name}`,
    verb: "Save",
    view: () =>
      html`<div class="fields">
          ${field("Retention (s)", "retention", { type: "number", value: retentionSeconds, required: true })}
          ${field("Size limit (bytes)", "limit", { type: "number", value: archive?.maxBytes, placeholder: "None" })}
        </div>
        <p class="muted">At the size limit, the oldest messages are removed early.</p>`,
    async run({ retention, limit }) {
      const next = { ...archive, retentionSeconds: Number(retention), maxBytes: limit ? Number(limit) : undefined };
      try {
        await change("PUT", path`topics/${name}/archive`, next);
      } catch (error) {
        // The broker decides whether the change can drop messages.
        if (archive && hasCode(error, "refused")) return () => openLoss(broker, topic, next);
        throw error;
      }
      return `Saved the archive of ${name}.`;
    },
  });
}

/**
 * @param {Broker} broker
 * @param {Topic} topic
 * @param {Archive} [shorter] Without it, the archive is deleted.
 */
function openLoss(broker, { name, archived }, shorter) {
  const [verb, done] = shorter ? ["Shorten", "Shortened"] : ["Delete", "Deleted"];
  openAction({
    title: `${verb} the archive of ${name} on ${broker.name}`,
    verb,
    destructive: true,
    view: () =>
      html`<p>
          The archive holds <strong>${plural(archived?.messages ?? 0, "message")}</strong>. This drops
          ${shorter ? "those beyond the new limits" : "all of them"}, and a replay that still needs them fails. It
          cannot be undone.
        </p>
        ${confirmationField(name)}`,
    async run(values) {
      checkConfirmation(name, values);
      await change(shorter ? "PUT" : "DELETE", withQuery(path`topics/${name}/archive`, { force: true }), shorter);
      return `${done} the archive of ${name}.`;
    },
  });
}
