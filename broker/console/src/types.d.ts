// The console's names for the admin API's types, which `npm run check` generates from docs/reference/openapi.json.

import type { components } from "../api-types/openapi.js";

type Schemas = components["schemas"];

export type Access = Schemas["AccessInfo"];
export type AcknowledgeResponse = Schemas["AcknowledgeResponse"];
export type Attribute = Schemas["Attribute"];
export type BlockedGroup = Schemas["BlockedGroup"];
export type BlockedGroups = Schemas["BlockedGroups"];
export type Body = Schemas["Body"];
export type Broker = Schemas["BrokerStatus"];
export type Caller = Schemas["Caller"];
export type Cluster = Schemas["Cluster"];
export type Consumer = Schemas["Consumer"];
export type Consumers = Schemas["Consumers"];
export type CopiesDone = Schemas["CopiesDone"];
export type Counts = Schemas["MessageCounts"];
export type DeadLetterGroup = Schemas["DeadLetterGroup"];
export type DeadLetterGroups = Schemas["DeadLetterGroups"];
export type Decision = Schemas["Decision"];
export type Decoded = Schemas["Decoded"];
export type ErrorDetail = Schemas["ErrorDetail"];
export type Filter = Schemas["MessageFilter"];
export type FilterResult = Schemas["FilterResult"];
export type FilterResults = Schemas["FilterResults"];
export type Gap = Schemas["TraceGap"];
export type Grant = Schemas["Grant"];
export type History = Schemas["History"];
export type Mark = Schemas["Mark"];
export type MarkedHistory = Schemas["MarkedHistory"];
export type Member = Schemas["ClusterMember"];
export type Message = Schemas["ListedMessage"];
export type MessagePage = Schemas["MessageList"];
export type Origin = Schemas["CopyOrigin"];
export type Problem = Schemas["ListedProblem"];
export type ProblemList = Schemas["ProblemList"];
export type PublishResponse = Schemas["PublishResponse"];
export type Queue = Schemas["QueueDetails"];
export type QueueList = Schemas["QueueList"];
export type QueueSchedules = Schemas["QueueSchedules"];
export type QueueSummary = Schemas["QueueSummary"];
export type QuotaList = Schemas["QuotaList"];
export type ReceiveResponse = Schemas["ReceiveResponse"];
export type ReceivedMessage = Schemas["ReceivedMessage"];
export type Redrive = Schemas["Redrive"];
export type RemovalCount = Schemas["RemovalCount"];
export type Replaced = Schemas["Replaced"];
export type Schedule = Schemas["ScheduleStatus"];
export type SendResults = Schemas["SendResponse"];
export type Subscription = Schemas["SubscriptionStatus"];
export type SubscriptionPage = Schemas["SubscriptionList"];
export type Topic = Schemas["TopicRow"];
export type TopicPage = Schemas["TopicPage"];
export type Totals = Schemas["Totals"];
export type Trace = Schemas["Trace"];
export type TraceEvent = Schemas["TraceEvent"];
export type TraceLocation = Schemas["TraceLocation"];
export type TraceSwitch = Schemas["TraceSwitch"];
export type Trash = Schemas["Trash"];
export type TrashEntry = Schemas["TrashEntry"];
export type Undone = Schemas["Undone"];
export type Usage = Schemas["Usage"];

// Fields that several responses have in common.
export type Activity = Pick<Queue, "counts" | "counters">;
export type Declared = Pick<Queue, "name" | "declaredBy">;
export type Place = Pick<TraceEvent, "queue" | "topic" | "subscription">;
