import { Dispatcher } from "./dispatcher.ts";
import { parseBody } from "./frames.ts";
import { Host } from "./host.ts";
import type { ConnectionOptions, Duration } from "./options.ts";
import { hashProgram } from "./program.ts";
import { Registry } from "./registry.ts";

export interface WorkerOptions extends ConnectionOptions {
  /** The worker's name in lists and logs. */
  name?: string;
  /** Names the build of your code, such as its commit. The default is a hash of your loaded files, without libraries. */
  program?: string;
  labels?: Record<string, string>;
  /** How many activities run at a time. */
  activities?: number;
  /** How long a planned stop waits for running activities. */
  stopGrace?: Duration;
  /** How long a run waits for an activity that was canceled, has timed out or was lost. */
  grace?: Duration;
  /** Whether the worker replays open runs before it takes work. */
  preflight?: boolean;
  /** The address of its health checks and metrics. */
  healthAddress?: string;
}

export interface PreflightReport {
  fits: boolean;
  /** The report for a person. */
  text: string;
  instances: number;
  entities: number;
  schedules: number;
  wouldPark: number;
  skipped: number;
  mismatches: { name: string; version: string; message: string; instances: number; example: string; parked: boolean }[];
}

const stopSignals = ["SIGTERM", "SIGINT"] as const;

interface Serving {
  host: Host;
  connected: Promise<void>;
  stopped: Promise<void>;
}

/** Runs orchestrators, activities and entities for a cluster. SIGTERM and SIGINT begin a planned stop. */
export class Worker extends Registry implements AsyncDisposable {
  readonly #settings: ConnectionOptions;
  readonly #options: Omit<WorkerOptions, keyof ConnectionOptions>;
  #serving: Serving | undefined;
  #stopping = false;
  #awaited = false;
  /** A method has thrown the worker's failure. */
  #reported = false;

  constructor({ name, program, labels, activities, stopGrace, grace, preflight, healthAddress, ...settings }: WorkerOptions = {}) {
    super();
    this.#settings = settings;
    this.#options = { name, program, labels, activities, stopGrace, grace, preflight, healthAddress };
  }

  /** Works until a planned stop has ended. It rejects if the host refuses the code, or dies. */
  async run({ signal }: { signal?: AbortSignal } = {}): Promise<void> {
    signal?.throwIfAborted();
    const { stopped } = this.#serve();
    this.#awaited = true;
    const stop = () => this.#beginStop();
    signal?.addEventListener("abort", stop);
    try {
      await this.#report(stopped);
    } finally {
      signal?.removeEventListener("abort", stop);
    }
  }

  /** Returns when the worker is connected. Unless `run` or `stop` is awaited, a later failure is an unhandled rejection. */
  async start(): Promise<void> {
    const { connected, stopped } = this.#serve();
    await this.#report(Promise.race([connected, stopped]));
    void stopped.catch((error: unknown) => {
      if (!this.#awaited) throw error;
    });
  }

  /** Takes no more work, and waits for the running activities. */
  async stop(): Promise<void> {
    this.#awaited ||= this.#serving !== undefined;
    this.#beginStop();
    if (this.#serving && !this.#reported) await this.#report(this.#serving.stopped);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Replays the open runs with this code, without taking work, and returns the report. */
  async preflight({ signal }: { signal?: AbortSignal } = {}): Promise<PreflightReport> {
    const body = this.#describe();
    const host = this.#connect();
    try {
      return parseBody(await host.request({ name: "preflight", body, signal })) as PreflightReport;
    } finally {
      await host.close();
    }
  }

  #describe(): string {
    const { activities, orchestrators, operations } = this.bindings;
    const program = this.#options.program ?? hashProgram([...activities.values(), ...orchestrators.values(), ...operations.values()]);
    return this.bindings.describe({ ...this.#options, program });
  }

  #serve(): Serving {
    if (this.#serving) return this.#serving;
    const body = this.#describe();
    const host = this.#connect();
    const connected = Promise.withResolvers<undefined>();
    const onSignal = (signal: NodeJS.Signals) => {
      forgetSignals(); // a second signal ends the process
      this.#beginStop();
      if (this.#awaited || process.listenerCount(signal) > 0) return;
      // Nothing else knows of the signal, so a server in the same program would keep it alive.
      void stopped.then(() => setTimeout(() => process.kill(process.pid, signal), 100).unref(), () => undefined);
    };
    const forgetSignals = () => stopSignals.forEach((signal) => process.off(signal, onSignal));
    for (const signal of stopSignals) process.on(signal, onSignal);
    const stopped = host.request({ name: "serve", body, onFrame: () => connected.resolve(undefined) })
      .then(() => undefined)
      .finally(() => {
        forgetSignals();
        return host.close();
      });
    return (this.#serving = { host, connected: connected.promise, stopped });
  }

  async #report(outcome: Promise<void>): Promise<void> {
    try {
      await outcome;
    } catch (error) {
      this.#reported = true;
      throw error;
    }
  }

  #beginStop(): void {
    if (!this.#serving || this.#stopping) return;
    this.#stopping = true;
    this.#serving.host.request({ name: "stop" }).catch(() => undefined); // the reply to "serve" says how it has ended
  }

  #connect(): Host {
    const host = new Host(this.#settings);
    Dispatcher.attach(host, this.bindings);
    return host;
  }
}
