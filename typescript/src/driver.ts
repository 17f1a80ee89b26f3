import { type OrchestrationContext, Task, TaskFailedError, type TaskOptions, TimerTask } from "@microsoft/durabletask-js";
import { Inbox } from "./inbox.ts";
import { Order } from "./order.ts";
import { keepUnknown, RunCanceled } from "./outcomes.ts";
import { Repairs } from "./repairs.ts";
import type { Scope } from "./scope.ts";
import type { Steps } from "./steps.ts";
import { catchUp, isDue, isIdle, lastAction, onCancel, outcomesOf, Until, winnersOf } from "./tasks.ts";
import { endQuietly, type Turn, wrapStatus } from "./turn.ts";

type Code = AsyncGenerator<unknown, unknown> | Generator<unknown, unknown>;

const drivers = new WeakMap<OrchestrationContext, Driver>();

/** A loop that catches each refusal would never let the turn end. */
const maxRefusals = 1000;

/** Stands between the SDK and the code of an orchestrator for one turn. It decides what each yield gives or throws. */
export class Driver {
  /** Calls that the code has made without yield*, with their names. */
  readonly dropped = new Map<object, string>();
  /** The sagas whose functions run. */
  readonly scopes = new Set<Scope>();
  /** The calls and timers that the server shall cancel, by the IDs of their actions. */
  readonly unwanted = new Map<number, Task<unknown>>();
  /** By label: false while a saga may still undo, and true in the turn of its success. The server names steps to check by it. */
  readonly sagas = new Map<string, boolean>();
  readonly hasDescriptor: boolean;
  /** False for a run that began without a descriptor. */
  readonly hasEdition: boolean;
  /** Each call gets these tags. */
  tags: Record<string, string> = {};
  readonly #o: OrchestrationContext;
  readonly #turn: Turn;
  /** By action; undefined until an undo needs one. */
  #inputs: Map<number, string> | undefined;
  readonly #repairs: Repairs;
  /** Undefined without an edition. */
  readonly #order: Order | undefined;
  /** Likewise. */
  readonly #inbox: Inbox | undefined;
  #wasCanceled = false;
  /** Undefined once the code has got it outside of sagas. */
  #cancellation: Task<unknown> | undefined;
  #canceledInSaga = false;
  /** Fails the run, even if the code catches it. */
  #fatal: Error | undefined;
  /** Since the last wait. */
  #refusals: Error[] = [];
  #labels = 0;

  constructor(o: OrchestrationContext, turn: Turn, hasDescriptor: boolean) {
    this.#o = o;
    this.#turn = turn;
    this.#repairs = new Repairs(o, turn);
    this.hasDescriptor = hasDescriptor;
    this.hasEdition = hasDescriptor && claimEdition(o, () => this.#report());
    if (this.hasEdition) this.#cancellation = o.waitForExternalEvent("reprise.cancel");
    this.#order = this.hasEdition ? new Order(turn.history) : undefined;
    this.#inbox = this.#order && new Inbox(o, turn.history, this.#order);
    this.#intercept(o);
    drivers.set(o, this);
  }

  /** Returns undefined on a worker of the SDK itself. */
  static of(o: OrchestrationContext): Driver | undefined {
    return drivers.get(o);
  }

  async *run(begin: () => unknown): Steps<unknown> {
    try {
      const begun = await this.#runCode(begin);
      const output = isCode(begun) ? yield* this.#drive(begun) : begun;
      this.refuseMistakes();
      return output;
    } catch (error) {
      if (!(error instanceof RunCanceled && this.#wasCanceled)) throw error;
      endQuietly(this.#o, error);
      return undefined;
    }
  }

  /** Returns a text that is unique in the run, and the same in each replay. */
  newLabel(): string {
    return String(++this.#labels);
  }

  /** Returns the JSON with which the step of a saga has run: empty for no input, and undefined if the history lacks it. */
  recordedInput(action: number): string | undefined {
    this.#inputs ??= new Map(
      this.#turn.history().flatMap((event) => {
        const input = event.getTaskscheduled()?.getInput() ?? event.getSuborchestrationinstancecreated()?.getInput();
        return input ? [[event.getEventid(), input.getValue()] as const] : [];
      }),
    );
    return this.#inputs.get(action);
  }

  /** Throws if the code has made a mistake. Shielded clean-up goes on after an earlier one. */
  refuseMistakes(): void {
    const mistake = this.#mistake();
    if (mistake) throw mistake;
  }

  /** Call it when a saga has failed. If that has got the cancellation, the code around it may now clean up. */
  leaveFailed(scope: Scope): void {
    this.scopes.delete(scope);
    this.dropped.clear(); // these must not stop the undos
    if (this.scopes.size === 0 && this.#canceledInSaga) this.#cancellation = undefined;
  }

  get isShielded(): boolean {
    return "reprise.shielded" in this.tags;
  }

  /** True if the next step or wait throws the cancellation. */
  get isCanceled(): boolean {
    return this.#cancellation?.isComplete === true && !this.isShielded;
  }

  /** Returns what the server needs to know after the turn. */
  #report(): object {
    const cancel = [...this.unwanted].filter(([, task]) => !task.isComplete).map(([action]) => action);
    const unread = [...(this.#inbox?.unread().keys() ?? [])];
    return { sagas: Object.fromEntries(this.sagas), ...(cancel.length > 0 && { cancel }), ...(unread.length > 0 && { unread }) };
  }

  #intercept(o: OrchestrationContext): void {
    const timer = o.createTimer.bind(o);
    const [activity, child, continueAsNew] = [o.callActivity.bind(o), o.callSubOrchestrator.bind(o), o.continueAsNew.bind(o)];
    const edition = this.hasEdition ? { "reprise.edition": "2" } : undefined;
    // The literal gives the functions their names. Without these, the SDK cannot report that code does not fit a history.
    Object.assign(o, {
      callActivity: (name, input, options) => this.#call(input, options, (tags) => activity(name, input, { ...options, tags: { ...tags, ...edition } })),
      callSubOrchestrator: (name, input, options) => this.#call(input, options, (tags) => child(name, input, { ...options, tags })),
      createTimer: (fireAt) => {
        const [task, action] = [timer(fireAt), lastAction(o)];
        this.#order?.add(task, { action });
        if (this.hasEdition) onCancel(o, task, () => o.isReplaying || this.unwanted.set(action, task));
        return task;
      },
      continueAsNew: (input, keepEvents = this.hasDescriptor) => {
        if (this.scopes.size > 0) throw this.#misuse("continueAsNew would end the run before its saga: call it after Saga.run");
        this.refuseMistakes();
        if (this.isCanceled) throw this.#takeCancellation();
        continueAsNew(input, keepEvents);
      },
    } satisfies Partial<OrchestrationContext>);
    const operation = o.entities.callEntity.bind(o.entities);
    o.entities.callEntity = <T>(...args: Parameters<typeof operation>) => {
      const task = operation<T>(...args);
      this.#order?.add(task, { action: lastAction(o) });
      return task;
    };
  }

  async *#drive(code: Code): Steps<unknown> {
    let next = await this.#runCode(() => code.next());
    for (let afterValue = false; !next.done; ) {
      let outcome: unknown;
      try {
        outcome = yield* this.#outcome(next.value, afterValue);
        afterValue = true;
      } catch (error) {
        outcome = error;
        afterValue = false;
      }
      if (this.#refusals.length > maxRefusals) {
        this.#fatal ??= this.#refusals[0];
        this.#refusals = [];
        next = await this.#runCode(() => code.return(undefined)); // no catch can stop this
      } else {
        next = await this.#runCode(() => (afterValue ? code.next(outcome) : code.throw(outcome)));
      }
    }
    return next.value;
  }

  async #runCode<T>(code: () => T): Promise<Awaited<T>> {
    if (this.#inbox) this.#inbox.codeRuns = true;
    try {
      return await code();
    } finally {
      if (this.#inbox) this.#inbox.codeRuns = false;
    }
  }

  async *#outcome(yielded: unknown, afterValue: boolean): Steps<unknown> {
    const task = await yielded; // as an async function* does
    const mistake = this.#mistake();
    if (mistake) throw this.#refuse(mistake);
    if (!isTask(task) && this.hasEdition) throw this.#misuse(`"yield" got no task: write "yield*" before the call of an "async function*"`);
    if (!isTask(task)) return yield task as Task<unknown>; // the SDK fails the run
    // If the yield before gave a value, SDK 0.4.0 takes a task that has already failed for a success.
    if (task.isFailed && afterValue && !this.#mayRepair()) return undefined;
    const over = new Until(() => this.#hasEnded(task) || (this.isCanceled && isIdle(this.#o, task)));
    if (!over.isComplete) {
      const lost = this.#failedWinner();
      if (lost && !this.isShielded && isIdle(this.#o, task)) throw this.#refuse(lost);
      this.#refusals = [];
      yield over;
    }
    if (task.isComplete) this.#order?.settle(task);
    if (!task.isComplete || (this.isCanceled && this.#endsByWait(task))) throw this.#refuse(this.#takeCancellation());
    for (const scope of this.scopes) {
      for (const each of outcomesOf(task)) scope.see(each);
      for (const each of winnersOf(task)) if (each.isFailed && scope.unseen.has(each)) scope.failedWinners.add(each);
    }
    // The code will clean up after this failure. A cancellation that came later would refuse its first step.
    if (task.isFailed && this.isCanceled) throw this.#takeCancellation(task.getException());
    if (task.isFailed) throw task.getException();
    for (const each of winnersOf(task)) this.#inbox?.see(each);
    return task.result;
  }

  /** Reports whether the code would get nothing but timers and new events. It must always get the outcome of a step. */
  #endsByWait(task: Task<unknown>): boolean {
    const winners = winnersOf(task);
    return winners.length > 0 && winners.every((each) => each instanceof TimerTask || this.#inbox?.holdsUnread(each));
  }

  #hasEnded(task: Task<unknown>): boolean {
    if (!task.isComplete && isDue(task) && this.#mayRepair()) catchUp(task);
    return task.isComplete;
  }

  /** Begins a call, or throws if it must not begin. */
  #call<T>(input: unknown, options: TaskOptions | undefined, begin: (tags: Record<string, string>) => Task<T>): Task<T> {
    const objection = this.#objection(options);
    if (objection) {
      this.#refuse(objection);
      if (this.#refusals.length <= maxRefusals) throw objection;
      return new Until(() => true) as Task<T>; // #drive ends the code when it yields this
    }
    const task = begin({ ...options?.tags, ...this.tags });
    if (options?.retry) keepUnknown(task);
    this.#order?.add(task, { action: lastAction(this.#o) });
    for (const scope of this.scopes) scope.calls.set(task, { action: lastAction(this.#o), input, shielded: this.isShielded });
    return task;
  }

  #objection(options: TaskOptions | undefined): Error | undefined {
    if (options?.retry && this.hasEdition) {
      return this.#misuse(`the option "retry" would start a canceled step again: give an Activity "attempts", or write a loop`);
    }
    const mistake = this.#mistake();
    if (mistake || this.isShielded) return mistake;
    if (this.isCanceled) return this.#takeCancellation();
    return this.#failedWinner();
  }

  #failedWinner(): Error | undefined {
    return [...this.scopes].flatMap((scope) => [...scope.failedWinners])[0]?.getException();
  }

  #mistake(): Error | undefined {
    const [name] = this.dropped.values();
    this.dropped.clear();
    if (name !== undefined && this.#mayRepair()) {
      return this.#misuse(`${name} has not run: write "yield*" before it, not "await" or "yield", in an "async function*"`);
    }
    return this.isShielded ? undefined : this.#fatal;
  }

  #misuse(message: string): Error {
    const error = new TypeError(message);
    this.#fatal ??= error;
    return error;
  }

  #refuse(error: Error): Error {
    this.#refusals.push(error);
    return error;
  }

  #mayRepair(): boolean {
    return this.hasEdition || this.#repairs.apply();
  }

  #takeCancellation(cause?: Error): Error {
    const { reason, timeout } = this.#cancellation?.result as { reason?: string; timeout?: boolean };
    this.#wasCanceled = true;
    if (this.scopes.size > 0) this.#canceledInSaga = true;
    else this.#cancellation = undefined;
    return cause && isNotUndone(cause) ? cause : new RunCanceled(reason, timeout, cause && { cause });
  }
}

/** A new run claims edition 2 in a wrapper around its custom status. The server confirms that with an event in each replay. */
function claimEdition(o: OrchestrationContext, report: () => object): boolean {
  if (o.isReplaying && o.waitForExternalEvent("reprise.edition").result !== 2) return false;
  wrapStatus(o, () => ({ "reprise.edition": 2, ...report() }));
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
