/** @import { Access, BlockedGroups, Broker, Consumers, MarkedHistory, ProblemList, Queue, QueueSchedules, TraceSwitch, Users } from "../types.js" */
import { get, getCached, mayManage, path } from "../core/api.js";
import { duration, number, plural } from "../core/format.js";
import { hasRole } from "../core/person.js";
import { hrefWith, route } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { backlog, Traffic } from "../core/traffic.js";
import { openSend } from "../messages/compose.js";
import { MessageDetail } from "../messages/detail.js";
import { MessageList } from "../messages/list.js";
import { openPurge, openRewind } from "../queue/actions.js";
import { Causes } from "../queue/causes.js";
import { consumersCard } from "../queue/consumers.js";
import { blockedGroupsCard, stuckGroupsCard } from "../queue/groups.js";
import { Guide } from "../queue/guide.js";
import { openChange, openDelete } from "../queue/manage.js";
import { queueManifest } from "../queue/manifest.js";
import { movingView } from "../queue/moving.js";
import { RedriveBar } from "../queue/redrive.js";
import { removalsCard } from "../queue/removals.js";
import { schedulesView } from "../queue/schedules.js";
import { settingsInWords } from "../queue/settings.js";
import { LatestEvents } from "../trace/events.js";
import { historyPanel, loadHistory } from "../ui/history.js";
import { icon } from "../ui/icons.js";
import { copy } from "../ui/save.js";
import { usersView } from "../ui/users.js";
import {
  badge,
  button,
  card,
  codeBlock,
  notice,
  pageHeader,
  queueLink,
  roleNeeded,
  tabs,
  when,
} from "../ui/widgets.js";
import { problemNotice } from "./attention.js";
import { grantsCard } from "./grants.js";

/**
 * @typedef {object} Data The optional parts are loaded only if they are shown.
 * @property {Queue} queue
 * @property {MarkedHistory} history
 * @property {ProblemList} problems
 * @property {Queue} [deadLetterQueue]
 * @property {BlockedGroups} [blocked]
 * @property {Consumers} [consumers]
 * @property {Users} [users]
 * @property {QueueSchedules} [scheduled]
 * @property {Access} [access]
 * @property {TraceSwitch} [tracing]
 */

/** One queue: what is wrong with it, its traffic, and the chosen tab. */
export class QueuePage {
  #traffic = new Traffic();
  #list = new MessageList();
  #causes = new Causes();
  #events;
  #onChange = () => [this.#list, this.#causes, this.#events].forEach((part) => part.invalidate());
  #detail = new MessageDetail(this.#onChange);
  #redrive = new RedriveBar(this.#onChange);
  #guide = new Guide(this.#onChange);
  /** @type {Data | undefined} */
  #data;

  /** @param {string} name */
  constructor(name) {
    this.title = name;
    this.#events = new LatestEvents("queue", name);
  }

  get queue() {
    return this.#data?.queue;
  }

  /** @param {Broker} broker */
  async load(broker) {
    const { tab } = route().params;
    this.#data = await loadData(this.title, tab);
    const { queue, history, blocked } = this.#data;
    this.#traffic.record(queue, queue.atMs, history);
    await Promise.all([this.#redrive.load(queue), this.#guide.load(queue)]);
    if (!hasRole(broker, "read")) return;
    await Promise.all([
      this.#detail.load(queue),
      this.#redrive.isShown && this.#causes.load(queue),
      !tab && this.#list.load(broker, queue, blocked),
      tab === "trace" ? this.#events.load() : this.#events.invalidate(),
    ]);
  }

  /** @param {Broker} broker */
  view(broker) {
    if (!this.#data) return nothing;
    const { queue, history, blocked, consumers, scheduled } = this.#data;
    const scope = { broker, queue, onChange: this.#onChange };
    const mayRead = hasRole(broker, "read");
    const title = [
      queue.name,
      when(queue.kind === "fifo", () => badge("FIFO")),
      when(queue.closed, () => badge("Closed", "warning")),
    ];
    return [
      pageHeader(title, summary(this.#data), this.#actions(broker, queue)),
      address(queue),
      warnings(this.#data, broker),
      movingView(queue),
      blocked && when(route().params.tab !== "groups", () => stuckGroupsCard(scope, blocked, consumers)),
      this.#guide.view(broker, queue),
      this.#redrive.view(broker, queue),
      when(mayRead && this.#redrive.isShown, () => this.#causes.view(scope)),
      historyPanel(this.#traffic, history, broker.nowMs),
      scheduled?.schedules.length ? schedulesView(scheduled.schedules, broker.nowMs) : nothing,
      removalsCard(queue.removals, broker.nowMs),
      tabs("Queue", {
        "": "Messages",
        ...(blocked && { groups: "Blocked groups" }),
        consumers: "Consumers",
        users: "Users",
        ...(mayRead && { trace: "Trace" }),
        settings: "Settings and grants",
      }),
      this.#tab(broker, this.#data),
      when(mayRead, () => this.#detail.view(broker, queue, blocked)),
    ];
  }

  /**
   * @param {Broker} broker
   * @param {Data} data
   */
  #tab(broker, data) {
    const { queue, blocked, consumers, access } = data;
    const mayRead = hasRole(broker, "read");
    switch (route().params.tab) {
      case "groups":
        return blocked && blockedGroupsCard({ broker, queue, onChange: this.#onChange }, blocked, consumers);
      case "consumers":
        return consumers && consumersCard(consumers, mayRead);
      case "users":
        return data.users && usersView(data.users, "queue");
      case "trace":
        return mayRead ? this.#events.view(broker, queue) : roleNeeded(broker, "read");
      case "settings":
        return (
          access &&
          html`<div class="columns">
            ${settings(data, this.#management(broker, queue))}${grantsCard(queue, access)}
          </div>`
        );
      default:
        return mayRead ? this.#list.view(broker, queue) : roleNeeded(broker, "read");
    }
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  #management(broker, queue) {
    if (!mayManage(broker, queue)) return nothing;
    return html`<div class="actions">
      ${button("Delete queue", () => openDelete(broker, () => this.queue ?? queue), "danger")}
      ${button("Change settings", () => openChange(broker, queue))}
    </div>`;
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  #actions(broker, queue) {
    if (!broker.allowsChanges) return nothing;
    return [
      when(queue.attributes.rewindSeconds, () => button("Rewind", () => openRewind(broker, queue, this.#onChange))),
      button("Purge", () => openPurge(broker, () => this.queue ?? queue, this.#onChange), "danger"),
      button(
        [icon("send"), "Send message"],
        () => openSend(queue, this.#onChange),
        queue.deadLetterSources.length ? "" : "primary",
      ),
    ];
  }
}

/**
 * @param {string} name
 * @param {string} [tab]
 */
async function loadData(name, tab) {
  const resource = path`queues/${name}`;
  const [queue, history, problems] = await Promise.all([
    get(resource),
    loadHistory({ queue: name }),
    get("problems", { queue: name }),
  ]);
  /** @type {Data} */
  const data = { queue, history, problems };
  const target = data.queue.deadLetter?.queue;
  if (target) data.deadLetterQueue = await getCached(10, path`queues/${target}`);
  // Schedules have bodies, so each call for them is a line in the audit log.
  if (data.queue.declaredBy) data.scheduled = await getCached(30, `${resource}/schedules`);
  if (data.queue.kind === "fifo") data.blocked = await get(`${resource}/blocked-groups`, { limit: 100 });
  if (tab === "consumers" || tab === "groups" || data.blocked?.stuckGroups)
    data.consumers = await get(`${resource}/consumers`);
  if (tab === "users") data.users = await get(`${resource}/users`);
  if (tab === "settings")
    [data.access, data.tracing] = await Promise.all([getCached(10, "access"), get(`${resource}/trace`)]);
  return data;
}

/** @param {Data} data */
function summary({ queue: { counts, waitingHere }, deadLetterQueue, blocked }) {
  return [
    `${number(Math.max(0, counts.ready - (blocked?.blockedMessages ?? 0)))} ready`,
    when(
      blocked?.blockedMessages,
      (count) => html` · <a href=${hrefWith({ tab: "groups" })}>${number(count)} blocked</a>`,
    ),
    ` · ${number(counts.inFlight)} in flight · ${number(counts.delayed)} delayed`,
    when(waitingHere, () => ` · ${plural(waitingHere, "long poll")} at this broker`),
    when(deadLetterQueue, (dead) => [` · ${plural(backlog(dead.counts), "dead letter")} in `, queueLink(dead.name)]),
  ];
}

/** @param {Queue} queue */
function address({ url, arn }) {
  const parts = Object.entries({ URL: url, ARN: arn }).map(
    ([label, text]) => html`<span><code>${text}</code> ${button(`Copy ${label}`, () => copy(text), "link")}</span>`,
  );
  return html`<p class="address muted">${parts}</p>`;
}

/**
 * @param {Data} data
 * @param {Broker} broker
 */
function warnings({ queue, problems: { problems } }, broker) {
  // Stuck groups and dead letters have cards of their own.
  const own = problems.filter(
    ({ kind, subject }) => subject.queue && kind !== "stuck_groups" && kind !== "dead_letters",
  );
  return [
    own.map((problem) => problemNotice(problem, broker)),
    when(queue.retentionInForceSeconds > queue.attributes.retentionSeconds, () =>
      notice(
        "info",
        `The retention in force is up to ${duration(queue.retentionInForceSeconds * 1000)}, because dead letters or an undo have brought messages with a longer one than this queue's ${duration(queue.attributes.retentionSeconds * 1000)}.`,
      ),
    ),
  ];
}

/**
 * @param {Data} data
 * @param {unknown} actions
 */
function settings({ queue, deadLetterQueue, tracing, scheduled }, actions) {
  const schedules = scheduled?.schedules ?? [];
  const hidden = schedules.some(({ body }) => !body) ? "The bodies of schedules are hidden." : "";
  const { namespace, serviceAccount } = queue.createdBy ?? {};
  const creator = namespace
    ? `${serviceAccount ? `ServiceAccount ${serviceAccount}` : "A key"} of namespace ${namespace}`
    : "A client";
  const advice = queue.declaredBy
    ? "To change a setting, edit the manifest that declares this queue."
    : `${creator} created this queue. You can declare it with the manifest below.`;
  return card(
    "Settings",
    html`<div class="stack padded">
      ${settingsInWords(queue)}
      <p class="muted">${advice}</p>
      <details>
        <summary>Manifest</summary>
        <div class="stack">
          <p class="muted">Placement, deletion policy, source and drainTo are not shown. ${hidden}</p>
          ${codeBlock("YAML", queueManifest(queue, tracing?.trace ?? false, schedules, deadLetterQueue))}
        </div>
      </details>
    </div>`,
    actions,
  );
}
