// Options are plain data. Only the host validates them.

/** A number of milliseconds, or a text such as "30s", "1h30m" or "3d". */
export type Duration = number | `${number}${string}`;

export interface Rate {
  count: number;
  per: Duration;
}

/** It needs `attempts` or `forever`. */
export interface Retry {
  attempts?: number;
  forever?: boolean;
  /** The first delay. */
  first?: Duration;
  backoff?: number;
  maxInterval?: Duration;
  total?: Duration;
  jitter?: number;
  /** The codes of errors that are not retried. */
  notOn?: readonly string[];
}

/** Keeps calls within a provider's rate limit, across all workers. */
export interface Limiter {
  name: string;
  calls?: Rate;
  units?: Rate;
  burst?: number;
}

/** Limits how many runs are active at the same time. */
export interface Queue {
  name: string;
  perKey?: number;
  inAll?: number;
  maxWaiting?: number;
  whenFull?: "refuse" | "cancelOldest";
  freeWhileWaiting?: boolean;
}

/** Where a run waits in its queue, and its tags. */
export interface Place {
  key?: string;
  priority?: number;
  tags?: Record<string, string>;
}

export interface ActivityOptions {
  retry?: Retry;
  /** The time limit of one attempt. */
  timeout?: Duration;
  heartbeatTimeout?: Duration;
  scheduleToStart?: Duration;
  scheduleToClose?: Duration;
  atMostOnce?: boolean;
  /** The activity only reads, so its outcome is never unknown. */
  noEffect?: boolean;
  local?: boolean;
  limiter?: Limiter;
  limiterKey?: string;
  cost?: number;
  priority?: number;
  fairnessKey?: string;
  /** Only a worker with these labels runs it. */
  labels?: Record<string, string>;
}

/** How many attempts of an activity may run. */
export interface ActivityLimits {
  atOnce?: number;
  atOncePerCluster?: number;
  rate?: Rate;
  ratePerCluster?: Rate;
}

export interface ChildOptions {
  id?: string;
  retry?: Retry;
  timeout?: Duration;
  tags?: Record<string, string>;
  queue?: Queue;
  queueKey?: string;
  priority?: number;
  replaceCompleted?: boolean;
}

export interface OperationOptions {
  retry?: Retry;
}

export interface ScheduleOptions {
  cron?: string;
  every?: Duration;
  zone?: string;
  /** A Go template that makes the input from the scheduled time. */
  inputTemplate?: string;
  ifMissed?: "latest" | "all" | "none";
  ifRunning?: "skip" | "queue" | "cancel" | "allow";
}

/** How to reach the cluster. What is left out comes from the environment, as for the command `reprise`. */
export interface ConnectionOptions {
  addresses?: readonly string[];
  taskHub?: string;
  token?: string;
  tokenFile?: string;
  tlsCert?: string;
  tlsKey?: string;
  tlsCa?: string;
  payloadKey?: string;
  payloadKeyFile?: string;
}

/** An option that is undefined keeps its declared value. */
export function override(declared: object | undefined, options: object | undefined): object | undefined {
  if (!options) return declared;
  return { ...declared, ...Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) };
}
