import type { Action, Activity, Orchestrator } from "./actions.ts";
import type { EntityRef } from "./entities.ts";
import { Block, type Execution } from "./execution.ts";
import type { Header } from "./frames.ts";
import { branch, Future, idsOf, mustAwait, waitFor } from "./future.ts";
import { ambient } from "./promises.ts";
import type { Duration } from "./options.ts";
import { type MaybeSchema, type Schema, type Sent, toJson } from "./schema.ts";
import { here } from "./site.ts";

/** The function of a block. The steps that it starts belong to the block, whichever `o` they use. */
export type BlockFunction<T> = (o: Orchestration) => T | PromiseLike<T>;

/** What the activity that lists a batch returns. Without `next`, the list ends. */
export interface Page<Item, Cursor> {
  items?: readonly Item[] | undefined;
  next?: Cursor | undefined;
}

export interface BatchOptions<Cursor> {
  /** How many items run at a time. */
  limit: number;
  /** The first cursor. */
  from?: Cursor;
  /** How many items may fail. */
  tolerate?: number;
}

export interface BatchReport {
  done: number;
  failed: number;
}

export interface TimerOptions {
  /** Names the timer in the status and the history. */
  name?: string;
}

export type Log = Record<"debug" | "info" | "warn" | "error", (message: string, fields?: Record<string, unknown>) => void>;

/** The first argument of an orchestrator. */
export class Orchestration {
  /** @internal */
  readonly execution: Execution;
  readonly #block: Block;

  /** @internal */
  constructor(block: Block) {
    this.#block = block;
    this.execution = block.execution;
  }

  get instanceId(): string {
    return this.execution.info.instanceId;
  }

  get executionId(): string {
    return this.execution.info.executionId;
  }

  get taskHub(): string {
    return this.execution.info.taskHub;
  }

  get version(): string {
    return this.execution.info.version ?? "";
  }

  /** The parent, if the run is a child. */
  get parent(): { instanceId: string; name: string } | undefined {
    return this.execution.info.parent;
  }

  get tags(): Record<string, string> {
    return { ...this.execution.info.tags };
  }

  /** A logger that is silent on replay. */
  get log(): Log {
    const level = (name: string) => (message: string, fields?: Record<string, unknown>) => {
      this.#tell({ op: "log", name }, here(), JSON.stringify({ message, fields }, loggable));
    };
    return { debug: level("debug"), info: level("info"), warn: level("warn"), error: level("error") };
  }

  /** The time, which is the same in each replay. */
  now(): Date {
    return new Date(this.execution.now(here()));
  }

  newId(): Promise<string> {
    return waitFor(this.execution, { op: "newId" }, here(), { decode: String });
  }

  /** A number from 0 to 1, which is the same in each replay. */
  random(): Promise<number> {
    return waitFor(this.execution, { op: "random" }, here(), { decode: Number });
  }

  sleep(duration: Duration, options?: TimerOptions): Promise<void> {
    const at = here();
    return this.#timer(duration, options, at).awaited(at);
  }

  timer(duration: Duration, options?: TimerOptions): Future<void> {
    return this.#timer(duration, options, here());
  }

  /** Waits for a condition on your variables. */
  waitUntil(ready: () => boolean): Promise<void> {
    const at = here();
    const { execution } = this;
    const block = execution.current(at);
    const holds = () => execution.orPark(at, () => {
      const verdict: unknown = execution.onlyReading(block, ready);
      if (verdict instanceof Promise) throw new TypeError("a condition must not be async");
      return Boolean(verdict);
    });
    // Other code can run between the step that meets the condition and the one that resumes the wait.
    const wait = (): Promise<void> => {
      const { id, result } = execution.wait(block, { op: "until" }, at);
      execution.watch(id, block, holds);
      return result.then(() => (holds() ? undefined : wait()));
    };
    return mustAwait(execution, at, wait());
  }

  /** Returns the index of the future that ends first, and cancels the others. Await the winner for its result. */
  race(futures: readonly Future<unknown>[]): Promise<number> {
    return this.#waitForFutures("race", futures, here(), Number);
  }

  /** Is `race`, but cancels nothing. */
  first(futures: readonly Future<unknown>[]): Promise<number> {
    return this.#waitForFutures("first", futures, here(), Number);
  }

  /** Waits for all futures, even if some fail, and then throws their joined errors. */
  all<const F extends readonly Future<unknown>[]>(futures: F): Promise<{ -readonly [K in keyof F]: Awaited<F[K]> }> {
    const list = [...futures];
    return this.#waitForFutures("all", list, here(), (raw) => decodeAll(list, raw) as never);
  }

  /** Waits for a future. After the time limit, it cancels the future and throws Timeout. */
  withTimeout<T>(duration: Duration, future: Future<T>): Promise<T> {
    const at = here();
    idsOf(this.execution.current(at), [future], at);
    return future.awaited(at, { duration: required(duration) });
  }

  /** Is `all` for a list of items, of which at most `limit` are under way at a time. */
  map<Item, T>(items: readonly Item[], limit: number, start: (item: Item, index: number) => Future<T>): Promise<T[]> {
    const at = here();
    const { execution } = this;
    const block = execution.current(at);
    const list = [...items];
    const futures: Future<T>[] = [];
    const { id, result } = execution.wait(block, { op: "map", count: list.length, limit }, at, { decode: (raw) => decodeAll(futures, raw) });
    execution.callbacks.set(id, ({ header: { index = 0 } }) => {
      const future = ambient.run(block, start, list[index] as Item, index);
      futures[index] = future;
      return { id: idsOf(block, [future], at)[0] };
    });
    return mustAwait(execution, at, result);
  }

  /** Runs `each` for a list of any size, which the activity `list` returns page by page. */
  batch<Cursor extends MaybeSchema, Item extends Schema>(
    list: Activity<Cursor, Schema<Page<Sent<NoInfer<Item>>, Sent<NoInfer<Cursor>>>, unknown>>,
    each: Action<Item, MaybeSchema>,
    { limit, from, tolerate }: BatchOptions<Sent<Cursor>>,
  ): Promise<BatchReport> {
    const at = here();
    const body = this.execution.orPark(at, () => list.input.encode(from));
    const header = { op: "batch", list: list.target, target: each.target, limit, tolerate };
    return waitFor(this.execution, header, at, { body, decode: (raw) => raw as BatchReport });
  }

  /** Runs a function as a scope, which `cancel` of its argument cancels. */
  scope<T>(fn: BlockFunction<T>): Promise<T> {
    return runBlock(this.execution, { kind: "scope" }, here(), fn);
  }

  /** Runs a function as a scope. After the time limit, it cancels the scope and throws Timeout. */
  within<T>(duration: Duration, fn: BlockFunction<T>): Promise<T> {
    return runBlock(this.execution, { kind: "within", duration: required(duration) }, here(), fn);
  }

  /** Runs a function that no cancellation reaches, such as a cleanup. */
  shielded<T>(fn: BlockFunction<T>): Promise<T> {
    return runBlock(this.execution, { kind: "shielded" }, here(), fn);
  }

  /** Gives the run's place in its queue up while the function runs. */
  withoutPlace<T>(fn: BlockFunction<T>): Promise<T> {
    return runBlock(this.execution, { kind: "withoutPlace" }, here(), fn);
  }

  /** Locks entities while the function runs, so that only its operations run on them. */
  critical<T>(entities: readonly EntityRef[], fn: BlockFunction<T>, options: { enterWithin?: Duration } = {}): Promise<T> {
    const locks = entities.map(({ entity, key }) => ({ entity: entity.name, key }));
    return runBlock(this.execution, { kind: "critical", entities: locks, duration: options.enterWithin }, here(), fn);
  }

  /** Starts a function beside the code that follows. Await its result before the block returns. */
  go<T>(fn: () => T | PromiseLike<T>): Promise<T> {
    const at = here();
    return branch(this.execution.current(at), at, fn);
  }

  /** Runs a function until the other work of its scope has finished, and then cancels it. Any other failure of it is a bug. */
  background(fn: BlockFunction<unknown>): void {
    beginBlock(this.execution, { kind: "background" }, here(), fn).catch(() => undefined); // the host judges the error
  }

  /** Cancels the scope whose function has got this `o`. */
  cancel(): void {
    const at = here();
    this.execution.current(at);
    this.execution.command(this.#block, { op: "cancel" }, at);
  }

  /** Is false in runs that passed this line before the patch existed, and true in all others. */
  patched(name: string): Promise<boolean> {
    return waitFor(this.execution, { op: "patched", name }, here(), { decode: Boolean });
  }

  /** Reports whether the run has passed this line before, and began this step next. It repairs a change that had no patch. */
  recorded(step: Activity<MaybeSchema, MaybeSchema> | Orchestrator<MaybeSchema, MaybeSchema>): Promise<boolean> {
    return waitFor(this.execution, { op: "recorded", target: step.target }, here(), { decode: Boolean });
  }

  deprecatePatch(name: string): Promise<void> {
    return waitFor(this.execution, { op: "deprecatePatch", name }, here());
  }

  /** Reports whether the history has become long. */
  shouldContinueAsNew(): Promise<boolean> {
    return waitFor(this.execution, { op: "shouldContinueAsNew" }, here(), { decode: Boolean });
  }

  setCustomStatus(status: unknown): void {
    const at = here();
    this.#tell({ op: "status" }, at, this.execution.orPark(at, () => toJson(status, "the custom status")));
  }

  setTag(name: string, value: string): void {
    this.#tell({ op: "tag", name }, here(), JSON.stringify(value));
    this.execution.info.tags = { ...this.execution.info.tags, [name]: value };
  }

  deleteTag(name: string): void {
    this.#tell({ op: "tag", name }, here());
    Reflect.deleteProperty(this.execution.info.tags ?? {}, name);
  }

  #tell(header: Header, at: string, body?: string): void {
    this.execution.command(this.execution.current(at), header, at, body);
  }

  #timer(duration: Duration, options: TimerOptions | undefined, at: string): Future<void> {
    return new Future(this.execution, { op: "timer", duration: required(duration), name: options?.name }, at, () => undefined);
  }

  #waitForFutures<T>(op: string, futures: readonly Future<unknown>[], at: string, decode: (raw: unknown) => T): Promise<T> {
    return waitFor(this.execution, { op, of: idsOf(this.execution.current(at), futures, at) }, at, { decode });
  }
}

type BlockHeader = { kind: string } & Record<string, unknown>;

export function runBlock<T>(execution: Execution, header: BlockHeader, at: string, fn: (o: Orchestration) => T | PromiseLike<T>): Promise<T> {
  return mustAwait(execution, at, beginBlock(execution, header, at, fn));
}

function beginBlock<T>(execution: Execution, header: BlockHeader, at: string, fn: BlockFunction<T>): Promise<T> {
  const outer = execution.current(at);
  let value: T;
  const { id, result } = execution.wait(outer, { op: "block", ...header }, at, { decode: () => value });
  const block = new Block(execution, id, header.kind === "critical" ? id : outer.section);
  execution.callbacks.set(id, () => {
    execution.enter(block, at, () => fn(new Orchestration(block)), (returned) => void (value = returned));
    return undefined;
  });
  return result;
}

/** Without a duration, the host would not wait, or set no limit. It refuses this text. */
function required(duration: Duration | undefined): string | number {
  return duration ?? "undefined";
}

function decodeAll<T>(futures: readonly Future<T>[], raw: unknown): T[] {
  return futures.map((future, i) => future.decode((raw as unknown[])[i]));
}

function loggable(_key: string, value: unknown): unknown {
  return typeof value === "bigint" || value instanceof Error ? String(value) : value;
}
