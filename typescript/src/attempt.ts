import { type Connection, isTransient, pause } from "./connection.ts";
import { asError, AttemptCanceled, RepriseDoNotRetry, RequestError } from "./errors.ts";
import { type ActivityOptions, milliseconds } from "./options.ts";
import { RepriseOutcomeUnknown } from "./outcomes.ts";
import { Writer } from "./writer.ts";

/** What the function of an activity gets beside its input. */
export interface Attempt {
  readonly instanceId: string;
  /** An idempotency key: the same for all attempts of this call, and for no other call. */
  readonly key: string;
  /** Counts the attempts from 1. One that runs again after a crash or a failover may keep its number. */
  readonly number: number;
  /** The last progress that an earlier attempt has saved, or undefined. */
  readonly progress: unknown;
  /**
   * Is aborted when the attempt is over: canceled, timed out, given to another worker, or ended, or its worker has
   * stopped. The worker asks once a second. With a heartbeatTimeout, it asks only with your heartbeats and writes.
   */
  readonly signal: AbortSignal;
  /**
   * Reports that the attempt is alive. It does not wait, so call it as often as you like. The newest progress is
   * saved once a second, and when the attempt fails. Once the signal is aborted, it has no effect.
   */
  readonly heartbeat: (progress?: unknown) => void;
  /** Stream.write without types. */
  readonly write: (stream: string, item: unknown) => Promise<void>;
}

/** The input of an activity that is called with the tag reprise.envelope. */
export interface Envelope {
  input: unknown;
  key: string;
  token: string;
  attempt: number;
  progress: unknown;
  edition?: number;
}

/** Like a panic in Go, these errors do not say that nothing has happened. fetch reports a lost answer as a TypeError. */
const accidents = new Set(["TypeError", "ReferenceError", "RangeError", "SyntaxError", "TimeoutError", "AbortError"]);

export function isEnvelope(value: unknown): value is Envelope {
  const e = value as Partial<Envelope> | null | undefined;
  return typeof e?.key === "string" && typeof e.token === "string" && typeof e.attempt === "number" && "input" in e;
}

/** Runs one attempt, and sends its heartbeats and stream items. */
export class Runner {
  readonly #connection: Connection;
  readonly #envelope: Envelope;
  readonly #options: ActivityOptions;
  readonly #over = new AbortController();
  readonly #writer = new Writer((stream, index, items) =>
    this.#post("streams", `,"stream":${JSON.stringify(stream)},"index":${index},"items":[${items.join()}]`),
  );
  #beating: Promise<void> | undefined;
  /** Ends the heartbeats, but lets the one on its way arrive. */
  readonly #returned = new AbortController();
  #due = false;
  #polls = false;
  #keeping = false;
  /** When the function has begun, or has last sent a heartbeat or an item. */
  #aliveAt = performance.now();
  /** The progress that is not saved yet, as JSON. */
  #unsaved: string | undefined;

  constructor(connection: Connection, envelope: Envelope, options: ActivityOptions) {
    this.#connection = connection;
    this.#envelope = envelope;
    this.#options = options;
  }

  /** An attempt that may be stale begins only after the cluster has accepted a heartbeat for it. */
  async run<T>(instanceId: string, work: (attempt: Attempt) => T | Promise<T>, mayBeStale = false): Promise<T> {
    const { signal } = this.#over;
    let succeeded = false;
    try {
      if (mayBeStale) await this.#post("heartbeat", "");
      const result = await work(this.#attempt(instanceId));
      succeeded = true;
      await this.#writer.flush();
      // A function may return half a result when it sees the signal.
      signal.throwIfAborted();
      JSON.stringify(result); // if this fails in the SDK, it looks like an error of the function
      return result;
    } catch (error) {
      const isAccident = this.#envelope.edition !== undefined && accidents.has(asError(error).name);
      const failure = signal.aborted || succeeded || isAccident ? mayHaveActed(asError(signal.reason ?? error)) : error;
      this.#returned.abort();
      if (this.#unsaved !== undefined) await this.#beating;
      if (this.#unsaved !== undefined && !signal.aborted) await this.#beat();
      throw failure;
    } finally {
      this.abort(new AttemptCanceled("the function of the activity has returned"));
    }
  }

  /** Ends the attempt, even if its function goes on. The first reason stays. */
  abort(reason: Error): void {
    this.#returned.abort();
    this.#over.abort(reason);
  }

  /**
   * Sends a heartbeat for a worker that stops or has lost its stream, unless the function has been silent for its heartbeatTimeout.
   * A refusal does not abort the attempt: the result of a canceled one may still count.
   */
  async keep(signal: AbortSignal): Promise<void> {
    const limit = this.#options.heartbeatTimeout;
    if (this.#keeping || (limit !== undefined && performance.now() - this.#aliveAt >= milliseconds(limit))) return;
    this.#keeping = true;
    try {
      await this.#connection.send({ path: ["activities", "heartbeat"], body: JSON.stringify({ token: this.#envelope.token }), signal });
    } catch (error) {
      if (!(error instanceof RequestError && error.status === 410)) throw error;
    } finally {
      this.#keeping = false;
    }
  }

  #attempt(instanceId: string): Attempt {
    const { key, attempt, progress } = this.#envelope;
    const { signal } = this.#over;
    const watch = () => {
      // The question is a heartbeat, which would keep a stuck attempt alive.
      this.#polls = this.#options.heartbeatTimeout === undefined;
      this.#beating ??= this.#keepBeating();
      return signal;
    };
    return {
      instanceId,
      key,
      number: attempt,
      progress: progress ?? undefined,
      get signal() {
        return watch();
      },
      // Timers and event handlers call these two. An error that escaped there would end the worker's process.
      heartbeat: (progress) => {
        if (signal.aborted) return;
        if (progress !== undefined) this.#unsaved = JSON.stringify(progress);
        this.#aliveAt = performance.now();
        this.#due = true;
        this.#beating ??= this.#keepBeating();
      },
      write: (stream, item) => {
        const written = this.#write(stream, item);
        written.catch(() => undefined); // the signal has the error, and the attempt fails with it
        return written;
      },
    };
  }

  async #write(stream: string, item: unknown): Promise<void> {
    try {
      this.#over.signal.throwIfAborted();
      this.#aliveAt = performance.now();
      await this.#writer.write(stream, item);
    } catch (error) {
      this.abort(asError(error));
      throw error;
    }
  }

  async #keepBeating(): Promise<void> {
    const everyMs = Math.min(1000, milliseconds(this.#options.heartbeatTimeout ?? "1h") / 4);
    const { signal } = this.#returned;
    if (this.#due) await this.#beat();
    while (await pause(everyMs, signal).then(() => true, () => false)) {
      if (this.#due || this.#polls) await this.#beat();
    }
  }

  /** Sends a heartbeat. A refusal reaches the function through its signal. */
  async #beat(): Promise<void> {
    const progress = this.#unsaved;
    this.#due = false;
    try {
      await this.#post("heartbeat", progress === undefined ? "" : `,"progress":${progress}`);
      if (this.#unsaved === progress) this.#unsaved = undefined;
    } catch {
      this.#due = true; // the attempt may outlive an outage
    }
  }

  /** Sends the token with further fields. If the request is refused, or items are lost, the attempt is over. */
  async #post(route: "heartbeat" | "streams", fields: string): Promise<void> {
    const body = `{"token":${JSON.stringify(this.#envelope.token)}${fields}}`;
    try {
      await this.#connection.send({ path: ["activities", route], body, signal: this.#over.signal, outlasts: true });
    } catch (error) {
      if (route === "heartbeat" && error instanceof RequestError && isTransient(error)) throw error;
      this.abort(failureOf(asError(error)));
      throw this.#over.signal.reason;
    }
  }
}

function failureOf(cause: Error): Error {
  const status = cause instanceof RequestError ? cause.status : 0;
  if (status === 410) return new AttemptCanceled("the attempt was canceled, or it has timed out or was replaced", { cause });
  return status === 400 || status === 413 ? new RepriseDoNotRetry(cause.message, { cause }) : cause;
}

/** Returns a copy of an error that is not the function's own, and so does not say that nothing has happened. */
function mayHaveActed({ name, message, stack, cause }: Error): Error {
  const unknown = new RepriseOutcomeUnknown("the function may have had its effect", { cause });
  return Object.assign(new Error(message, { cause: unknown }), { name, stack });
}
