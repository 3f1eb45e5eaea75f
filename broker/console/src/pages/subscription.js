/** @import { Broker, Subscription } from "../types.js" */
import { get, path } from "../core/api.js";
import { number } from "../core/format.js";
import { topicHref } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { MessageList } from "../messages/list.js";
import { notice, pageHeader, when } from "../ui/widgets.js";

/** The messages of one subscription. */
export class SubscriptionPage {
  /** @readonly */
  role = "read";
  /** @type {Subscription | undefined} */
  #subscription;
  #list = new MessageList();

  /** @param {string} name TOPIC/SUBSCRIPTION */
  constructor(name) {
    this.title = name;
  }

  /** @param {Broker} broker */
  async load(broker) {
    const [topic, name] = this.title.split("/");
    /** @type {Subscription} */
    const subscription = await get(path`topics/${topic}/subscriptions/${name}`);
    this.#subscription = subscription;
    await this.#list.load(broker, subscription);
  }

  /** @param {Broker} broker */
  view(broker) {
    if (!this.#subscription) return nothing;
    const { topic, name, alias, parked, backlog, failure } = this.#subscription;
    const summary = html`Subscription of <a href=${topicHref(topic)}>${topic}</a> · ${number(parked)} parked · backlog
      of ${number(backlog)}`;
    return [
      pageHeader(alias ?? name, summary),
      when(failure, ({ lastError }) => notice("warning", `The last delivery failed: ${lastError}`)),
      this.#list.view(broker, this.#subscription),
    ];
  }
}
