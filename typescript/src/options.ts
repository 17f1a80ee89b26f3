const unitMs = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

/** A number with its unit, such as "30s". */
export type Duration = `${number}${keyof typeof unitMs}`;

/** An amount in any window of time, such as "100/1m". */
export type Rate = `${number}/${Duration}`;

/** Keeps all activities that use it within a rate, on all workers together. */
export interface Limiter {
  name: string;
  /** How many attempts may begin. */
  atMost?: Rate;
  /** How many of them may begin at once after a quiet time. */
  burst?: number;
  /** How much the attempts may cost together, for example in tokens. */
  units?: Rate;
}

/** The options that one call can change. The server checks them, and fails a call with a wrong one. */
export interface CallOptions {
  /** Limits each attempt. */
  timeout?: Duration;
  /** Limits the wait for an attempt to begin. */
  scheduleToStart?: Duration;
  /** Limits the whole call, with all attempts and pauses. */
  scheduleToClose?: Duration;
  /** Counts the first attempt, too. The default is 1. */
  attempts?: number;
  /** The first pause between attempts, one second by default. Each further pause is twice as long. */
  backoff?: Duration;
  maxBackoff?: Duration;
  limiter?: Limiter;
  /** Each key has the limiter's full rates. */
  limiterKey?: string;
  /** The limiter's units that an attempt takes. */
  cost?: number;
  priority?: number;
  fairnessKey?: string;
  /** Only a worker on a node with these labels gets the activity. */
  labels?: Record<string, string>;
  /** An attempt with an unknown outcome fails the call, instead of running again. */
  atMostOnce?: boolean;
}

export interface ActivityOptions extends CallOptions {
  /** Fails an attempt that neither calls heartbeat nor writes for this long. */
  heartbeatTimeout?: Duration;
  /** Set it to false for a function that takes the plain input, such as one from the SDK's addActivity. */
  envelope?: boolean;
}

/** Returns the tags that put a start or a sub-orchestration into a queue. A higher priority, up to 100, goes first. */
export function inQueue(queue: string, key = "", priority = 0): Record<string, string> {
  return { "reprise.queue": queue, "reprise.queue-key": key, ...(priority === 0 ? {} : { "reprise.queue-priority": String(priority) }) };
}

/** Returns the tags that set the options of a call: maxBackoff becomes reprise.max-backoff. */
export function tagsOf({ limiter, labels, envelope = true, ...plain }: ActivityOptions): Record<string, string> {
  const { name, ...rates } = limiter ?? {};
  const pairs = Object.entries(labels ?? {}).map(([key, value]) => {
    if (/[,=]/.test(key) || value.includes(",")) throw new TypeError(`label ${key}=${value}: a tag cannot carry its "," or "="`);
    return `${key}=${value}`;
  });
  const values = { ...plain, ...rates, limiter: name, labels: pairs.join(",") || undefined, envelope };
  const tags: Record<string, string> = {};
  for (const [option, value] of Object.entries<string | number | boolean | undefined>(values)) {
    if (value !== undefined) tags["reprise." + option.replace(/[A-Z]/g, "-$&").toLowerCase()] = String(value);
  }
  return tags;
}

/** Lays options over defaults. Unlike in a spread, one that is undefined leaves its default. */
export function withDefaults<T extends object>(defaults: T, options?: Partial<T>): T {
  return { ...defaults, ...Object.fromEntries(Object.entries(options ?? {}).filter(([, value]) => value !== undefined)) };
}

export function milliseconds(duration: Duration): number {
  const [, amount, unit] = /^([\d.]+)(ms|s|m|h)$/.exec(duration) ?? [];
  const ms = Number(amount) * unitMs[unit as keyof typeof unitMs];
  if (Number.isNaN(ms)) throw new TypeError(`"${duration}" is not a duration: want a number with ms, s, m or h, such as "30s"`);
  return ms;
}
