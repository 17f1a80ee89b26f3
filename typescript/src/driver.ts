import { type OrchestrationContext, Task, TaskFailedError, type TaskOptions } from "@microsoft/durabletask-js";
import { RunCanceled } from "./outcomes.ts";
import type { Repairs } from "./repairs.ts";
import type { Steps } from "./steps.ts";
import { catchUp, isDue, isIdle, outcomesOf, Until } from "./tasks.ts";
import { wrapStatus } from "./turn.ts";

type Code = AsyncGenerator<unknown, unknown> | Generator<unknown, unknown>;

const drivers = new WeakMap<OrchestrationContext, Driver>();

/** Stands between the SDK and the code of an orchestrator for one turn. It decides what each yield gives or throws. */
export class Driver {
  /** Calls that the code has made without yield*, with their names. */
  readonly dropped = new Map<object, string>();
  /** The tasks whose outcomes the code has got. */
  readonly seen = new WeakSet<Task<unknown>>();
  readonly hasDescriptor: boolean;
  /** False for a run that began without a descriptor. */
  readonly hasEdition: boolean;
  /** Each call gets these tags. */
  tags: Record<string, string> = {};
  readonly #o: OrchestrationContext;
  readonly #repairs: Repairs;
  /** Undefined once the code has got it. */
  #cancellation: Task<unknown> | undefined;
  #labels = 0;

  constructor(o: OrchestrationContext, repairs: Repairs, hasDescriptor: boolean) {
    this.#o = o;
    this.#repairs = repairs;
    this.hasDescriptor = hasDescriptor;
    this.hasEdition = hasDescriptor && claimEdition(o);
    if (this.hasEdition) this.#cancellation = o.waitForExternalEvent("reprise.cancel");
    const callActivity = o.callActivity.bind(o);
    const callChild = o.callSubOrchestrator.bind(o);
    o.callActivity = (name, input, options) => callActivity(name, input, this.#admit(options));
    o.callSubOrchestrator = (name, input, options) => callChild(name, input, this.#admit(options));
    drivers.set(o, this);
  }

  /** Returns undefined on a worker of the SDK itself. */
  static of(o: OrchestrationContext): Driver | undefined {
    return drivers.get(o);
  }

  async *run(begin: () => unknown): Steps<unknown> {
    const begun = await begin();
    const output = isCode(begun) ? yield* this.#drive(begun) : begun;
    this.refuseDropped();
    return output;
  }

  /** Returns a text that is unique in the run, and the same in each replay. */
  newLabel(): string {
    return String(++this.#labels);
  }

  refuseDropped(): void {
    const [name] = this.dropped.values();
    this.dropped.clear();
    if (name !== undefined && this.#mayRepair()) {
      throw new TypeError(`${name} has not run: write "yield*" before it, not "await" or "yield", in an "async function*"`);
    }
  }

  async *#drive(code: Code): Steps<unknown> {
    let next = await code.next();
    for (let afterValue = false; !next.done; ) {
      let outcome: unknown;
      try {
        outcome = yield* this.#outcome(next.value, afterValue);
        afterValue = true;
      } catch (error) {
        outcome = error;
        afterValue = false;
      }
      next = await (afterValue ? code.next(outcome) : code.throw(outcome));
    }
    return next.value;
  }

  async *#outcome(yielded: unknown, afterValue: boolean): Steps<unknown> {
    const task = await yielded; // as an async function* does
    this.refuseDropped();
    if (!isTask(task)) return yield task as Task<unknown>; // the SDK fails the run
    // If the yield before gave a value, SDK 0.4.0 takes a task that has already failed for a success.
    if (task.isFailed && afterValue && !this.#mayRepair()) return undefined;
    const over = new Until(() => this.#hasEnded(task) || (this.#isCanceled() && isIdle(this.#o, task)));
    if (!over.isComplete) yield over;
    if (!task.isComplete) throw this.#takeCancellation();
    for (const each of outcomesOf(task)) this.seen.add(each);
    // The code will clean up after this failure. A cancellation that came later would refuse its first step.
    if (task.isFailed && this.#isCanceled()) throw this.#takeCancellation(task.getException());
    if (task.isFailed) throw task.getException();
    return task.result;
  }

  #hasEnded(task: Task<unknown>): boolean {
    if (!task.isComplete && isDue(task) && this.#mayRepair()) catchUp(task);
    return task.isComplete;
  }

  /** Returns the options of a call, or throws if it must not begin. */
  #admit(options: TaskOptions | undefined): TaskOptions {
    this.refuseDropped();
    if (this.#isCanceled()) throw this.#takeCancellation();
    return { ...options, tags: { ...options?.tags, ...this.tags } };
  }

  #mayRepair(): boolean {
    return this.hasEdition || this.#repairs.apply();
  }

  #isCanceled(): boolean {
    return this.#cancellation?.isComplete === true && !this.tags["reprise.shielded"];
  }

  #takeCancellation(cause?: Error): Error {
    const { reason, timeout } = this.#cancellation?.result as { reason?: string; timeout?: boolean };
    this.#cancellation = undefined;
    return cause && isNotUndone(cause) ? cause : new RunCanceled(reason, timeout, cause && { cause });
  }
}

/** A new run claims edition 2 in a wrapper around its custom status. The server confirms that with an event in each replay. */
function claimEdition(o: OrchestrationContext): boolean {
  if (o.isReplaying && o.waitForExternalEvent("reprise.edition").result !== 2) return false;
  wrapStatus(o, "reprise.edition", () => 2);
  return true;
}

/** A child that could not undo its steps fails its parent, too, even in a cancellation. */
function isNotUndone(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.some(isNotUndone);
  return error instanceof TaskFailedError && error.details.errorType === "CompensationError";
}

function isTask(value: unknown): value is Task<unknown> {
  return value instanceof Task;
}

function isCode(value: unknown): value is Code {
  const code = value as Partial<Code> | null | undefined;
  return typeof code?.next === "function" && typeof code.throw === "function";
}
