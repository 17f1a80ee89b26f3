import { type Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { type Connection, pause } from "./connection.ts";

/** The calls with which the SDK's worker answers a work item. Nodes ignore an answer that they have got before. */
const calls = ["completeActivityTask", "completeEntityTask", "completeOrchestratorTask"] as const;

type Name = (typeof calls)[number];
type Call = (request: unknown, metadata: Metadata, done: (error: Error | null, response?: unknown) => void) => unknown;

/**
 * The SDK answers once, on the connection that has brought the work, and closes that when its stream breaks. The work
 * would then run again. This repeats such an answer on the worker's newest connection.
 */
export class Answers {
  readonly #connection: Connection;
  readonly #newest = new Map<Name, Call>();
  readonly #closed = new AbortController();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Takes over the answers of the SDK's new gRPC client. */
  adopt(client: Record<Name, unknown>): void {
    const stub = client as Record<Name, Call>;
    for (const name of calls) {
      this.#newest.set(name, stub[name].bind(stub));
      stub[name] = (request, _, done) => this.#send(name, request).then((response) => done(null, response), done);
    }
  }

  /** Gives up the answers that have not arrived. */
  close(): void {
    this.#closed.abort(new Error("the worker has stopped"));
  }

  async #send(name: Name, request: unknown): Promise<unknown> {
    const deadline = performance.now() + this.#connection.patienceMs;
    for (let pauseMs = 25; ; pauseMs = Math.min(2 * pauseMs, 1000)) {
      const metadata = await this.#connection.metadata();
      try {
        return await new Promise((resolve, reject) => {
          this.#newest.get(name)?.(request, metadata, (error, response) => (error ? reject(error) : resolve(response)));
        });
      } catch (error) {
        const { code = status.UNAVAILABLE } = error as Partial<ServiceError>; // a closed client throws without a code
        if ((code !== status.UNAVAILABLE && code !== status.CANCELLED) || performance.now() > deadline) throw error;
      }
      await pause(pauseMs, this.#closed.signal);
    }
  }
}
