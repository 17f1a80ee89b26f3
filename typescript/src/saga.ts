import type { OrchestrationContext, Task } from "@microsoft/durabletask-js";
import { Driver } from "./driver.ts";
import { CompensationError, needsUndo } from "./outcomes.ts";
import { Scope } from "./scope.ts";
import { resultOf, shielded, type Steps, tagged, watched } from "./steps.ts";
import { Until } from "./tasks.ts";

/** An Activity or an Orchestrator. A wrapper must pass its input on unchanged, or its undo cannot get the recorded one. */
export interface Step<In, Out, Options = never> {
  readonly name: string;
  readonly start: (o: OrchestrationContext, input: In, options?: Options) => Task<Out>;
}

/**
 * Undoes a step, and must accept that there may be nothing to undo. An Activity or an Orchestrator gets the step's input.
 * A function gets its output, or undefined if the outcome is unknown, and that input.
 * The input is the one with which the step ran, even if a later release computes another.
 */
export type Undo<In, Out> = Step<In, unknown> | ((output: Out | undefined, input: In) => Steps<unknown>);

export interface SagaOptions {
  /** The steps give services a key of their own, and not attempt.key. A rewind then refuses to redo them. */
  ownKeys?: boolean;
}

interface Started {
  name: string;
  label: string;
  task: Task<unknown>;
  undo: () => Steps<unknown>;
}

/** A group of steps that ends whole or undone. */
export class Saga {
  readonly #o: OrchestrationContext;
  readonly #driver: Driver;
  readonly #options: SagaOptions;
  readonly #scope = new Scope();
  readonly #steps: Started[] = [];
  /** That of its first step. */
  #label = "";
  #ended = false;

  private constructor(o: OrchestrationContext, options: SagaOptions) {
    const driver = Driver.of(o);
    if (!driver?.hasDescriptor) throw new TypeError("a Saga cannot see a cancellation here: register its orchestrator with bindOrchestrator");
    this.#o = o;
    this.#driver = driver;
    this.#options = options;
  }

  /**
   * Runs body, and waits for all its steps. If body throws, or a step fails that it has not waited for, the saga cancels
   * its open calls, and undoes the steps that may have acted, newest first.
   * It then throws that error, or a CompensationError if an undo has failed.
   */
  static run<T>(o: OrchestrationContext, body: (saga: Saga) => Steps<T>, options: SagaOptions = {}): Steps<T> {
    return watched(o, "Saga.run", () => new Saga(o, options).#run(body));
  }

  /** Runs a step and gives its result: `const payment = yield* saga.call(Charge, Refund, order)`. */
  call<In, Out, Options>(step: Step<In, Out, Options>, undo: Undo<In, NoInfer<Out>>, input: In, options?: NoInfer<Options>): Steps<Out> {
    return watched(this.#o, `the call of "${step.name}"`, () => resultOf(this.start(step, undo, input, options)));
  }

  /** Starts a step, and returns a task for resultOf, whenAll and whenAny. */
  start<In, Out, Options>(step: Step<In, Out, Options>, undo: Undo<In, NoInfer<Out>>, input: In, options?: NoInfer<Options>): Task<Out> {
    if (this.#ended) throw new TypeError(`start step "${step.name}": its saga has ended`);
    const kept = JSON.stringify(input); // the code may change the input later
    const label = this.#driver.newLabel();
    this.#label ||= label;
    this.#driver.sagas.set(this.#label, false);
    const outer = this.#driver.tags;
    this.#driver.tags = { ...outer, "reprise.step": label, "reprise.saga": this.#label };
    try {
      const task = step.start(this.#o, input, options);
      const call = this.#scope.calls.get(task);
      const isRecorded = call && JSON.stringify(call.input) === kept; // a wrapper may pass on something else
      const undoStep = () => {
        const json = (isRecorded ? this.#driver.recordedInput(call.action) : undefined) ?? kept;
        const ranWith = (json ? JSON.parse(json) : undefined) as In;
        return typeof undo === "function" ? undo(task.result, ranWith) : resultOf(undo.start(this.#o, ranWith));
      };
      if (task instanceof Until) return task as Task<Out>; // the driver has refused it
      this.#scope.unseen.add(task);
      this.#steps.push({ name: step.name, label, task, undo: undoStep });
      return task;
    } finally {
      this.#driver.tags = outer;
    }
  }

  /**
   * Cancels one step, waits for it, and undoes it if it may have acted, so that the code can try another way.
   * The step leaves the saga. If its undo fails, this throws a CompensationError.
   */
  undo(task: Task<unknown>): Steps<void> {
    return watched(this.#o, "saga.undo", () => {
      const at = this.#steps.findIndex((step) => step.task === task);
      if (at < 0) throw new TypeError("saga.undo got a task that is no step of this saga, or is undone already");
      this.#scope.see(task);
      const steps = this.#steps.splice(at, 1);
      const cause = task.isFailed ? task.getException() : new Error("the saga gave up a step");
      return shielded(this.#o, () => this.#compensate(steps, [task], cause));
    });
  }

  async *#run<T>(body: (saga: Saga) => Steps<T>): Steps<T> {
    let failure: { error: unknown } | undefined = { error: new Error("the saga kept repeating a refused step") };
    this.#driver.scopes.add(this.#scope);
    try {
      const result = yield* body(this);
      this.#ended = true;
      this.#driver.refuseMistakes();
      const open = [...this.#scope.unseen];
      yield new Until(() => open.some((task) => task.isFailed) || open.every((task) => task.isComplete));
      for (const task of [...open.filter((task) => task.isFailed), ...open]) yield task;
      this.#driver.scopes.delete(this.#scope);
      if (this.#o.isReplaying) this.#driver.sagas.delete(this.#label);
      else if (this.#label) this.#driver.sagas.set(this.#label, true);
      failure = undefined;
      return result;
    } catch (error) {
      failure = { error };
      throw error;
    } finally {
      if (failure) yield* this.#fail(failure.error); // also if the driver ends the code
    }
  }

  async *#fail(cause: unknown): Steps<void> {
    this.#ended = true;
    this.#driver.leaveFailed(this.#scope);
    const unwanted = [...this.#scope.calls].filter(([, call]) => !call.shielded || this.#driver.isShielded).map(([task]) => task);
    yield* shielded(this.#o, () => this.#compensate(this.#steps.splice(0), unwanted, cause));
    this.#driver.sagas.delete(this.#label);
  }

  async *#compensate(steps: Started[], unwanted: Task<unknown>[], cause: unknown): Steps<void> {
    const awaited = steps.map(({ task }) => task);
    for (const task of unwanted) {
      const call = this.#scope.calls.get(task);
      if (!call || !this.#driver.hasEdition) continue;
      this.#driver.unwanted.set(call.action, task);
      awaited.push(task);
    }
    for (const task of awaited) yield new Until(() => task.isComplete);
    const group = { "reprise.undo-group": this.#driver.newLabel(), ...(this.#options.ownKeys && { "reprise.own-keys": "true" }) };
    const failures = [];
    for (const { name, label, task, undo } of steps.toReversed()) {
      if (task.isFailed && !needsUndo(task.getException())) continue;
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
