import { randomUUID } from "node:crypto";
import { type CallOptions, type ClientUnaryCall, type Metadata, type ServiceError, status } from "@grpc/grpc-js";
import type { TaskHubGrpcClient } from "@microsoft/durabletask-js";
import type { TaskHubSidecarServiceClient } from "@microsoft/durabletask-js/dist/proto/orchestrator_service_grpc_pb.js";
import pb from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";
import { getStringValue } from "@microsoft/durabletask-js/dist/utils/pb-helper.util.js";
import { answerTimeoutMs, type Connection, idSegment, isTransient, pause } from "./connection.ts";
import { RequestError } from "./errors.ts";
import { inQueue } from "./options.ts";
import { RunFailed } from "./outcomes.ts";

export interface RunOptions {
  /** If a run of this orchestrator has the ID, open or ended, use it, and ignore the other options. Its input must be the same. */
  join?: boolean;
  version?: string;
  queue?: string;
  queueKey?: string;
  priority?: number;
  signal?: AbortSignal;
}

/** A run that a client has started or joined. */
export interface Run<Out> {
  readonly id: string;
  /** Client.result for this ID. */
  readonly result: (options?: { signal?: AbortSignal }) => Promise<Out>;
}

type Call<T> = (metadata: Metadata, options: CallOptions, done: (error: ServiceError | null, answer: T) => void) => ClientUnaryCall;

const httpStatuses: Partial<Record<status, number>> = {
  [status.INVALID_ARGUMENT]: 400,
  [status.FAILED_PRECONDITION]: 400,
  [status.UNAUTHENTICATED]: 401,
  [status.PERMISSION_DENIED]: 403,
  [status.NOT_FOUND]: 404,
  [status.ALREADY_EXISTS]: 409,
  [status.RESOURCE_EXHAUSTED]: 429,
  [status.CANCELLED]: 503,
  [status.UNAVAILABLE]: 503,
  [status.DEADLINE_EXCEEDED]: 504,
};

/** Starts runs and waits for them. Only gRPC can tell the repetition of a start from a second start, or wait for any run. */
export class Runs {
  readonly #connection: Connection;
  readonly #stub: TaskHubSidecarServiceClient;

  constructor(connection: Connection, client: TaskHubGrpcClient) {
    this.#connection = connection;
    this.#stub = (client as unknown as { _stub: TaskHubSidecarServiceClient })._stub;
  }

  async start(name: string, id: string, input: unknown, { join, version, queue, queueKey, priority, signal }: RunOptions): Promise<void> {
    if (!id) throw new TypeError(`start "${name}": the ID is empty`);
    if (priority !== undefined && queue === undefined) throw new TypeError(`start "${name}": priority needs queue`);
    if (queueKey !== undefined && queue === undefined) throw new TypeError(`start "${name}": queueKey needs queue`);
    const body = input === undefined ? "" : JSON.stringify(input);
    if (join) return this.#connection.send({ path: ["startOnce", name, idSegment(id)], query: { version, queue, queueKey, priority: priority?.toString() }, body, signal });

    const request = new pb.CreateInstanceRequest().setName(name).setInstanceid(id);
    request.setOrchestrationidreusepolicy(new pb.OrchestrationIdReusePolicy()); // an empty one replaces nothing
    if (body) request.setInput(getStringValue(body));
    if (version) request.setVersion(getStringValue(version));
    for (const [tag, value] of Object.entries(queue === undefined ? {} : inQueue(queue, queueKey, priority))) request.getTagsMap().set(tag, value);
    await this.#startOnce(request, signal);
  }

  async result(name: string, id: string, signal?: AbortSignal): Promise<unknown> {
    const state = await this.#ended(id, signal);
    if (state.getName().toLowerCase() !== name.toLowerCase()) {
      throw new RequestError(`"${id}" is a run of "${state.getName()}", not of "${name}"`, 409, "other-orchestrator");
    }
    if (state.getOrchestrationstatus() === pb.OrchestrationStatus.ORCHESTRATION_STATUS_COMPLETED) {
      const output = state.getOutput()?.getValue();
      return output ? JSON.parse(output) : undefined;
    }
    const failure = state.getFailuredetails();
    let ended: RunFailed["status"] = "Failed";
    if (state.getOrchestrationstatus() !== pb.OrchestrationStatus.ORCHESTRATION_STATUS_FAILED) {
      ended = failure ? "Canceled" : "Terminated"; // the SDK has one status for both
    }
    throw new RunFailed(failure?.getErrormessage() ?? `"${id}" has ended as ${ended}`, ended, failure?.getErrortype());
  }

  /** All tries have one request ID, so they get the answer of the first that has arrived. */
  async #startOnce(request: pb.CreateInstanceRequest, signal?: AbortSignal): Promise<void> {
    const requestId = randomUUID();
    let tries = 0;
    const send = (nanoseconds: string) =>
      this.#repeat((metadata, options, done) => {
        tries++;
        metadata.set("reprise-request-id", requestId);
        metadata.set("reprise-request-time", nanoseconds);
        return this.#stub.startInstance(request, metadata, options, done);
      }, signal);
    try {
      await send(`${Date.now()}000000`);
    } catch (error) {
      // If the first try is too old for the cluster, our clock is behind.
      const [clock] = error instanceof RequestError ? (error.cause as ServiceError).metadata.get("reprise-partition-time") : [];
      if (clock === undefined || tries > 1) throw error;
      await send(clock.toString());
    }
  }

  async #ended(id: string, signal?: AbortSignal): Promise<pb.OrchestrationState> {
    const request = new pb.GetInstanceRequest().setInstanceid(id).setGetinputsandoutputs(true);
    const wait: Call<pb.GetInstanceResponse | undefined> = (metadata, options, done) =>
      this.#stub.waitForInstanceCompletion(request, metadata, options, (error, answer) =>
        done(error?.code === status.DEADLINE_EXCEEDED ? null : error, answer),
      );
    let answer;
    while (!answer) answer = await this.#repeat(wait, signal);
    const state = answer.getOrchestrationstate();
    if (!state) throw new RequestError(`there is no instance "${id}"`, 404, "not-found");
    return state;
  }

  async #repeat<T>(call: Call<T>, signal?: AbortSignal): Promise<T> {
    const deadline = performance.now() + this.#connection.patienceMs;
    for (let pauseMs = 25; ; pauseMs = Math.min(2 * pauseMs, 1000)) {
      const [cause, answer] = await tryOnce(call, await this.#connection.metadata(), signal);
      if (!cause) return answer;
      signal?.throwIfAborted();
      const code = httpStatuses[cause.code] ?? 500;
      const [reason = code > 500 ? "unavailable" : "unknown"] = cause.metadata.get("reprise-error");
      const failure = new RequestError(cause.details, code, reason.toString(), { cause });
      if (!isTransient(failure) || performance.now() > deadline) throw failure;
      await pause(pauseMs * (0.5 + Math.random()), signal);
    }
  }
}

function tryOnce<T>(call: Call<T>, metadata: Metadata, signal?: AbortSignal): Promise<[ServiceError | null, T]> {
  signal?.throwIfAborted();
  return new Promise((resolve) => {
    const cancel = () => pending.cancel();
    const pending = call(metadata, { deadline: Date.now() + answerTimeoutMs }, (error, answer) => {
      signal?.removeEventListener("abort", cancel);
      resolve([error, answer]);
    });
    signal?.addEventListener("abort", cancel);
  });
}
