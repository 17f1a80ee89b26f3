import type { ClientReadableStream, Metadata } from "@grpc/grpc-js";
import type { TaskHubGrpcWorker } from "@microsoft/durabletask-js";
import pb from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";

export type Stub = Parameters<TaskHubGrpcWorker["internalRunWorker"]>[0]["stub"];

/** A stream of work items that can end without dropping those on their way, which the node counts as begun. */
export class Intake {
  readonly stream: ClientReadableStream<pb.WorkItem>;
  /** Resolves when the stream has brought its last item, or is broken. */
  readonly ended: Promise<void>;
  readonly #stub: Stub;
  /** The node sends it at once, as the first item. */
  readonly #stopToken: Promise<string>;

  constructor(stub: Stub, metadata: Metadata, open: (metadata: Metadata) => ClientReadableStream<pb.WorkItem>) {
    const asking = metadata.clone();
    asking.set("reprise-stop-token", "true");
    this.#stub = stub;
    this.stream = open(asking);
    this.ended = new Promise((resolve) => this.stream.once("end", resolve).once("error", () => resolve()));
    this.#stopToken = new Promise((resolve) => this.stream.once("data", (item: pb.WorkItem) => resolve(item.getCompletiontoken())));
  }

  /** Asks the node to end the stream behind its last item, and waits for that. */
  async end(metadata: () => Promise<Metadata>): Promise<void> {
    const request = new pb.AbandonOrchestrationTaskRequest().setCompletiontoken(await this.#stopToken);
    const headers = await metadata();
    await new Promise<void>((resolve, reject) => this.#stub.abandonTaskOrchestratorWorkItem(request, headers, (error) => (error ? reject(error) : resolve())));
    await this.ended;
  }
}
