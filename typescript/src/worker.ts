import { TaskHubGrpcWorker, type TaskHubGrpcWorkerOptions } from "@microsoft/durabletask-js";
import type { Activity } from "./activity.ts";
import { Answers } from "./answers.ts";
import { type Attempt, isEnvelope, Runner } from "./attempt.ts";
import { Connection, type ConnectionOptions } from "./connection.ts";
import { AttemptCanceled, RepriseDoNotRetry } from "./errors.ts";
import { milliseconds } from "./options.ts";
import { Publish } from "./stream.ts";

/** The SDK's worker, with typed activities. By default it takes only the names that it has. */
export class Worker extends TaskHubGrpcWorker {
  readonly #connection: Connection;
  readonly #runners = new Set<Runner>();
  #answers: Answers;
  #stopped = false;

  constructor(options: ConnectionOptions & TaskHubGrpcWorkerOptions = {}) {
    const connection = new Connection(options);
    super(connection.forSdk<TaskHubGrpcWorkerOptions>({ workItemFilters: "auto", ...options }));
    this.#connection = connection;
    this.#answers = new Answers(connection);
    this.bind(Publish, (attempt, { stream, item }) => attempt.write(stream, item).then(() => undefined));
  }

  /** Gives an activity its function. Call it before start. */
  bind<In, Out>(activity: Activity<In, Out>, run: (attempt: Attempt, input: In) => NoInfer<Out> | Promise<NoInfer<Out>>): this {
    const { name, options } = activity;
    if (options.envelope === false) throw new TypeError(`bind activity "${name}": it has no envelope; use addNamedActivity`);
    if (options.heartbeatTimeout !== undefined) milliseconds(options.heartbeatTimeout); // throws now, not in an attempt
    this.addNamedActivity(name, (context, envelope: unknown) => {
      if (!isEnvelope(envelope)) {
        throw new RepriseDoNotRetry(
          `activity "${name}" got no envelope: call it with Activity.call or the tag reprise.envelope, on Reprise 0.5 or newer`,
        );
      }
      const runner = new Runner(this.#connection, envelope, options);
      this.#runners.add(runner);
      return runner.run(context.orchestrationId, (attempt) => run(attempt, envelope.input as In)).finally(() => this.#runners.delete(runner));
    });
    return this;
  }

  override async start(): Promise<void> {
    this.#stopped = false;
    await super.start();
  }

  override async stop(): Promise<void> {
    this.#stopped = true;
    await super.stop();
    this.#answers.close();
    this.#answers = new Answers(this.#connection); // for the next start
    // These have outlasted shutdownTimeoutMs. The connection is closed, so their results cannot arrive.
    for (const runner of this.#runners) runner.abort(new AttemptCanceled("the worker has stopped"));
  }

  /** The SDK would give up if its first connection fails, and connect again if it is stopped between two tries. */
  override async internalRunWorker(client: Parameters<TaskHubGrpcWorker["internalRunWorker"]>[0]): Promise<void> {
    if (this.#stopped) {
      client.stub.close();
      return;
    }
    this.#answers.adopt(client.stub);
    await super.internalRunWorker(client, true);
  }
}
