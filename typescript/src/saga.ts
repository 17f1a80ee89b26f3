import type { Action } from "./actions.ts";
import { Block } from "./execution.ts";
import { type Future, idsOf, waitFor } from "./future.ts";
import { type BlockFunction, Orchestration, runBlock } from "./orchestration.ts";
import type { MaybeSchema, Received, Schema, Sent } from "./schema.ts";
import { here } from "./site.ts";

/** The input of an undo that needs the output of its step. Unless `Done` is true, it is unknown whether the step had an effect. */
export interface UndoInput<Input, Output> {
  Input: Input;
  Output?: Output | null | undefined;
  Done: boolean;
}

type Input<I extends MaybeSchema, U extends MaybeSchema> = undefined extends Sent<I> & Sent<U> ? [input?: Sent<I> & Sent<U>] : [input: Sent<I> & Sent<U>];

/** Remembers how to undo each step. If its function fails or is canceled, it undoes them, newest first. */
export class Saga {
  readonly #o: Orchestration;
  readonly #id: number;

  private constructor(o: Orchestration, id: number) {
    this.#o = o;
    this.#id = id;
  }

  static run<T>(o: Orchestration, fn: (saga: Saga) => T | PromiseLike<T>): Promise<T> {
    const at = here();
    return runBlock(o.execution, { kind: "saga" }, at, (inner) => fn(new Saga(inner, inner.execution.current(at).id)));
  }

  /** Runs a step, and waits for its result. The undo gets the same input. */
  call<I extends MaybeSchema, O extends MaybeSchema, U extends MaybeSchema>(
    step: Action<I, O>, undo: Action<U, MaybeSchema>, ...[input]: Input<I, U>
  ): Promise<Received<O>> {
    const at = here();
    return this.#begin(step, undo, input, at).awaited(at);
  }

  /** Starts a step, and returns at once. */
  start<I extends MaybeSchema, O extends MaybeSchema, U extends MaybeSchema>(
    step: Action<I, O>, undo: Action<U, MaybeSchema>, ...[input]: Input<I, U>
  ): Future<Received<O>> {
    return this.#begin(step, undo, input, here());
  }

  /** Starts a step whose undo also gets its output. */
  startWithOutput<I extends MaybeSchema, O extends MaybeSchema, U extends Schema>(
    step: Action<I, O>, undo: Action<U, MaybeSchema> & (Sent<U> extends UndoInput<unknown, unknown> ? unknown : never), input: Sent<I>,
  ): Future<Received<O>> {
    return step.begin(this.#o, here(), input, undefined, { saga: this.#id, undo: undo.target, withOutput: true });
  }

  /** Cancels one step, waits for it, and undoes it if it may have had its effect. The saga goes on. */
  undo(step: Future<unknown>): Promise<void> {
    const at = here();
    const { execution } = this.#o;
    return waitFor(execution, { op: "undo", saga: this.#id, of: idsOf(execution.current(at), [step], at) }, at);
  }

  /** Adds a function to the undos. `what` names the work that it undoes. */
  onFailure(what: string, fn: BlockFunction<unknown>): void {
    const at = here();
    const { execution } = this.#o;
    const outer = execution.current(at);
    const block = new Block(execution, execution.command(outer, { op: "onFailure", saga: this.#id, name: what }, at), outer.section);
    execution.callbacks.set(block.id, () => {
      execution.enter(block, at, () => fn(new Orchestration(block)), () => undefined);
      return undefined;
    });
  }

  #begin<O extends MaybeSchema>(step: Action<MaybeSchema, O>, undo: Action<MaybeSchema, MaybeSchema>, input: unknown, at: string): Future<Received<O>> {
    // Later, it would be too late to refuse the step. If the input fits neither, the message names the step.
    this.#o.execution.orPark(at, () => [step, undo].forEach((action) => action.input.encode(input)));
    return step.begin(this.#o, at, input, undefined, { saga: this.#id, undo: undo.target });
  }
}
