import type { OrchestrationContext, Task } from "@microsoft/durabletask-js";
import { Driver } from "./driver.ts";
import { CompensationError, isOutcomeUnknown } from "./outcomes.ts";
import { resultOf, shielded, type Steps, tagged, watched } from "./steps.ts";
import { Until } from "./tasks.ts";

/** An Activity or an Orchestrator. */
export interface Step<In, Out, Options = never> {
  readonly name: string;
  readonly start: (o: OrchestrationContext, input: In, options?: Options) => Task<Out>;
}

/**
 * Undoes a step, and must accept that there may be nothing to undo. An Activity or an Orchestrator gets the step's input.
 * A function gets its output, or undefined if the outcome is unknown.
 */
export type Undo<In, Out> = Step<In, unknown> | ((output: Out | undefined) => Steps<unknown>);

export interface SagaOptions {
  /** The steps give services a key of their own, and not attempt.key. A rewind then refuses to redo them. */
  ownKeys?: boolean;
}

/** A group of steps that ends whole or undone. */
export class Saga {
  readonly #o: OrchestrationContext;
  readonly #driver: Driver;
  readonly #steps: { name: string; label: string; task: Task<unknown>; undo: () => Steps<unknown> }[] = [];
  #ended = false;

  private constructor(o: OrchestrationContext) {
    const driver = Driver.of(o);
    if (!driver?.hasDescriptor) throw new TypeError("a Saga cannot see a cancellation here: register its orchestrator with bindOrchestrator");
    this.#o = o;
    this.#driver = driver;
  }

  /**
   * Runs body, and waits for all its steps. If body throws, or a step fails that it has not waited for, the saga undoes
   * the steps that may have acted, newest first. It then throws that error, or a CompensationError if an undo has failed.
   */
  static run<T>(o: OrchestrationContext, body: (saga: Saga) => Steps<T>, options: SagaOptions = {}): Steps<T> {
    return watched(o, "Saga.run", () => new Saga(o).#run(body, options));
  }

  /** Runs a step and gives its result: `const payment = yield* saga.call(Charge, Refund, order)`. */
  call<In, Out, Options>(step: Step<In, Out, Options>, undo: Undo<In, NoInfer<Out>>, input: In, options?: NoInfer<Options>): Steps<Out> {
    return watched(this.#o, `the call of "${step.name}"`, () => resultOf(this.start(step, undo, input, options)));
  }

  /** Starts a step, and returns a task for resultOf, whenAll and whenAny. */
  start<In, Out, Options>(step: Step<In, Out, Options>, undo: Undo<In, NoInfer<Out>>, input: In, options?: NoInfer<Options>): Task<Out> {
    if (this.#ended) throw new TypeError(`start step "${step.name}": its saga has ended`);
    const kept = JSON.parse(JSON.stringify({ input })) as { input: In }; // the code may change the input later
    const label = this.#driver.newLabel();
    const outer = this.#driver.tags;
    this.#driver.tags = { ...outer, "reprise.step": label };
    try {
      const task = step.start(this.#o, input, options);
      const undoStep = () => (typeof undo === "function" ? undo(task.result) : resultOf(undo.start(this.#o, kept.input)));
      this.#steps.push({ name: step.name, label, task, undo: undoStep });
      return task;
    } finally {
      this.#driver.tags = outer;
    }
  }

  async *#run<T>(body: (saga: Saga) => Steps<T>, options: SagaOptions): Steps<T> {
    try {
      const result = yield* body(this);
      this.#ended = true;
      this.#driver.refuseDropped();
      for (const { task } of this.#steps) if (!this.#driver.seen.has(task)) yield task;
      return result;
    } catch (error) {
      this.#ended = true;
      this.#driver.dropped.clear(); // a mistake of the body must not stop the undos
      yield* shielded(this.#o, () => this.#compensate(error, options));
      throw error;
    }
  }

  async *#compensate(cause: unknown, { ownKeys }: SagaOptions): Steps<void> {
    for (const { task } of this.#steps) yield new Until(() => task.isComplete);
    const group = { "reprise.undo-group": this.#driver.newLabel(), ...(ownKeys && { "reprise.own-keys": "true" }) };
    const failures = [];
    for (const { name, label, task, undo } of this.#steps.toReversed()) {
      if (task.isFailed && !isOutcomeUnknown(task.getException())) continue;
      try {
        yield* tagged(this.#o, { ...group, "reprise.undoes": label }, undo);
      } catch (error) {
        this.#driver.dropped.clear();
        failures.push({ step: name, error });
      }
    }
    if (failures.length > 0) throw new CompensationError(failures, cause);
  }
}
