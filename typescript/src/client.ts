import type { Action, Orchestrator } from "./actions.ts";
import type { EntityRef } from "./entities.ts";
import { type Body, parseBody } from "./frames.ts";
import { Host, type Request } from "./host.ts";
import type { ExternalEvent, Query, Stream, Update } from "./messages.ts";
import { type Operation, timeOf } from "./operation.ts";
import type { ConnectionOptions, Duration, Queue } from "./options.ts";
import { StreamReader } from "./reader.ts";
import { type Args, type MaybeSchema, type Received, type Schema, type Sent, toJson } from "./schema.ts";

export interface CallOptions {
  /** Ends only your wait. What you have sent may still take effect. */
  signal?: AbortSignal;
}

export interface MessageOptions extends CallOptions {
  /** A second message with the same ID has no effect, and gets the answer of the first. */
  messageId?: string;
}

export interface StartOptions extends CallOptions {
  /** Makes the start safe to repeat: if the ID has run with this input, you get that run instead of an error. */
  once?: boolean;
  at?: Date;
  /** Cancels the run after this time. */
  timeout?: Duration;
  tags?: Record<string, string>;
  /** A queue, or the name of one that is declared. */
  queue?: Queue | string;
  queueKey?: string;
  priority?: number;
  replaceCompleted?: boolean;
}

export interface ReadOptions extends CallOptions {
  /** The cursor of the last change that you have. */
  after?: string;
  /** Yields each item only when it can no longer be retracted. */
  finalOnly?: boolean;
  /** Stops at the present end of the stream. */
  noWait?: boolean;
}

/** A run that was started. */
export interface Run<Output> {
  readonly id: string;
  /** Waits for the output, or throws Ended. After a later start with its ID, it fails with the code "replaced". */
  result(options?: CallOptions): Promise<Output>;
}

/** An instance, as the operation GetInstance of the HTTP API returns it. */
export interface InstanceStatus {
  status: string;
  [field: string]: unknown;
}

/** An item of a batch whose last try has failed. */
export interface FailedItem<Item> {
  item: Item;
  message: string;
  /** The ID of its run, if it was a child. */
  child: string | undefined;
}

interface FailedItemsPage {
  items?: { input?: unknown; failure?: { message?: string } | null; child?: string }[] | null;
  gone?: number;
  cursor?: string;
}

const blobPieceBytes = 1 << 20;

/** Starts runs and talks to them. It starts its host at the first call, and keeps Node.js alive only during a call. */
export class Client implements AsyncDisposable {
  #connect: () => Host;
  #attempt: number | undefined;
  #own: Host | undefined;
  #closed = false;

  constructor(options: ConnectionOptions = {}) {
    this.#connect = () => {
      if (!this.#own || this.#own.gone.aborted) this.#own = new Host(options);
      return this.#own;
    };
  }

  /** @internal Returns a client that uses the host of a worker or a test. */
  static through(connect: () => Host, attempt?: number): Client {
    const client = new Client();
    client.#connect = connect;
    client.#attempt = attempt;
    return client;
  }

  /** Starts a run, and returns when that is stored. Without an ID, Reprise makes one. */
  async start<I extends MaybeSchema, O extends MaybeSchema>(
    orchestrator: Orchestrator<I, O>, id: string | undefined, ...[input, options]: Args<I, StartOptions>
  ): Promise<Run<Received<O>>> {
    return this.#start(orchestrator, id, input, options);
  }

  /** Sends an event, and starts the run if there is none. */
  async startAndRaise<I extends MaybeSchema, O extends MaybeSchema, E extends MaybeSchema>(
    orchestrator: Orchestrator<I, O>, id: string, event: ExternalEvent<E>, data: Sent<E>,
    { input, ...options }: StartOptions & MessageOptions & { input?: Sent<I> } = {},
  ): Promise<Run<Received<O>>> {
    return this.#start(orchestrator, id, input, options, { event: event.name, data: event.data.embed(data) });
  }

  /** Waits for the output of a run, or throws Ended. */
  async result<O extends MaybeSchema>(orchestrator: Orchestrator<MaybeSchema, O>, id: string, options?: CallOptions): Promise<Received<O>> {
    return orchestrator.output.decode(await this.#ask("result", { ...options, id }));
  }

  async status(id: string, options?: CallOptions): Promise<InstanceStatus> {
    return await this.#ask("status", { ...options, id }) as InstanceStatus;
  }

  /** Asks a run to end. Its code can clean up. */
  async cancel(id: string, { reason, signal }: CallOptions & { reason?: string } = {}): Promise<void> {
    await this.do("Cancel", { instanceId: id, reason }, { signal });
  }

  /** Ends a run at once, without running its code. */
  async terminate(id: string, { reason, signal }: CallOptions & { reason?: string } = {}): Promise<void> {
    await this.do("Terminate", { instanceId: id, reason }, { signal });
  }

  /** Sends an event, and returns when it is stored. */
  async raise<E extends MaybeSchema>(id: string, event: ExternalEvent<E>, ...[data, options]: Args<E, MessageOptions>): Promise<void> {
    await this.#ask("raise", { ...options, id, name: event.name }, event.data.encode(data));
  }

  async query<I extends MaybeSchema, O extends MaybeSchema>(id: string, query: Query<I, O>, ...[input, options]: Args<I, CallOptions>): Promise<Received<O>> {
    return query.output.decode(await this.#ask("query", { ...options, id, name: query.name }, query.input.encode(input)));
  }

  async update<I extends MaybeSchema, O extends MaybeSchema>(id: string, update: Update<I, O>, ...[input, options]: Args<I, MessageOptions>): Promise<Received<O>> {
    return update.output.decode(await this.#ask("update", { ...options, id, name: update.name }, update.input.encode(input)));
  }

  /** Runs an operation of an entity, and waits for its result. */
  async call<S extends Schema, I extends MaybeSchema, O extends MaybeSchema>(
    entity: EntityRef<S>, operation: Operation<S, I, O>, ...[input, options]: Args<I, MessageOptions>
  ): Promise<Received<O>> {
    const { entity: name, key } = operation.on(entity).target;
    return operation.output.decode(await this.#ask("call", { ...options, entity: name, key, name: operation.name }, operation.input.encode(input)));
  }

  /** Sends an operation to an entity, and returns when it is stored. */
  async signal<S extends Schema, I extends MaybeSchema>(
    entity: EntityRef<S>, operation: Operation<S, I, MaybeSchema>, ...[input, options]: Args<I, MessageOptions & { at?: Date }>
  ): Promise<void> {
    const { entity: name, key } = operation.on(entity).target;
    await this.#ask("signal", { ...options, entity: name, key, name: operation.name, at: timeOf(options?.at) }, operation.input.encode(input));
  }

  /** Returns the state of an entity, or undefined if it does not exist. */
  async state<S extends Schema>({ entity, key }: EntityRef<S>, options?: CallOptions): Promise<Received<S> | undefined> {
    const state = await this.#ask("state", { ...options, entity: entity.name, key });
    return state === undefined ? undefined : entity.state.decode(state);
  }

  read<S extends Schema>(id: string, stream: Stream<S>, { signal, ...options }: ReadOptions = {}): StreamReader<S> {
    return new StreamReader((cursor) => {
      const params = { ...options, id, name: stream.name, after: cursor ?? options.after };
      return this.#items({ name: "read", params, signal });
    }, stream.item);
  }

  /** Yields the failed items of a run's batches. `each` is the step that they were given to. */
  async *failedItems<I extends MaybeSchema>(id: string, each: Action<I, MaybeSchema>, options?: CallOptions): AsyncGenerator<FailedItem<Received<I>>, void> {
    let page: FailedItemsPage = {};
    let gone = 0;
    do {
      page = await this.do("ListFailedItems", { instanceId: id, cursor: page.cursor }, options) as FailedItemsPage;
      gone += page.gone ?? 0;
      for (const { input, failure, child } of page.items ?? []) yield { item: each.input.decode(input), message: failure?.message ?? "", child };
    } while (page.cursor);
    if (gone > 0) throw new Error(`list the failed items of ${id}: ${gone} cannot be listed, because the parts that had them were deleted`);
  }

  /** Stores a file, and returns its name. Put that into an input or a result. */
  async writeBlob(content: string | Uint8Array | AsyncIterable<Uint8Array | string>, { signal }: CallOptions = {}): Promise<string> {
    const host = this.#host();
    const failed = new AbortController();
    const pieces = piecesOf(content);
    const { to, reply } = host.open({
      name: "writeBlob",
      attempt: this.#attempt,
      signal: signal ? AbortSignal.any([signal, failed.signal]) : failed.signal,
      onFrame: () => void pieces.next().then(({ value }) => host.send({ op: "item", to }, value), (error: unknown) => failed.abort(error)),
    });
    try {
      return parseBody(await reply) as string;
    } finally {
      pieces.return(undefined).catch(() => undefined); // the source may hang in a read, and the outcome is known
    }
  }

  /** Yields the bytes of a blob. */
  readBlob(name: string, { signal }: CallOptions = {}): AsyncIterable<Uint8Array> {
    return this.#items({ name: "readBlob", params: { name }, signal });
  }

  /** Calls any operation of the HTTP API, such as "Rewind", and returns its answer. */
  async do(operation: string, request: object = {}, options?: CallOptions): Promise<unknown> {
    return this.#ask("do", { ...options, name: operation }, toJson(request, `the request of ${operation}`));
  }

  /** Rejects the open calls, and ends the host. */
  async stop(): Promise<void> {
    this.#closed = true;
    await this.#own?.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #start<O extends MaybeSchema>(
    orchestrator: Orchestrator<MaybeSchema, O>, id: string | undefined, input: unknown, { at, ...options }: StartOptions = {}, more?: object,
  ): Promise<Run<Received<O>>> {
    const { name, version } = orchestrator;
    const params = { ...options, ...more, name, version, id, at: timeOf(at) };
    const started = await this.#ask("start", { ...params, handle: true }, orchestrator.input.encode(input)) as { id: string; run: string };
    return { id: started.id, result: async (callOptions) => orchestrator.output.decode(await this.#ask("result", { ...callOptions, ...started })) };
  }

  async #ask(name: string, { signal, ...params }: CallOptions & Record<string, unknown>, body?: Body): Promise<unknown> {
    return parseBody(await this.#host().request({ name, params, body, signal, attempt: this.#attempt }));
  }

  async *#items(request: Request): AsyncGenerator<Buffer, void> {
    yield* this.#host().items({ ...request, attempt: this.#attempt });
  }

  #host(): Host {
    if (this.#closed) throw new Error("the client is stopped");
    return this.#connect();
  }
}

/** An empty piece would end the blob, so there is none. */
async function* piecesOf(content: string | Uint8Array | AsyncIterable<Uint8Array | string>): AsyncGenerator<Uint8Array, undefined> {
  for await (const chunk of typeof content === "string" || ArrayBuffer.isView(content) ? [content] : content) {
    const bytes = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    if (!ArrayBuffer.isView(bytes)) throw new TypeError("a blob needs bytes or texts");
    for (let start = 0; start < bytes.length; start += blobPieceBytes) yield bytes.subarray(start, start + blobPieceBytes);
  }
}
