import type { Block, Execution, WaitOptions } from "./execution.ts";
import type { Body, Header } from "./frames.ts";
import { nodeOf } from "./promises.ts";
import { here } from "./site.ts";

type Then<T, R> = ((value: T) => R | PromiseLike<R>) | null;

/** A step, a timer or a message that is under way. Await it when you need its result, or pass it to `o.race`. */
export class Future<T> implements PromiseLike<T> {
  /** @internal */
  readonly execution: Execution;
  /** @internal */
  readonly decode: (raw: unknown) => T;
  readonly #at: string;
  readonly #header: Header;
  #id: number;

  /** @internal */
  constructor(execution: Execution, header: Header, at: string, decode: (raw: unknown, id: number) => T, body?: Body) {
    this.execution = execution;
    this.#id = execution.command(execution.current(at), header, at, body);
    this.decode = (raw) => decode(raw, this.#id);
    this.#header = header;
    this.#at = at;
  }

  /** @internal If a failed Promise.all has canceled the wait for a message, code that still has the future gets a new one. */
  get id(): number {
    const { execution } = this;
    if (execution.isWithdrawn(this.#id)) this.#id = execution.command(execution.current(this.#at), this.#header, this.#at);
    return this.#id;
  }

  /** The host learns only now that the code waits, because a future that nobody awaits takes no message. */
  then<A = T, B = never>(onValue?: Then<T, A>, onError?: Then<unknown, B>): Promise<A | B> {
    const { execution, id, decode } = this;
    return execution.wait(execution.current(this.#at), { op: "await", of: [id] }, this.#at, { decode, beside: true }).result.then(onValue, onError);
  }

  /** Cancels the work. A step that still succeeds has its result. */
  cancel(): void {
    const at = here();
    this.execution.command(this.execution.current(at), { op: "cancel", of: [this.id] }, at);
  }

  /** @internal Waits at once, as a call does. */
  awaited(at: string, header?: object): Promise<T> {
    return waitFor(this.execution, { op: "await", of: [this.id], ...header }, at, { decode: this.decode });
  }
}

/** Sends a command that waits. The code must await it in the same step. */
export function waitFor<T = void>(execution: Execution, header: Header, at: string, options?: WaitOptions<T>): Promise<T> {
  return mustAwait(execution, at, execution.wait(execution.current(at), header, at, options).result);
}

export function mustAwait<T>(execution: Execution, at: string, result: Promise<T>): Promise<T> {
  return new Wait(result, execution.demand(at, "this is not awaited at once; await it here or in Promise.all, or use start, receive or o.timer to await it later"));
}

/** Runs a function beside its caller. The code must await it before the block returns. */
export function branch<T>(block: Block, at: string, fn: () => T | PromiseLike<T>): Promise<T> {
  const { execution, branches } = block;
  const result = (async () => await fn())();
  const entry = { at };
  const check = () => {
    if (!execution.stepping) execution.waitedForRealWork(at);
  };
  branches.add(entry);
  nodeOf(result).isBranch = true;
  result.then(check, (error: unknown) => {
    check();
    execution.parkIfBug(error);
  });
  return new Wait(result, () => void branches.delete(entry));
}

/** Returns the execution of the first argument of a step, which untyped code easily forgets. */
export function executionOf(o: { execution: Execution } | undefined): Execution {
  if (o?.execution) return o.execution;
  throw new TypeError("the first argument must be the orchestration, as in Charge.call(o, input)");
}

/** Returns the numbers of futures. */
export function idsOf(block: Block, futures: readonly Future<unknown>[], at: string): number[] {
  return block.execution.orPark(at, () => futures.map((future) => {
    if (future instanceof Future && future.execution === block.execution) return future.id;
    throw new TypeError("this needs futures of this run; use start, receive or o.timer instead of call, wait or o.sleep");
  }));
}

/** A promise that notices when it is awaited. A native one does not. */
class Wait<T> implements Promise<T> {
  readonly [Symbol.toStringTag] = "Promise";
  readonly #result: Promise<T>;
  readonly #onAwait: () => void;

  constructor(result: Promise<T>, onAwait: () => void) {
    this.#result = result;
    this.#onAwait = onAwait;
  }

  then<A = T, B = never>(onValue?: Then<T, A>, onError?: Then<unknown, B>): Promise<A | B> {
    this.#onAwait();
    return this.#result.then(onValue, onError);
  }

  catch<B = never>(onError?: Then<unknown, B>): Promise<T | B> {
    return this.then(undefined, onError);
  }

  finally(onEnd?: (() => void) | null): Promise<T> {
    return this.then().finally(onEnd);
  }
}
