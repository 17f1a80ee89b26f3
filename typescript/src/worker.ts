import { getName, type OrchestrationContext, TaskHubGrpcWorker, type TaskHubGrpcWorkerOptions, type TOrchestrator } from "@microsoft/durabletask-js";
import type { Activity } from "./activity.ts";
import { type Attempt, isEnvelope, Runner } from "./attempt.ts";
import { Connection, type ConnectionOptions } from "./connection.ts";
import { Driver } from "./driver.ts";
import { RepriseDoNotRetry } from "./errors.ts";
import { milliseconds } from "./options.ts";
import type { Orchestrator } from "./orchestrator.ts";
import { Session } from "./session.ts";
import type { Steps } from "./steps.ts";
import { Publish } from "./stream.ts";
import { turnsOn } from "./turn.ts";

/** Without pings, a worker would not notice within the grace of its activities that the machine of its node is gone. */
const keepalive = { "grpc.keepalive_time_ms": 10_000, "grpc.keepalive_timeout_ms": 5000 };

/** The SDK's worker, with typed activities and orchestrators. By default it takes only the names that it has. */
export class Worker extends TaskHubGrpcWorker {
  readonly #connection: Connection;
  readonly #runners = new Set<Runner>();
  readonly #turnOf = turnsOn(this);
  #session: Session | undefined;

  constructor(options: ConnectionOptions & TaskHubGrpcWorkerOptions = {}) {
    const connection = new Connection(options);
    const withDefaults = { workItemFilters: "auto" as const, ...options, options: { ...keepalive, ...options.options } };
    super(connection.forSdk(withDefaults, () => this.#session?.metadata() ?? connection.metadata()));
    this.#connection = connection;
    this.bind(Publish, (attempt, { stream, item }) => attempt.write(stream, item).then(() => undefined));
  }

  /** Gives an activity its function. Call it before start. */
  bind<In, Out>(activity: Activity<In, Out>, run: (attempt: Attempt, input: In) => NoInfer<Out> | Promise<NoInfer<Out>>): this {
    const { name, options } = activity;
    if (options.envelope === false) throw new TypeError(`bind activity "${name}": it has no envelope; use addNamedActivity`);
    if (options.heartbeatTimeout !== undefined) milliseconds(options.heartbeatTimeout); // throws now, not in an attempt
    this.addNamedActivity(name, (context, envelope: unknown) => {
      if (!isEnvelope(envelope)) {
        throw new RepriseDoNotRetry(`activity "${name}" got no envelope: call it with Activity.call or the tag reprise.envelope`);
      }
      const runner = new Runner(this.#connection, envelope, options);
      this.#runners.add(runner);
      const mayBeStale = this.#session?.stalls.catchingUp();
      return runner.run(context.orchestrationId, (attempt) => run(attempt, envelope.input as In), mayBeStale).finally(() => this.#runners.delete(runner));
    });
    return this;
  }

  /** Gives an orchestrator its function. Its runs get a cancellation as the error RunCanceled. Call it before start. */
  bindOrchestrator<In, Out>(orchestrator: Orchestrator<In, Out>, run: (o: OrchestrationContext, input: In) => Steps<NoInfer<Out>>): this {
    super.addNamedOrchestrator(orchestrator.name, this.#driven(run, true));
    return this;
  }

  override addOrchestrator(run: TOrchestrator): string {
    return this.addNamedOrchestrator(getName(run), run);
  }

  override addNamedOrchestrator(name: string, run: TOrchestrator): string {
    return super.addNamedOrchestrator(name, this.#driven(run, false));
  }

  #driven(run: TOrchestrator, hasDescriptor: boolean): TOrchestrator {
    return (o, input) => new Driver(o, this.#turnOf(o), hasDescriptor).run(() => run(o, input));
  }

  /** A worker can start again after a stop. If that has not ended yet, this waits for it. */
  override async start(): Promise<void> {
    if (this.#session?.stopped) await this.#session.stopped;
    this.#session ??= new Session(this, this.#connection, this.#runners);
    await super.start();
  }

  /** Asks the node to send no more work, and waits up to shutdownTimeoutMs for the rest. Heartbeats keep the bound activities here. */
  override async stop(): Promise<void> {
    if (!this.#session) return super.stop();
    this.#session.stopped ??= this.#session.end(() => super.stop()).finally(() => (this.#session = undefined));
    await this.#session.stopped;
  }

  /** The SDK would give up if its first connection fails. */
  override async internalRunWorker(client: Parameters<TaskHubGrpcWorker["internalRunWorker"]>[0]): Promise<void> {
    this.#session?.adopt(client.stub);
    await super.internalRunWorker(client, true);
  }
}
