// Runs your code on a node in memory, with simulated time.
import type { Activity, Orchestrator } from "./actions.ts";
import type { Attempt } from "./attempt.ts";
import { Client, type StartOptions } from "./client.ts";
import { Dispatcher } from "./dispatcher.ts";
import { parseBody } from "./frames.ts";
import { Host } from "./host.ts";
import type { Duration } from "./options.ts";
import { type ActivityFunction, type OrchestratorFunction, Registry } from "./registry.ts";
import type { Args, MaybeSchema, Received } from "./schema.ts";
import { here } from "./site.ts";

/** A node and a worker for one test. Bind the code first. Time jumps ahead while the test waits for a call of `client`, or sleeps. */
export class TestNode extends Registry implements AsyncDisposable {
  readonly client: Client = Client.through(() => this.#connect());
  #host: Host | undefined;
  #served: Promise<unknown> | undefined;

  /** Binds a function, in place of the one that is bound. */
  fake<I extends MaybeSchema, O extends MaybeSchema>(activity: Activity<I, O>, fn: ActivityFunction<I, O>): void;
  fake<I extends MaybeSchema, O extends MaybeSchema>(orchestrator: Orchestrator<I, O>, fn: OrchestratorFunction<I, O>): void;
  fake(descriptor: unknown, fn: unknown): void {
    this.add(descriptor, fn, here(), undefined, true);
  }

  /** Starts a run, and waits for its output. */
  async run<I extends MaybeSchema, O extends MaybeSchema>(orchestrator: Orchestrator<I, O>, ...args: Args<I, StartOptions>): Promise<Received<O>> {
    return (await this.client.start(orchestrator, undefined, ...args)).result();
  }

  /** Lets simulated time pass. A fake activity passes its attempt, to take that long. */
  async sleep(duration: Duration, attempt?: Attempt): Promise<void> {
    await this.#connect().request({ name: "sleep", params: { duration }, attempt: attempt?.conversation, signal: attempt?.signal });
  }

  /** Returns the simulated time. */
  async now(): Promise<Date> {
    return new Date(parseBody(await this.#connect().request({ name: "now" })) as number);
  }

  /** Ends the node. It rejects with a fault that no call has reported yet, such as a parked run. */
  async stop(): Promise<void> {
    const host = this.#host;
    try {
      if (!host || host.gone.aborted) return;
      host.request({ name: "stop" }).catch(() => undefined); // the reply to "serve" says how it has ended
      await host.keepAliveFor(this.#served);
    } finally {
      await host?.close();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #connect(): Host {
    if (this.#host) return this.#host;
    const body = this.bindings.describe({});
    const host = new Host({ test: true });
    Dispatcher.attach(host, this.bindings);
    this.#served = host.request({ name: "serve", body, background: true });
    this.#served.catch((error: unknown) => host.close(error as Error));
    return (this.#host = host);
  }
}
