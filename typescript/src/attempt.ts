import { Client } from "./client.ts";
import { failureOf, stepError, unfitOrBug } from "./errors.ts";
import { type Failure, type Frame, parseBody } from "./frames.ts";
import type { Host } from "./host.ts";
import { Codec, type MaybeSchema, type Received, type Schema, toJson } from "./schema.ts";

interface AttemptInfo {
  key?: string;
  stepKey?: string;
  number?: number;
  fence?: string;
  instanceId?: string;
  taskHub?: string;
  progress?: unknown;
}

/** It is below the 16 MiB at which the host stops reading, which would hold up all runs. One item may be larger. */
const maxUnconfirmedBytes = 12 << 20;
const busyPipeBytes = 1 << 20;

/** The first argument of an activity. */
export class Attempt {
  /** 1 for the first attempt. */
  readonly number: number;
  /** A text that sorts in the order of the attempts. */
  readonly fence: string;
  readonly instanceId: string;
  readonly taskHub: string;

  /** @internal */
  readonly conversation: number;

  readonly #host: Host;
  readonly #info: AttemptInfo;
  readonly #used = new Set<string>();
  readonly #abort = new AbortController();
  readonly #stopping = new AbortController();
  readonly #writes = new Map<number, PromiseWithResolvers<undefined> & { bytes: number }>();
  #lastWrite = 0;
  #unconfirmedBytes = 0;
  #writeError: Error | undefined;
  /** The newest heartbeat, while the pipe is too busy for it. */
  #heartbeat: { progress: string | undefined } | undefined;
  #returned = false;

  /** @internal */
  constructor(host: Host, to: number, info: AttemptInfo) {
    this.#host = host;
    this.conversation = to;
    this.number = info.number ?? 1;
    this.fence = info.fence ?? "";
    this.instanceId = info.instanceId ?? "";
    this.taskHub = info.taskHub ?? "";
    this.#info = info;
  }

  /** The idempotency key, which is the same for all attempts of one call. */
  get key(): string {
    this.#use("key");
    return this.#info.key ?? "";
  }

  /** In an undo, the key of the step that it undoes. */
  get stepKey(): string {
    this.#use("key");
    return this.#info.stepKey ?? "";
  }

  /** Is aborted when the attempt is not needed any more. Pass it to your requests. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  /** Is aborted when a planned stop of the worker begins. */
  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  /** A client whose messages are not repeated by a later attempt. */
  get client(): Client {
    return Client.through(() => this.#host, this.conversation);
  }

  /** Returns what an earlier attempt has saved with a heartbeat, or undefined. */
  readonly progress = <S extends Schema>(schema: S): Received<S> | undefined => {
    this.#use("progress");
    const { progress } = this.#info;
    return progress === undefined ? undefined : new Codec(schema, "result", "the progress").decode(progress);
  };

  /** Returns the token with which another program completes the call, after the function has thrown ResultPending. */
  readonly token = async (): Promise<string> => parseBody(await this.#host.request({ name: "token", attempt: this.conversation })) as string;

  /** Says that the attempt is alive, and saves its progress. */
  readonly heartbeat = (progress?: unknown): void => {
    const held = this.#heartbeat !== undefined;
    this.#heartbeat = { progress: toJson(progress, "the progress") ?? this.#heartbeat?.progress };
    if (this.#host.backlogBytes < busyPipeBytes) this.#sendHeartbeat();
    else if (!held) this.#host.afterBacklog(() => this.#sendHeartbeat());
  };

  /** Reports how many units of its limiter the attempt has really used. */
  readonly spent = (units: number): void => {
    if (!Number.isSafeInteger(units)) throw new TypeError(`the spent units must be a whole number, not ${units}`);
    if (!this.#returned) this.#host.send({ op: "spent", to: this.conversation, count: units });
  };

  /** @internal */
  write(name: string, keep: boolean, encode: () => string | undefined): Promise<void> {
    const write = { ...Promise.withResolvers<undefined>(), bytes: 0 };
    write.promise.catch((error: unknown) => (this.#writeError ??= error as Error));
    try {
      if (this.#returned) throw new Error(`write to ${name}: the activity has returned`);
      if (this.#writeError) throw this.#writeError;
      const item = encode();
      write.bytes = 256 + Buffer.byteLength(item ?? "");
      const full = this.#writes.size > 0 && this.#unconfirmedBytes + write.bytes > maxUnconfirmedBytes;
      if (full) throw new Error(`write to ${name}: too many items wait; await each write`);
      this.#sendHeartbeat();
      this.#unconfirmedBytes += write.bytes;
      this.#writes.set(++this.#lastWrite, write);
      this.#host.send({ op: "write", to: this.conversation, id: this.#lastWrite, name, keep }, item);
    } catch (error) {
      write.reject(error);
    }
    return write.promise;
  }

  /** @internal Runs the function, and sends its outcome. */
  async run(activity: { input: Codec<MaybeSchema>; output: Codec<MaybeSchema> }, fn: (attempt: Attempt, input: unknown) => unknown, body: Buffer): Promise<void> {
    let input: unknown, output: unknown;
    try {
      input = activity.input.decode(parseBody(body));
    } catch (error) {
      return this.#return(unfitOrBug(error));
    }
    try {
      output = await fn(this, input);
      while (this.#writes.size > 0) await Promise.allSettled(this.#writes.values().map((write) => write.promise));
      if (this.#writeError) throw this.#writeError;
    } catch (error) {
      return this.#return(failureOf(error, this.conversation));
    }
    try {
      // The work is done, so a result that does not fit is stored anyway. Its caller is parked until it can read it.
      this.#return(undefined, activity.output.schema && activity.output.trim(activity.output.stringify(output)));
    } catch (error) {
      this.#return({ message: unfitOrBug(error).message, unfit: true }, undefined, "result"); // a getter may have thrown, too
    }
  }

  /** @internal */
  receive({ header: { op, id = 0, err } }: Frame): void {
    if (op === "abort") this.#abort.abort(err && stepError(err, this.conversation));
    if (op === "stopping") this.#stopping.abort();
    const write = op === "resume" && this.#writes.get(id);
    if (!write) return;
    this.#writes.delete(id);
    this.#unconfirmedBytes -= write.bytes;
    if (err) write.reject(stepError(err, this.conversation));
    else write.resolve(undefined);
  }

  /** @internal The host is gone. */
  abandon(reason: unknown): void {
    this.#abort.abort(reason);
    for (const write of this.#writes.values()) write.reject(reason);
    this.#writes.clear();
  }

  /** Rewinds and the IDs of messages depend on what the code has read. */
  #use(name: string): void {
    if (!this.#used.has(name) && !this.#returned) this.#host.send({ op: "used", to: this.conversation, name });
    this.#used.add(name);
  }

  #sendHeartbeat(): void {
    if (this.#heartbeat && !this.#returned) this.#host.send({ op: "heartbeat", to: this.conversation }, this.#heartbeat.progress);
    this.#heartbeat = undefined;
  }

  #return(err: Failure | undefined, body?: string, kind?: string): void {
    this.#sendHeartbeat();
    this.#returned = true;
    for (const write of this.#writes.values()) write.resolve(undefined); // the items of a failed attempt are retracted anyway
    this.#host.sendSoon({ op: "return", to: this.conversation, err, kind }, body);
  }
}
