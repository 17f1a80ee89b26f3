import type { Metadata } from "@grpc/grpc-js";
import type { TaskHubGrpcWorker } from "@microsoft/durabletask-js";
import { Answers } from "./answers.ts";
import type { Runner } from "./attempt.ts";
import { type Connection, pause } from "./connection.ts";
import { asError, AttemptCanceled } from "./errors.ts";
import { Intake, type Stub } from "./intake.ts";
import { Stalls } from "./stalls.ts";

type Hello = (request: unknown, metadata: unknown, done: (...answer: unknown[]) => void) => unknown;

/** The private fields of the SDK's worker that would carry one session into the next. */
interface Internals {
  _stopWorker: boolean;
  _stub: Stub | null;
  _responseStream: unknown;
  _shutdownTimeoutMs: number;
  _pendingWorkItems: Set<unknown>;
  _backoff: { wait: () => Promise<void> };
  _logger: { warn(message: string): void };
}

/** A heartbeat keeps an attempt without a stream for five seconds. */
const orphanPauseMs = 2000;

/** How long a stop waits for the items that are on their way. The node may be frozen. */
const lastItemMs = 5000;

/** The time from a worker's start to the end of its stop. The SDK's worker is made for only one. */
export class Session {
  /** Is set when the stop begins. */
  stopped: Promise<void> | undefined;
  readonly #sdk: Internals;
  readonly #answers: Answers;
  readonly #runners: Set<Runner>;
  readonly #ended = new AbortController();
  readonly stalls = new Stalls(this.#ended.signal);
  /** The attempts that have outlived their stream. */
  readonly #orphans = new WeakSet<Runner>();
  #intake: Intake | undefined;

  constructor(worker: TaskHubGrpcWorker, connection: Connection, runners: Set<Runner>) {
    this.#sdk = worker as unknown as Internals;
    this.#answers = new Answers(connection);
    this.#runners = runners;
    this.#sdk._stopWorker = false;
    // After a pause that outlasts the session, the SDK would open a second stream beside that of the next one.
    const backoff = this.#sdk._backoff;
    backoff.wait = async () => {
      await (Object.getPrototypeOf(backoff) as typeof backoff).wait.call(backoff);
      if (this.#ended.signal.aborted) await new Promise(() => undefined);
    };
  }

  /** The SDK asks for this before each answer, and would drop the answer after an error. */
  metadata(): Promise<Metadata> {
    return this.#answers.metadata();
  }

  /** Takes the SDK's new gRPC client. During the stop, it carries answers, but must not go on to ask for work. */
  adopt(stub: Stub): void {
    this.#answers.adopt(stub);
    for (const runner of this.#runners) if (!this.#orphans.has(runner)) void this.#keepOrphan(runner);
    const hello = stub.hello.bind(stub) as Hello;
    (stub as { hello: Hello }).hello = (request, metadata, done) =>
      hello(request, metadata, (...answer) => {
        if (!this.stopped) done(...answer);
      });
    const getWorkItems = stub.getWorkItems.bind(stub);
    stub.getWorkItems = ((request: Parameters<typeof getWorkItems>[0], metadata: Metadata) => {
      if (this.stopped) throw new Error("the worker has stopped while it waited for a token");
      this.#intake = new Intake(stub, metadata, (asking) => getWorkItems(request, asking));
      return this.#intake.stream;
    }) as typeof getWorkItems;
  }

  /** Takes the last items, keeps the attempts until the SDK's stop has ended, and then gives up the rest. */
  async end(stop: () => Promise<void>): Promise<void> {
    const keeping = this.#keepAttempts();
    try {
      await this.#takeLastItems();
      await stop();
    } finally {
      this.#ended.abort();
      this.#answers.close();
      this.#sdk._stub?.close();
      // These have outlasted shutdownTimeoutMs. The connection is closed, so their results cannot arrive.
      for (const runner of this.#runners) runner.abort(new AttemptCanceled("the worker has stopped"));
      this.#runners.clear();
      this.#sdk._pendingWorkItems.clear();
      await keeping;
    }
  }

  /** The SDK's stop cancels the stream, and so would drop the items that are on their way. */
  async #takeLastItems(): Promise<void> {
    this.#sdk._stopWorker = true; // or the end of the stream would make it connect again
    const intake = this.#intake;
    if (!intake) return;
    const over = new AbortController();
    const late = pause(Math.min(lastItemMs, this.#sdk._shutdownTimeoutMs), over.signal).then(() => Promise.reject(new Error("no answer in time")));
    try {
      await Promise.race([intake.ended, intake.end(() => this.metadata()), late]);
      this.#sdk._responseStream = null; // the SDK would wait a second for its end
    } catch (error) {
      this.#sdk._logger.warn(`failed to tell the node about the stop; work that was on its way may wait for the grace period: ${asError(error).message}`);
    } finally {
      over.abort();
    }
  }

  /** The cluster gives an attempt to another worker if it has lost its stream or its node, and sends no heartbeats. */
  async #keepOrphan(runner: Runner): Promise<void> {
    this.#orphans.add(runner);
    const { signal } = this.#ended;
    const warn = this.#warner("after its connection has broken");
    while (this.#runners.has(runner) && !signal.aborted) {
      runner.keep(signal).catch(warn);
      await pause(orphanPauseMs, signal).catch(warn);
    }
  }

  #warner(when: string): (error: unknown) => void {
    return (error) => {
      if (!this.#ended.signal.aborted) this.#sdk._logger.warn(`failed to keep an activity ${when}: ${asError(error).message}`);
    };
  }

  /** The first pauses are short: a node wants a heartbeat within a second after it has seen the stream end. */
  async #keepAttempts(): Promise<void> {
    const { signal } = this.#ended;
    const warn = this.#warner("during the stop");
    for (let pauseMs = 100; !signal.aborted; pauseMs = Math.min(2 * pauseMs, 800)) {
      for (const runner of this.#runners) runner.keep(signal).catch(warn);
      await pause(pauseMs, signal).catch(warn);
    }
  }
}
