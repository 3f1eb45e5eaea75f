// The entry point: opens the page that the address names, polls for it, and renders it in the shell.

/** @import { Page } from "./shell/visit.js" */
import { askOtherTabs, takeKeyFromAddress } from "./core/key.js";
import { preference } from "./core/preferences.js";
import { route } from "./core/route.js";
import { redraw, refresh, render, requests } from "./core/screen.js";
import { resumeSession } from "./core/session.js";
import { AccessPage } from "./pages/access.js";
import { clusterPage } from "./pages/cluster.js";
import { QueuePage } from "./pages/queue.js";
import { QueuesPage } from "./pages/queues.js";
import { SearchPage } from "./pages/search.js";
import { SubscriptionPage } from "./pages/subscription.js";
import { TopicPage } from "./pages/topic.js";
import { TopicsPage } from "./pages/topics.js";
import { TracePage } from "./pages/trace.js";
import { TrashPage } from "./pages/trash.js";
import { frame } from "./shell/frame.js";
import { handleShortcut } from "./shell/keyboard.js";
import { Visit } from "./shell/visit.js";

/**
 * @param {{ section: string, name: string }} route
 * @returns {Page}
 */
function pageFor({ section, name }) {
  switch (section) {
    case "topics":
      if (name.includes("/")) return new SubscriptionPage(name);
      return name ? new TopicPage(name) : new TopicsPage();
    case "trace":
      return new TracePage();
    case "search":
      return new SearchPage();
    case "trash":
      return new TrashPage();
    case "cluster":
      return clusterPage;
    case "access":
      return new AccessPage();
    default:
      return name ? new QueuePage(name) : new QueuesPage();
  }
}

function navigate() {
  takeKeyFromAddress();
  const next = route();
  if (next.section !== shown.section || next.name !== shown.name) visit = visit.leaveFor(pageFor(next));
  if (next.name !== shown.name || next.params.cursor !== shown.params.cursor) scrollTo(0, 0);
  shown = next;
  redraw();
  refresh();
}

function draw() {
  document.documentElement.dataset.theme = preference("theme");
  document.title = [visit.page.title, visit.context?.broker.name, "CMQ"].filter(Boolean).join(" · ");
  render(frame(visit), document.body);
}

takeKeyFromAddress();
const resumed = resumeSession();
let shown = route();
let visit = new Visit(pageFor(shown));
draw();
await Promise.all([resumed, askOtherTabs()]);

requests.addEventListener("redraw", draw);
requests.addEventListener("refresh", () => visit.poll());
addEventListener("hashchange", navigate);
addEventListener("keydown", handleShortcut);
document.addEventListener("visibilitychange", refresh);
navigate();
