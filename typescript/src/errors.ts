import type { Duration } from "./options.ts";

// The SDK sends an error's name as the type of the failure. The names are literals, because bundlers rename classes.

/** Fails the call of an activity, however many attempts are left. */
export class RepriseDoNotRetry extends Error {
  override readonly name = "RepriseDoNotRetry";
}

/** Fails an attempt, and sets the pause before the next one. */
export class RepriseRetryAfter extends Error {
  override readonly name = "RepriseRetryAfter";

  constructor(pause: Duration, message: string, options?: ErrorOptions) {
    super(`${pause}: ${message}`, options);
  }
}

/** Fails an attempt, and makes all users of its limiter wait, on all workers. */
export class RepriseHoldLimiter extends Error {
  override readonly name = "RepriseHoldLimiter";

  constructor(pause: Duration, message: string, options?: ErrorOptions) {
    super(`${pause}: ${message}`, options);
  }
}

/** The reason of an attempt's signal when the cluster no longer wants its result. */
export class AttemptCanceled extends Error {
  override readonly name = "AttemptCanceled";
}

/** The cluster has refused a request, or no node has answered it in time. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  /** The HTTP status; 0 if there is none. */
  readonly status: number;
  /** The reason of the HTTP API, such as "not-found" or "queue-full"; "unavailable" if no node has answered. */
  readonly reason: string;

  constructor(message: string, status: number, reason: string, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
    this.reason = reason;
  }
}

export function asError(thrown: unknown): Error {
  // In Jest, the errors of Node.js itself have another class Error.
  return thrown instanceof Error || Error.isError(thrown) ? thrown : new Error(String(thrown));
}
