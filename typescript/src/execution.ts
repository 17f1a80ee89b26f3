// One run of an orchestrator, in lock step with the host. Each fact opens a step, in which the code runs until nothing of it is
// ready. The step's commands go to the host together, or not at all if the step has met a bug.
import { bugOf, failureOf, failureOrBug, isDeliberate, stepError, unfitOrBug } from "./errors.ts";
import { type Body, encodeFrame, type Failure, type Frame, type Header, parseBody } from "./frames.ts";
import { ambient } from "./guards.ts";
import { checkJson, type Codec, type MaybeSchema } from "./schema.ts";

export interface RunInfo {
  instanceId: string;
  executionId: string;
  taskHub: string;
  version?: string;
  parent?: { instanceId: string; name: string };
  tags?: Record<string, string>;
}

/** The run itself, or a function in it that the host runs as a scope, a saga or the like. */
export interface Block {
  readonly execution: Execution;
  readonly id: number;
  /** The number of the critical section around it. */
  readonly section?: number | undefined;
  /** Counts the calls of Promise.all that have failed, and still have pending cases. The block may end without these. */
  abandoned?: number;
}

/** A command that the host will resume. */
interface Waiting {
  block: Block;
  at: string;
  /** Its block may end without it. */
  optional: boolean;
  decode(raw: unknown): unknown;
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

export interface WaitOptions<T> {
  body?: Body;
  decode?: (raw: unknown) => T;
  optional?: boolean;
}

/** What the step says in its idle frame. */
interface Answer {
  id?: number;
  err?: Failure;
  body?: Body;
}

/** A function of the code that the host can call, with the fact that asks for it. */
type Callback = (fact: Frame) => Answer | undefined;

const notDurable = "an orchestrator must not wait for real I/O, a real timer or a promise of its own; use an activity, o.sleep or o.waitUntil";

export class Execution {
  info: RunInfo;
  readonly root: Block = { execution: this, id: 0 };
  /** The functions of blocks, maps and handlers, by the number of their command. */
  readonly callbacks = new Map<number, Callback>();
  /** The values that the code expects, by kind and name. */
  readonly messages = new Map<string, Codec<MaybeSchema>>();
  stepping = false;

  readonly #to: number;
  #now = 0;
  #lastId = 0;
  #lastAt = "";
  readonly #waits = new Map<number, Waiting>();
  readonly #conditions = new Map<number, { block: Block; ready: () => boolean }>();
  /** Each block that has begun and not returned, except the run itself, accounts for one of the waits. */
  #openBlocks = 0;
  #ended = false;

  #commands: Buffer[] = [];
  #answer: Answer = {};
  #readOnly = false;
  #toldOfNow = false;
  #succeeded = false;

  #bug: Failure | undefined;
  /** The bugs that the step has, unless the code makes up for them before it is idle. */
  readonly #demands = new Set<Failure>();
  readonly #unhandled = new Map<object, unknown>();
  #realWorkAt: string | undefined;

  constructor(to: number, info: RunInfo) {
    this.#to = to;
    this.info = info;
  }

  /** Opens the step for a fact. start is the orchestrator, for the fact "run". */
  begin(fact: Frame, start?: () => void): void {
    const { op, id = 0, now = this.#now, info } = fact.header;
    if (info) this.info = info as RunInfo; // a fork begins
    this.#now = now;
    this.#toldOfNow = false;
    this.stepping = true;
    try {
      if (start) start();
      else if (op === "resume") this.#resume(id, fact);
      else this.#answer = known(this.callbacks.get(id), id)(fact) ?? {};
    } catch (error) {
      this.#bug ??= bugOf(error);
    }
  }

  /** Closes the step, when its microtasks have run. */
  settle(): void {
    for (const [id, { block, ready }] of this.#conditions) {
      try {
        if (!this.onlyReading(block, ready)) continue;
        this.#conditions.delete(id);
        this.command(block, { op: "met", of: [id] }, this.#waits.get(id)?.at ?? "");
      } catch (error) {
        this.#bug ??= bugOf(error);
      }
    }
    this.stepping = false;
    this.#bug ??= this.#demands.values().next().value;
    if (!this.#ended && !this.#answer.err?.unfit && this.#waits.size <= this.#openBlocks) this.waitedForRealWork();
  }

  /** Returns the frames of the step. Call it after Node.js has reported the step's unhandled rejections. */
  finish(): Buffer[] {
    if (this.#succeeded && this.#unhandled.size > 0) {
      const error = this.#unhandled.values().next().value;
      const at = bugOf(error).at ?? this.#lastAt;
      this.park(at, `a function has failed, and nothing has awaited it: ${failureOf(error).message}`);
    }
    const { id, err, body }: Answer = this.#bug ? { err: this.#bug } : this.#answer;
    const frames = this.#bug ? [] : this.#commands;
    frames.push(encodeFrame({ op: "idle", to: this.#to, id, err }, body));
    if (this.#bug) { // if an operator lets the run fail, the functions of onFailure must still run
      this.#bug = undefined;
      this.#demands.clear();
      this.#conditions.clear();
      this.#ended = true;
    }
    this.#commands = [];
    this.#answer = {};
    this.#succeeded = false;
    return frames;
  }

  /** Returns the block of the running code. */
  current(at: string): Block {
    const block = ambient.getStore();
    if (this.stepping && block?.execution === this) return block;
    if (block?.execution !== this) throw new TypeError(`${at}: this orchestration is used outside of its orchestrator`);
    this.waitedForRealWork(at);
    throw new TypeError(this.#bug?.message);
  }

  now(at: string): number {
    const block = this.current(at);
    if (!this.#toldOfNow && !this.#readOnly) {
      this.#toldOfNow = true;
      this.command(block, { op: "now" }, at);
    }
    return this.#now;
  }

  /** Adds a command to the step, and returns its number. */
  command(block: Block, header: Header, at: string, body?: Body): number {
    if (this.#readOnly && header.op !== "log") throw new TypeError(`${at}: a query, a check or a condition must only read`);
    this.orPark(at, () => checkJson(header, "an option"));
    const id = ++this.#lastId;
    this.#commands.push(encodeFrame({ ...header, to: this.#to, id, in: block.id, at }, body));
    this.#lastAt = at;
    return id;
  }

  /** Adds a command that waits. */
  wait<T>(block: Block, header: Header, at: string, options: WaitOptions<T> = {}): { id: number; result: Promise<T> } {
    const { body, decode = () => undefined, optional = false } = options;
    const id = this.command(block, header, at, body);
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    this.#waits.set(id, { block, at, optional, decode, resolve, reject });
    return { id, result: promise };
  }

  /** Tests a condition at the end of each step, until it holds. */
  watch(id: number, block: Block, ready: () => boolean): void {
    this.#conditions.set(id, { block, ready });
  }

  onlyReading<T>(block: Block, fn: () => T): T {
    const before = this.#readOnly;
    this.#readOnly = true;
    try {
      return ambient.run(block, fn);
    } finally {
      this.#readOnly = before;
    }
  }

  /** Runs the function of a block, and tells the host how it has ended. succeed returns the body of a success. */
  enter<T>(block: Block, at: string, fn: () => T | PromiseLike<T>, succeed: (value: T) => Body): void {
    const end = (outcome: () => void) => {
      if (!this.stepping) return this.waitedForRealWork();
      if (block === this.root) this.#ended = true;
      else this.#openBlocks--;
      try {
        outcome();
      } catch (error) {
        this.#bug ??= bugOf(error);
      }
    };
    if (block !== this.root) this.#openBlocks++;
    ambient.run(block, () => {
      (async () => await fn())().then(
        (value) => end(() => this.succeed(block, { op: "return" }, at, succeed(value))),
        (error: unknown) => end(() => {
          const err = failureOrBug(error, this);
          if (err.bug) this.#bug ??= err;
          else this.command(block, { op: "return", err }, at);
        }),
      );
    });
  }

  /** Ends a block without an error. It must not leave work behind by accident. */
  succeed(block: Block, header: Header, at: string, body: Body): void {
    const pending = block.abandoned ? undefined : this.#waits.values().find((wait) => wait.block === block && !wait.optional);
    if (pending) this.demand(pending.at, "this still waits when its block returns; await the function that it is in, or use start or o.background");
    this.command(block, header, at, body);
    if (block === this.root) this.#ended = this.#succeeded = true;
  }

  /** Runs fn for the code. If it throws, the run is parked, even if the code catches the error. */
  orPark<T>(at: string, fn: () => T): T {
    try {
      return fn();
    } catch (error) {
      if (!this.#readOnly) this.park(at, error instanceof Error ? error.message : String(error));
      throw error;
    }
  }

  park(at: string, why: string): void {
    this.#bug ??= bugAt(at, why);
  }

  /** Parks the run at the end of the step, unless the returned function is called before. */
  demand(at: string, why: string): () => void {
    const bug = bugAt(at, why);
    this.#demands.add(bug);
    return () => void this.#demands.delete(bug);
  }

  /** The code may still await a function that has failed. A bug in it need not wait for that. */
  rejected(promise: object, error: unknown): void {
    if (isDeliberate(error)) this.#unhandled.set(promise, error);
    else this.#bug ??= bugOf(error);
  }

  handled(promise: object): void {
    this.#unhandled.delete(promise);
  }

  beganRealWork(at: string, isBug: boolean): void {
    if (this.#readOnly) return; // it cannot wait
    this.#realWorkAt = at;
    if (isBug) this.park(at, notDurable);
  }

  waitedForRealWork(before?: string): void {
    if (this.#realWorkAt) this.park(this.#realWorkAt, notDurable);
    else this.park(before ?? this.#lastAt, `${before ? "before" : "after"} this line: ${notDurable}`);
  }

  /** Names the line for a run that gets stuck before its first command. */
  beginsAt(at: string): void {
    this.#lastAt = at;
  }

  #resume(id: number, { header, body }: Frame): void {
    const wait = known(this.#waits.get(id), id);
    this.#waits.delete(id);
    this.#conditions.delete(id);
    this.callbacks.delete(id);
    this.#lastAt = wait.at;
    ambient.run(wait.block, () => {
      if (header.err) {
        const error = stepError(header.err, this);
        error.stack = `${String(error)}\n    at ${wait.at}:1`; // its own stack has only this package
        return wait.reject(error);
      }
      try {
        wait.resolve(wait.decode(parseBody(body)));
      } catch (error) {
        this.refuse(error);
      }
    });
  }

  /** Says that the value of the fact does not fit. */
  refuse(error: unknown): void {
    this.#answer = { err: unfitOrBug(error) };
  }
}

function bugAt(at: string, why: string): Failure {
  return { message: why, at, bug: true };
}

function known<T>(value: T | undefined, id: number): T {
  if (value === undefined) throw new TypeError(`the host has named the command ${id}, which is not open`);
  return value;
}
