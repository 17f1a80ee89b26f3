// Hands the frames of a serving host to runs, attempts and operations.
import { Attempt } from "./attempt.ts";
import { unfitOrBug } from "./errors.ts";
import { watchMistakes } from "./exceptions.ts";
import { Execution, type RunInfo } from "./execution.ts";
import { encodeFrame, type Frame, parseBody } from "./frames.ts";
import { installGuards } from "./guards.ts";
import type { Host } from "./host.ts";
import { synchronous } from "./messages.ts";
import { operate } from "./operation.ts";
import { Orchestration } from "./orchestration.ts";
import { type Bindings, keyOf } from "./registry.ts";
import { toJson } from "./schema.ts";

export class Dispatcher {
  readonly #host: Host;
  readonly #bindings: Bindings;
  readonly #runs = new Map<number, Execution>();
  readonly #attempts = new Map<number, Attempt>();
  /** The run whose step is open. */
  #stepping: Execution | undefined;
  /** The runs whose steps are closed, and not sent yet. */
  #settled: Execution[] = [];

  static attach(host: Host, bindings: Bindings): void {
    const dispatcher = new Dispatcher(host, bindings);
    bindings.sealed = true;
    if (bindings.orchestrators.size > 0) installGuards();
    host.onFrame = (frame) => dispatcher.#dispatch(frame);
    host.onSettled = () => dispatcher.#settle();
    host.gone.addEventListener("abort", () => dispatcher.#attempts.forEach((attempt) => attempt.abandon(host.gone.reason)));
  }

  private constructor(host: Host, bindings: Bindings) {
    this.#host = host;
    this.#bindings = bindings;
  }

  #dispatch(frame: Frame): void {
    const { op, to = 0 } = frame.header;
    switch (op) {
      case "run":
        return this.#run(to, frame);
      case "drop":
        return void this.#runs.delete(to);
      case "attempt":
        return this.#attempt(to, frame);
      case "operate":
        return this.#operate(frame);
      case "fits":
        return this.#answer(to, () => this.#fits(frame));
      case "nextInput":
        return this.#answer(to, () => this.#runs.get(frame.header.run ?? 0)?.nextInput?.());
      case "place":
        return this.#answer(to, () => this.#place(frame));
      default:
        return this.#runs.has(to) ? this.#step(to, frame) : this.#attempts.get(to)?.receive(frame);
    }
  }

  #step(to: number, fact: Frame, start?: () => void): void {
    watchMistakes(true);
    this.#stepping = this.#runs.get(to);
    this.#stepping?.begin(fact, start);
  }

  #settle(): void {
    if (!this.#stepping) return;
    this.#stepping.settle();
    // Node.js reports unhandled rejections before it runs an immediate. And the steps of many runs share one write.
    if (this.#settled.push(this.#stepping) === 1) setImmediate(() => this.#flush());
    this.#stepping = undefined;
  }

  #flush(): void {
    watchMistakes(false);
    this.#host.write(Buffer.concat(this.#settled.flatMap((execution) => execution.finish())));
    this.#settled = [];
  }

  #run(to: number, fact: Frame): void {
    const { name, version, info } = fact.header;
    const { descriptor, fn, at } = bound(this.#bindings.orchestrators, keyOf(name, version));
    const execution = new Execution(to, info as RunInfo, (frame) => this.#host.write(frame));
    this.#runs.set(to, execution);
    this.#step(to, fact, () => {
      execution.beginsAt(at);
      let input: unknown;
      try {
        input = descriptor.input.decode(parseBody(fact.body));
      } catch (error) {
        return execution.refuse(error);
      }
      execution.enter(execution.root, at, () => fn(new Orchestration(execution.root), input), (output) => descriptor.output.trim(descriptor.output.encode(output)));
    });
  }

  #attempt(to: number, { header: { name = "", info }, body }: Frame): void {
    const { descriptor, fn } = bound(this.#bindings.activities, name);
    const attempt = new Attempt(this.#host, to, info as object);
    this.#attempts.set(to, attempt);
    void attempt.run(descriptor, fn, body).finally(() => this.#attempts.delete(to));
  }

  #operate(question: Frame): void {
    const { target } = question.header;
    const { descriptor, fn } = bound(this.#bindings.operations, keyOf(target?.entity, target?.name));
    this.#host.write(Buffer.concat(operate(descriptor, fn, question)));
  }

  #answer(to: number, answer: () => string | undefined): void {
    let frame: Buffer;
    try {
      frame = encodeFrame({ op: "idle", to }, answer());
    } catch (error) {
      frame = encodeFrame({ op: "idle", to, err: unfitOrBug(error) });
    }
    this.#host.write(frame);
  }

  #fits({ header: { run = 0, kind = "", name = "" }, body }: Frame): string | undefined {
    const { activities, operations } = this.#bindings;
    const codec = kind === "state"
      ? operations.values().find(({ descriptor }) => descriptor.entity.name === name)?.descriptor.entity.state
      : this.#runs.get(run)?.messages.get(`${kind} ${name}`) ?? (kind === "activity" ? activities.get(name)?.descriptor.output : undefined);
    if (kind !== "event" && kind !== "update") return void codec?.decode(parseBody(body));
    const dropped = codec?.dropped(parseBody(body));
    return dropped?.length ? JSON.stringify(dropped) : undefined;
  }

  #place({ header: { kind, name = "", version }, body }: Frame): string | undefined {
    const { activities, orchestrators } = this.#bindings;
    const { descriptor } = kind === "activity" ? bound(activities, name) : bound(orchestrators, keyOf(name, version));
    const placement = "jobs" in descriptor ? descriptor.jobs : descriptor.placement;
    const what = `the place of ${name}`;
    return toJson(synchronous(placement.place?.(descriptor.input.decode(parseBody(body))), what) ?? {}, what);
  }
}

function bound<T>(bindings: Map<string, T>, key: string): T {
  const binding = bindings.get(key);
  if (!binding) throw new Error(`${key.trim().replace("\n", " ")} is not bound`);
  return binding;
}
