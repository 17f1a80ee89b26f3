import { inspect } from "node:util";
import type { Failure } from "./frames.ts";
import type { Duration } from "./options.ts";
import { Codec, type MaybeSchema, PayloadError, type Schema, type Sent } from "./schema.ts";
import { lineIn } from "./site.ts";

/** An error of a step or a call, or one with a code. Only such an error fails a run; any other is a bug, and parks it. */
export class RepriseError extends Error {
  override name = "RepriseError";
  /** The code of your first coded error, or else that of Reprise. */
  readonly code: string | undefined;
  /** All codes, also those of the causes. */
  readonly codes: readonly string[];
  readonly data: unknown;

  constructor(message: string, details: ErrorOptions & { code?: string; codes?: readonly string[]; data?: unknown } = {}) {
    super(message, "cause" in details ? { cause: details.cause } : undefined);
    const { code, codes = [], data, cause } = details;
    this.code = code;
    this.codes = [...new Set([...(code ? [code] : []), ...codes, ...codesOf(cause)])];
    this.data = data;
  }
}

/** The class of the errors with one code. `instanceof` also finds them after they have passed through a history. */
export interface ErrorClass<S extends MaybeSchema = undefined> {
  new (
    ...args: S extends Schema ? [message: string, options: ErrorOptions & { data: Sent<S> }] : [message?: string, options?: ErrorOptions]
  ): CodedError<Sent<S>>;
  readonly code: string;
}

export interface CodedError<Data = undefined> extends RepriseError {
  readonly data: Data;
  /** Keeps `instanceof` of one code from ruling out the others. It does not exist at run time. */
  readonly "~coded": true;
}

/** Declares an error that means "the answer is no". It is not retried, and it keeps its code and data on its way to any caller. */
export function defineError<S extends MaybeSchema = undefined>(code: string, options: { data?: S } = {}): ErrorClass<S> {
  if (!code) throw new TypeError("an error needs a code");
  const codec = new Codec(options.data, "result", `the data of the error ${code}`);
  class Coded extends RepriseError {
    static readonly code = code;

    constructor(message = code, details: ErrorOptions & { data?: unknown } = {}) {
      super(message, { ...details, code, data: codec.embed(details.data) });
    }

    static override [Symbol.hasInstance](error: unknown): boolean {
      if (this !== Coded) return Function.prototype[Symbol.hasInstance].call(this, error);
      if (!(error instanceof RepriseError)) return false;
      if (!codec.schema) return error.codes.includes(code);
      if (error.code !== code) return false; // the data is that of another error
      codec.decode(error.data);
      return true;
    }
  }
  return Coded as unknown as ErrorClass<S>;
}

/** The run, the scope or the step was canceled. A catch must rethrow it. */
export const Canceled = defineError("reprise.canceled");
/** A time limit has passed. */
export const Timeout = defineError("reprise.timeout");
/** An undo of a saga has failed. */
export const CompensationError = defineError("reprise.compensation");
/** Too many items of a batch have failed. */
export const BatchError = defineError("reprise.batch");

/** An activity throws it if another program will complete the call, with `attempt.token()`. */
export const ResultPending = defineError("reprise.pending");

/** An activity throws it, with the real error as its cause, if it cannot tell whether it has had its effect. */
export const OutcomeUnknown = defineError("reprise.outcome_unknown");

/** Reports whether a failed step may have had its effect. */
export function isOutcomeUnknown(error: unknown): boolean {
  return codesOf(error).includes(OutcomeUnknown.code);
}

/** A call of the client has failed. Its code is one of the codes of calls, such as "not-found". */
export class RequestError extends RepriseError {
  override name = "RequestError";
}

/** The awaited run has failed, or was canceled or terminated. The codes and the data are those of its error. */
export class Ended extends RepriseError {
  override name = "Ended";
  readonly status: string;

  constructor(failure: Failure & { status: string }) {
    super(failure.message, { code: failure.code, codes: failure.codes, data: failure.data });
    this.status = failure.status;
  }
}

/** Fails the call of an activity without a retry. */
export class NonRetryable extends Error {
  override name = "NonRetryable";
}

/** Sets the delay before the next attempt of an activity. */
export class RetryAfter extends Error {
  override name = "RetryAfter";
  readonly delay: Duration;

  constructor(delay: Duration, message: string, options?: ErrorOptions) {
    super(message, options);
    this.delay = delay;
  }
}

/** Makes all calls that use the limiter of this activity wait. */
export class HoldAll extends RetryAfter {
  override name = "HoldAll";
}

/** The failures behind errors from the host. A ref is valid only for its owner, a run or an attempt. */
const origins = new WeakMap<object, { failure: Failure; owner: unknown }>();

export function stepError(failure: Failure, owner: unknown): RepriseError {
  const error = new RepriseError(failure.message, { code: failure.code, codes: failure.codes, data: failure.data });
  origins.set(error, { failure, owner });
  return error;
}

export function requestError(failure: Failure, owner: unknown): RepriseError {
  const { message, code, codes, data, status } = failure;
  const error = status ? new Ended({ ...failure, status }) : new RequestError(message, { code, codes, data });
  origins.set(error, { failure, owner });
  return error;
}

const maxCauses = 16;

/** Returns what the host learns of a thrown value. Without joins, an AggregateError has no codes, so an activity is tried again. */
export function failureOf(error: unknown, owner?: unknown, depth = 0, joins = false): Failure {
  if (!isError(error)) return { message: typeof error === "string" ? error.toWellFormed() : inspect(error) };
  const message = (error.name === "Error" || isOurs(error) ? error.message || error.name : String(error)).toWellFormed();
  const origin = origins.get(error);
  if (origin) {
    const { ref, nonRetryable } = origin.failure;
    const data = withDigits(origin.failure.data);
    // The code of a call, such as "overloaded", is not the answer of the activity that made the call.
    const code = error instanceof RequestError && error.code === origin.failure.codes?.at(-1) ? undefined : origin.failure.code;
    return { message: error.message, code, data, nonRetryable, ref: origin.owner === owner ? ref : undefined };
  }
  const failure: Failure = { message };
  if (error.cause !== undefined && depth < maxCauses) failure.cause = failureOf(error.cause, owner, depth + 1, joins);
  if (joins && isGroup(error) && isDeliberate(error, depth)) return failureOfGroup(error, owner, depth);
  if (error instanceof RepriseError) return { ...failure, code: error.code, data: error.data };
  if (error instanceof NonRetryable) return { ...failure, nonRetryable: true };
  if (error instanceof HoldAll) return { ...failure, holdAll: error.delay };
  if (error instanceof RetryAfter) return { ...failure, retryAfter: error.delay };
  return { ...failure, stack: error.stack?.toWellFormed() };
}

/** A failure has only one cause, so the codes of the members form a chain. The first member's code and data come first. */
function failureOfGroup(group: AggregateError, owner: unknown, depth: number): Failure {
  const members = group.errors as unknown[];
  const failures = members.map((member) => failureOf(member, owner, depth + 1, true));
  const message = `${group.message.toWellFormed() || "several errors"}: ${[...new Set(failures.map((each) => each.message))].slice(0, 3).join("; ")}`;
  const links = codesOf(group).map((code) => {
    const i = members.findIndex((member) => codesOf(member).includes(code));
    let source = failures[i];
    while (source && source.code !== code) source = source.cause;
    return { message: failures[i]?.message ?? code, code, data: source?.data };
  });
  return { message, cause: links.reduceRight((cause, link) => ({ ...link, cause }), failures[0]) };
}

/** Is failureOf for orchestrators and entities, where an unexpected exception is a bug. */
export function failureOrBug(error: unknown, owner?: unknown): Failure {
  return isDeliberate(error) ? failureOf(error, owner, 0, true) : bugOf(error);
}

export function bugOf(error: unknown): Failure {
  const { message } = failureOf(error);
  const stack = isError(error) ? error.stack?.toWellFormed() : undefined;
  const plain = !isError(error) || error.name === "Error" || isGroup(error);
  return { message: plain ? `${message} (to fail on purpose, throw an error of defineError)` : message, stack, at: lineIn(stack), bug: true };
}

/** Returns the failure for an error of Codec.decode. */
export function unfitOrBug(error: unknown): Failure {
  return error instanceof PayloadError ? { message: error.message, unfit: true } : bugOf(error);
}

export function isDeliberate(error: unknown, depth = 0): boolean {
  for (; depth < maxCauses && isError(error); depth++, error = error.cause) {
    if (error instanceof RepriseError) return error.code !== undefined || origins.has(error) || isDeliberate(error.cause, depth + 1);
    if (isGroup(error)) return error.errors.length > 0 && error.errors.every((member) => isDeliberate(member, depth + 1));
    if (error.constructor.name !== "Error") return false;
  }
  return false;
}

function codesOf(error: unknown, depth = 0): readonly string[] {
  for (; depth < maxCauses && isError(error); depth++, error = error.cause) {
    if (error instanceof RepriseError) return error.codes;
    if (isGroup(error)) return [...new Set(error.errors.flatMap((member) => codesOf(member, depth + 1)))];
  }
  return [];
}

/** The data of an error passes through unchanged, also with an integer that no number can hold. */
function withDigits(data: unknown): unknown {
  if (typeof data === "bigint") return (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON(String(data));
  if (typeof data !== "object" || data === null) return data;
  return Array.isArray(data) ? data.map(withDigits) : Object.fromEntries(Object.entries(data).map(([key, item]) => [key, withDigits(item)]));
}

function isOurs(error: Error): boolean {
  return error.name === "RepriseError" || error instanceof NonRetryable || error instanceof RetryAfter;
}

function isGroup(error: Error): error is AggregateError {
  return error.name === "AggregateError" && Array.isArray((error as Partial<AggregateError>).errors);
}

function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value);
}
