import type { ClientReadableStream, Metadata } from "@grpc/grpc-js";
import type { TaskHubGrpcWorker } from "@microsoft/durabletask-js";
import pb from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";
import { pause } from "./connection.ts";

export type Stub = Parameters<TaskHubGrpcWorker["internalRunWorker"]>[0]["stub"];

/** A node that has a stop token sends it at once. An older one may send nothing. */
const firstItemMs = 500;

/** A stream of work items that can end without dropping those on their way, which the node counts as begun. */
export class Intake {
  readonly stream: ClientReadableStream<pb.WorkItem>;
  /** Resolves when the stream has brought its last item, or is broken. */
  readonly ended: Promise<void>;
  readonly #stub: Stub;
  readonly #stopToken: Promise<string>;

  constructor(stub: Stub, metadata: Metadata, open: (metadata: Metadata) => ClientReadableStream<pb.WorkItem>) {
    const asking = metadata.clone();
    asking.set("reprise-stop-token", "true");
    this.#stub = stub;
    this.stream = open(asking);
    this.ended = new Promise((resolve) => this.stream.once("end", resolve).once("error", () => resolve()));
    this.#stopToken = new Promise((resolve) => this.stream.once("data", (item: pb.WorkItem) => resolve(item.hasHealthping() ? item.getCompletiontoken() : "")));
  }

  /** Asks the node to end the stream behind its last item, and waits for that. Returns false if the node is too old. */
  async end(metadata: () => Promise<Metadata>, signal: AbortSignal): Promise<boolean> {
    const token = await Promise.race([this.#stopToken, pause(firstItemMs, signal)]);
    if (!token) return false;
    const request = new pb.AbandonOrchestrationTaskRequest().setCompletiontoken(token);
    const headers = await metadata();
    await new Promise<void>((resolve, reject) => this.#stub.abandonTaskOrchestratorWorkItem(request, headers, (error) => (error ? reject(error) : resolve())));
    await this.ended;
    return true;
  }
}
