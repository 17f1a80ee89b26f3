import { randomUUID } from "node:crypto";
import { TaskHubGrpcClient, type TaskHubGrpcClientOptions } from "@microsoft/durabletask-js";
import { Connection, type ConnectionOptions, idSegment, type Request } from "./connection.ts";
import type { ExternalEvent } from "./event.ts";
import type { Orchestrator } from "./orchestrator.ts";
import { type ReadOptions, StreamReader } from "./reader.ts";
import { type Run, type RunOptions, Runs } from "./runs.ts";
import type { Stream } from "./stream.ts";

export interface MessageOptions {
  /** For seven days, another event with this ID has no effect. The client's own repetitions need none. */
  messageId?: string;
  signal?: AbortSignal;
}

/** Except for those of the message, these count only for a new run. */
export interface StartOptions<In = unknown> extends MessageOptions {
  /** It travels in the URL, so put large data into the event. */
  input?: In;
  version?: string;
  queue?: string;
  queueKey?: string;
  priority?: number;
  /** Starts the next run if the instance has completed. Otherwise an ended instance gives the reason "ended". */
  replaceCompleted?: boolean;
  /** Refuses the call, with the reason "other-orchestrator", if a run of another orchestrator has the ID. A descriptor implies it. */
  startOnce?: boolean;
}

/** The SDK's client, with further methods. These go on through another node if one fails, and throw RequestError. */
export class Client extends TaskHubGrpcClient {
  readonly #connection: Connection;
  readonly #runs: Runs;
  readonly #defaultVersion: string | undefined;

  constructor(options: ConnectionOptions & TaskHubGrpcClientOptions = {}) {
    const connection = new Connection(options);
    super(connection.forSdk(options));
    this.#connection = connection;
    this.#runs = new Runs(connection, this);
    this.#defaultVersion = options.defaultVersion;
  }

  /** Starts a run. If an open or ended run has the ID, it throws a RequestError with the reason "exists", unless it may join. */
  async start<In, Out>(orchestrator: Orchestrator<In, Out> | string, id: string, input: NoInfer<In>, options: RunOptions = {}): Promise<Run<Out>> {
    await this.#runs.start(nameOf(orchestrator), id, input, { ...options, version: options.version ?? this.#defaultVersion });
    return { id, result: (waiting) => this.result(orchestrator, id, waiting) };
  }

  /** Waits for the end of a run, however long that takes, and returns its output. If it has not completed, it throws RunFailed. */
  async result<In, Out>(orchestrator: Orchestrator<In, Out> | string, id: string, { signal }: { signal?: AbortSignal } = {}): Promise<Out> {
    return (await this.#runs.result(nameOf(orchestrator), id, signal)) as Out;
  }

  /** Sends an event to an instance. If there is none, the same commit starts it. */
  async startAndRaise<In, T>(
    orchestrator: Orchestrator<In, unknown> | string,
    id: string,
    event: ExternalEvent<T> | string,
    data: NoInfer<T>,
    options: StartOptions<NoInfer<In>> = {},
  ): Promise<void> {
    const { input, version = this.#defaultVersion, queue, queueKey, priority, replaceCompleted, startOnce = typeof orchestrator !== "string" } = options;
    await this.#connection.send({
      path: [startOnce ? "startOnce" : "orchestrators", nameOf(orchestrator), idSegment(id), "raiseEvent", nameOf(event)],
      query: { input: JSON.stringify(input), version, queue, queueKey, priority: priority?.toString(), replaceExisting: replaceCompleted ? "Completed" : undefined },
      ...message(data, options),
    });
  }

  /** Sends an event to an instance that has not ended. */
  async raise<T>(id: string, event: ExternalEvent<T> | string, data: NoInfer<T>, options: MessageOptions = {}): Promise<void> {
    await this.#connection.send({ path: ["instances", idSegment(id), "raiseEvent", nameOf(event)], ...message(data, options) });
  }

  /** Returns a reader of an instance's stream. It connects when you iterate over it. */
  read<T>(id: string, stream: Stream<T>, options: ReadOptions = {}): StreamReader<T> {
    return new StreamReader(this.#connection, ["instances", idSegment(id), "streams", stream.name], options);
  }
}

function nameOf(named: { name: string } | string): string {
  return typeof named === "string" ? named : named.name;
}

function message(data: unknown, { messageId = randomUUID(), signal }: MessageOptions): Omit<Request, "path"> {
  // The server ignores an empty ID, so a repetition would send a second event.
  if (messageId.trim() === "") throw new TypeError("messageId is empty");
  const utf8 = Buffer.from(messageId).toString("latin1"); // fetch sends one byte for each character
  return { headers: { "idempotency-key": utf8 }, body: JSON.stringify(data ?? null), signal };
}
