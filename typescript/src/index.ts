export { Activity, Orchestrator } from "./actions.ts";
export type { Action, ActivityDefinition, OrchestratorDefinition, Placement, Signature } from "./actions.ts";
export type { Attempt } from "./attempt.ts";
export { Client } from "./client.ts";
export type { CallOptions, FailedItem, InstanceStatus, MessageOptions, ReadOptions, Run, StartOptions } from "./client.ts";
export { Entity } from "./entities.ts";
export type { EntityContext, EntityRef, Sender } from "./entities.ts";
export {
  BatchError, Canceled, CompensationError, defineError, Ended, HoldAll, isOutcomeUnknown, NonRetryable, OutcomeUnknown, RepriseError,
  RequestError, ResultPending, RetryAfter, Timeout,
} from "./errors.ts";
export type { CodedError, ErrorClass } from "./errors.ts";
export type { Future } from "./future.ts";
export { ExternalEvent, Query, Stream, Update } from "./messages.ts";
export type { Asked } from "./messages.ts";
export { Operation } from "./operation.ts";
export type { OperationFunction } from "./operation.ts";
export type {
  ActivityLimits, ActivityOptions, ChildOptions, ConnectionOptions, Duration, Limiter, OperationOptions, Place, Queue, Rate, Retry, ScheduleOptions,
} from "./options.ts";
export type { BatchOptions, BatchReport, BlockFunction, Log, Orchestration, Page, TimerOptions } from "./orchestration.ts";
export type { Change, StreamReader } from "./reader.ts";
export type { ActivityFunction, OrchestratorFunction, Registry } from "./registry.ts";
export { Saga } from "./saga.ts";
export type { UndoInput } from "./saga.ts";
export { PayloadError, unchecked } from "./schema.ts";
export type { Received, Schema, Sent } from "./schema.ts";
export { Worker } from "./worker.ts";
export type { PreflightReport, WorkerOptions } from "./worker.ts";
