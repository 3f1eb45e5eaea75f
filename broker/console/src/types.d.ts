// The parts of the admin API's responses that the console reads. /api/v1/openapi.json describes each field.

export interface Broker {
  name: string;
  version: string;
  clientUrl: string;
  accountId: string;
  nowMs: number;
  ready: boolean;
  takesSends: boolean;
  signed: boolean;
  showsBodies: boolean;
  allowsChanges: boolean;
  createsQueues: boolean;
  namespace: string | null;
  engine: { version: number; waitsFor: { version: number } | null };
  lastBackup: { completedMs: number } | null;
}

export interface Counts {
  ready: number;
  inFlight: number;
  delayed: number;
  oldestAgeMs: number | null;
  lateWorkSeconds: number | null;
}

export interface Activity {
  counts: Counts;
  counters: { sent: number; received: number; deleted: number };
}

export interface Totals extends Activity {
  queues: number;
  atMs: number;
}

export interface History {
  stepMs: number;
  endMs: number;
  backlog: number[];
  oldestAgeSeconds: number[];
  sent: number[];
  received: number[];
  sinceMs?: number;
  marks?: Mark[];
}

export interface Mark {
  kind: "expired" | "dead_lettered" | "purged" | "leader_changed";
  fromMs: number;
  atMs: number;
  count: number;
  queue: string | null;
}

export interface Declared {
  name: string;
  declaredBy: { namespace: string; name: string } | null;
}

export interface QueueSummary extends Declared, Activity {
  kind: "standard" | "fifo";
  paused: boolean;
  isDeadLetterQueue: boolean;
  history?: History;
}

export interface QueueList {
  queues: QueueSummary[];
  cursor: string | null;
  atMs: number;
}

export interface Grant {
  serviceAccount: string;
  namespace: string;
  rights: string[];
}

export interface Queue extends Declared, Activity {
  kind: "standard" | "fifo";
  atMs: number;
  waitingHere: number;
  asksForEncryption?: boolean;
  attributes: {
    visibilityTimeoutSeconds: number;
    retentionSeconds: number;
    rewindSeconds: number;
    paused: boolean;
    contentBasedDeduplication: boolean;
    deduplicationScope: "queue" | "messageGroup" | null;
  };
  deadLetter: { queue: string | null; maxReceiveCount: number | null; maxTimeToLiveSeconds: number | null } | null;
  deadLetterSources: string[];
  grants?: Grant[];
}

export type Body = { text: string } | { base64: string } | { damaged: string };

export interface Attribute {
  name: string;
  type: string;
  value: string;
}

export interface Message {
  id: string;
  sqsId: string;
  ref: string;
  state: "ready" | "in_flight" | "delayed";
  sentMs: number;
  bytes: number;
  receiveCount: number;
  firstReceivedMs: number | null;
  visibleAgainMs: number | null;
  dueMs: number | null;
  group: string | null;
  givenUp?: { by: string | null; reason: "receive_count" | "time_to_live"; atMs: number };
  origin?: Origin;
  body?: Body;
  attributes?: Attribute[];
  deduplicationId?: string;
  traceHeader?: string;
  sender?: string;
  decoded?: Decoded;
  decodedAttributes?: Record<string, string>;
  foundIn?: string;
}

export interface Decoded {
  encodings: string[];
  text: string;
  payload?: string;
  truncated: boolean;
}

export interface SendResults {
  results: ({ sent: { id: string } } | { error: ErrorDetail })[];
}

export interface Origin {
  topic: string;
  subscription: string;
  publishId: string;
  attempts: number;
  reason: string;
  lastError: string;
}

export interface CopiesDone {
  done: number;
  kept: number;
  cursor: string | null;
  sentBeforeMs: number;
}

export interface MessagePage {
  messages: Message[];
  cursor: string | null;
  searched: number;
  partlySearched: number;
  total?: number;
  partial?: boolean;
}

export interface ReceivedMessage {
  id: string;
  receiptHandle: string;
}

export interface ErrorDetail {
  code: string;
  message: string;
  allowed?: string;
}

export interface Redrive {
  state: "none" | "running" | "done" | "stopped";
  to: string | null;
  total: number;
  moved: number;
  rate?: number;
  kept: number;
  stopReason?: string;
}

export interface Topic extends Declared {
  arn: string;
  fifo: boolean;
  filterType: "Tags" | "RoutingKey";
  subscriptions: number;
  grants?: Grant[];
}

export interface TopicPage {
  topics: Topic[];
  cursor: string | null;
}

export type Filter = "all" | Record<string, string | string[]>;

export interface Subscription extends Declared {
  topic: string;
  endpoint: string;
  filter: Filter;
  matched: number;
  filtered: number;
  lastMatchedMs: number | null;
  deadLetterQueue: string | null;
  pending: boolean;
  paused: boolean;
  pausedByBroker: boolean;
  backlog: number;
  oldestAgeMs: number | null;
  failure: { failingSinceMs: number; lastError: string } | null;
  deadLettered: number;
  dropped: number;
  parked: number;
  oldestParkedAgeMs: number | null;
  suspendedSinceMs: number | null;
  missed: number;
  draining: boolean;
}

export interface SubscriptionPage {
  subscriptions: Subscription[];
  cursor: string | null;
}

export interface Member {
  name: string;
  zone: string | null;
  answering: boolean;
  reachable: boolean;
  silentMs: number | null;
  leadsCatalogue: boolean;
  leadsShards: number[];
  holds: number;
  fills: number;
  health: {
    takesSends: boolean;
    damaged: boolean;
    lags: boolean;
    freeBytes: number | null;
    volumeBytes: number | null;
  } | null;
}

export interface Cluster {
  alone: boolean;
  shards: number;
  replicationFactor: number;
  catalogueHasLeader: boolean;
  leaderlessShards: number[];
  settled: boolean;
  members: Member[];
}

export interface Access {
  open: boolean;
  staticKeys: number;
  issuer?: string;
  audience?: string;
  unusableIssuerKeys: string[];
  deny: string[];
}

export interface Decision {
  allowed: boolean;
  reason: string;
}

export interface Usage {
  used: number;
  limit: number | null;
}

export interface QuotaList {
  namespaces: { namespace: string; queues: Usage; backlogBytes: Usage; sendsPerSecond: number | null }[];
}

export interface FilterResult {
  subscription: string | null;
  matches: boolean;
  failed: { explanation: string }[];
  obstacle: string | null;
}

export interface BlockedGroup {
  group: string;
  waiting: number;
  stuck: boolean;
  blocker: Message;
  explanation: string;
  remedy: string;
}

export interface BlockedGroups {
  groups: BlockedGroup[];
  blockedGroups: number;
  blockedMessages: number;
  stuckGroups: number;
  partial: boolean;
}

export interface DeadLetterGroup {
  source: string | null;
  cause: string;
  count: number;
  oldestMs: number;
  newestMs: number;
  explanation: string;
  lastError: string | null;
  obstacle: string | null;
}

export interface DeadLetterGroups {
  groups: DeadLetterGroup[];
  total: number;
  counted: number;
  partial: boolean;
}

export interface Caller {
  name: string;
  pod?: string;
  address?: string;
}

export interface Consumer {
  caller: Caller;
  waiting: number;
  received: number;
  deleted: number;
  lastCallMs: number;
  holds: string[];
}

export interface Consumers {
  consumers: Consumer[];
  nowMs: number;
  sinceMs: number;
}

export interface Place {
  queue?: string;
  topic?: string;
  subscription?: string;
}

export interface TraceLocation extends Place {
  parked: boolean;
  message: Message;
  holder?: Caller;
}

export interface TraceEvent extends Place {
  atMs: number;
  kind: string;
  title: string;
  detail: string;
  warning: boolean;
  sqsId?: string;
  publishId?: string;
  traceId?: string;
}

export interface Gap extends Place {
  fromMs: number | null;
  toMs: number | null;
  detail: string;
}

export interface Trace {
  summary: string;
  locations: TraceLocation[];
  partial: boolean;
  events: TraceEvent[];
  omitted: number;
  gaps: Gap[];
}

export interface TraceSwitch {
  trace: boolean;
}

export interface Schedule {
  name: string;
  cron: string;
  timeZone: string;
  body?: string;
  startingDeadlineSeconds: number;
  suspend: boolean;
  lastTickMs: number | null;
  nextTickMs: number | null;
  missed: number;
  lastMissMs: number | null;
  problem: string | null;
}

export interface QueueSchedules {
  queue: string;
  schedules: Schedule[];
}

export interface SchedulePage {
  queues: QueueSchedules[];
  cursor: string | null;
}
