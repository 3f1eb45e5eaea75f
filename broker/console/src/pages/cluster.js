/** @import { Broker, Cluster, Member } from "../types.js" */
/** @import { Column } from "../ui/table.js" */
import { bytes, duration, NONE, plural, timestamp } from "../core/format.js";
import { html } from "../core/screen.js";
import { table } from "../ui/table.js";
import { badge, card, facts, notice, pageHeader, usageBar, when } from "../ui/widgets.js";

/** @type {Column<Member>[]} */
const COLUMNS = [
  {
    title: "Broker",
    style: "lead",
    cell: ({ name, zone, answering }) => [
      html`<strong>${name}</strong>`,
      when(zone, badge),
      when(answering, () => badge("This broker")),
    ],
  },
  { title: "State", cell: state },
  { title: "Leads", cell: leads },
  { title: "Stores", cell: ({ holds }) => plural(holds, "shard") },
  { title: "Disk used", cell: disk },
];

const TERMS = html`<footer class="muted">
  The catalogue is the list of queues, topics and members. Each shard holds a part of every queue's messages.
</footer>`;

/** The members of the cluster. Every poll loads them, so this page loads nothing itself. */
export const clusterPage = {
  title: "Cluster",

  /**
   * @param {Broker} broker
   * @param {Cluster} cluster
   */
  view(broker, { alone, members, shards, replicationFactor, settled }) {
    const reachable = members.filter((member) => member.reachable).length;
    const summary = alone
      ? "One broker, without replication"
      : `${reachable} of ${plural(members.length, "broker")} reachable · replication factor ${replicationFactor}`;
    return html`${pageHeader("Cluster", `${summary} · ${plural(shards, "shard")}`)}
    ${when(!settled, () => notice("info", "A change of members is in progress."))}
    ${card("Members", [table(members, (member) => members.indexOf(member), COLUMNS), TERMS])}
    ${card("This broker", about(broker))}`;
  },
};

/** @param {number[]} shards */
function shardList(shards) {
  return `${shards.length === 1 ? "shard" : "shards"} ${shards.join(", ")}`;
}

/** @param {Member} member */
function state({ reachable, silentMs, health, fills }) {
  if (!reachable) return badge(silentMs ? `Unreachable for ${duration(silentMs)}` : "Unreachable", "bad");
  if (health?.damaged) return badge("Corrupt data", "bad");
  if (health && !health.takesSends) return badge("Disk full", "bad");
  if (fills) return badge(`Backfilling ${plural(fills, "shard")}`, "info");
  return health?.lags ? badge("Lagging", "warning") : badge("Ready", "good");
}

/** @param {Member} member */
function leads({ leadsCatalogue, leadsShards }) {
  const groups = [leadsCatalogue && "the catalogue", leadsShards.length && shardList(leadsShards)];
  return groups.filter(Boolean).join(" and ") || NONE;
}

/** @param {Member} member */
function disk({ health }) {
  if (!health?.volumeBytes || health.freeBytes === null) return NONE;
  return usageBar(health.volumeBytes - health.freeBytes, health.volumeBytes, bytes);
}

/** @param {Broker} broker */
function about({ version, engine, clientUrl, lastBackup, nowMs }) {
  return html`<div class="padded">
    ${facts({
      Version: version,
      "Engine version": engine.waitsFor
        ? `${engine.version}; the upgrade to ${engine.waitsFor.version} is pending`
        : engine.version,
      "Client URL": clientUrl,
      Clock: timestamp(nowMs),
      "Last backup": lastBackup ? timestamp(lastBackup.completedMs) : "None by this broker since it started",
    })}
  </div>`;
}
