// One run of an orchestrator, in lock step with the host. Each fact opens a step, in which the code runs until nothing of it is
// ready. The step's commands go to the host together, or not at all if the step has met a bug.
import { bugOf, Canceled, failureOf, failureOrBug, isDeliberate, stepError, unfitOrBug } from "./errors.ts";
import { type Body, encodeFrame, type Failure, type Frame, type Header, parseBody } from "./frames.ts";
import { ambient, fateOf, type Node, nodeOf, Promises } from "./promises.ts";
import { checkJson, type Codec, type MaybeSchema } from "./schema.ts";
import { Waits } from "./waits.ts";

export interface RunInfo {
  instanceId: string;
  executionId: string;
  taskHub: string;
  version?: string;
  parent?: { instanceId: string; name: string };
  tags?: Record<string, string>;
}

/** The run itself, or a function in it that the host runs as a scope, a saga or the like. */
export class Block {
  readonly execution: Execution;
  readonly id: number;
  /** The number of the critical section around it. */
  readonly section: number | undefined;
  /** The calls of Promise.all that have failed, and still have pending members. */
  readonly leftovers = new Set<Node>();
  /** The lines of the calls of `o.go` that nothing has awaited yet. */
  readonly branches = new Set<{ at: string }>();
  ended = false;

  constructor(execution: Execution, id: number, section?: number) {
    this.execution = execution;
    this.id = id;
    this.section = section;
  }
}

export interface WaitOptions<T> {
  body?: Body;
  decode?: (raw: unknown) => T;
  /** It is for a future, which the code has started in order to go on beside it. */
  beside?: boolean;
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
const foundLate = '; the run has passed this line already, so a fix needs o.patched: see "I/O that is found late" in the README of the package';
const notAwaited = "this call is not awaited at once; await it here, or use o.go to await it later, or o.background";
const leftPending = "this still waits when its block returns; await the function that it is in, or use start or o.background";

/** A member of a failed Promise.all that waits again after each cancellation would never end. */
const maxWithdrawals = 1000;

export class Execution {
  info: RunInfo;
  readonly root: Block = new Block(this, 0);
  readonly promises = new Promises();
  /** The functions of blocks, maps and handlers, by the number of their command. */
  readonly callbacks = new Map<number, Callback>();
  /** The values that the code expects, by kind and name. */
  readonly messages = new Map<string, Codec<MaybeSchema>>();
  /** The futures of the current fact whose results the program's own code has returned. */
  own = new Set<number>();
  /** The fields that this step has dropped from results, by their futures. */
  droppedFields: Record<number, unknown> | undefined;
  /** Encodes the input of `continueAsNew`. The host asks again after work that may have changed it. */
  nextInput: (() => string | undefined) | undefined;
  stepping = false;
  /** The host waits for an idle frame. */
  asked = false;

  readonly #to: number;
  readonly #send: (frame: Buffer) => void;
  #now = 0;
  #lastId = 0;
  #lastAt = "";
  readonly #waits = new Waits();
  /** The blocks that have leftovers. */
  readonly #untidy = new Set<Block>();
  /** The blocks whose functions have succeeded, with the commands that end them after their leftovers. */
  readonly #returning = new Map<Block, () => void>();
  /** The errors of withdrawn waits, with their lines. */
  readonly #withdrawals = new WeakMap<object, string>();
  readonly #conditions = new Map<number, { block: Block; ready: () => boolean }>();
  /** Each block that has begun and not returned, except the run itself, accounts for one of the waits. */
  readonly #blocks = new Map<number, Block>();
  #ended = false;
  #succeeded = false;

  #commands: Buffer[] = [];
  #answer: Answer = {};
  #readOnly = false;
  #toldOfNow = false;

  #bug: Failure | undefined;
  /** The bugs that the step has, unless the code makes up for them before it is idle. */
  readonly #demands = new Set<Failure>();
  #realWorkAt: string | undefined;

  constructor(to: number, info: RunInfo, send: (frame: Buffer) => void) {
    this.#send = send;
    this.#to = to;
    this.info = info;
  }

  /** Opens the step for a fact. start is the orchestrator, for the fact "run". */
  begin(fact: Frame, start?: () => void): void {
    const { op, id = 0, now = this.#now, info } = fact.header;
    if (info) this.info = info as RunInfo; // a fork begins
    this.#now = now;
    this.#toldOfNow = false;
    this.stepping = this.asked = true;
    this.promises.beginStep();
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
    const forgotten = this.promises.endStep();
    if (forgotten !== undefined) this.demand(forgotten, notAwaited);
    const dangling = this.#waits.dangling(this.promises);
    if (dangling !== undefined) this.demand(dangling, notAwaited);
    const loser = this.#waits.loser(this.promises);
    if (loser) this.demand(loser.at, "this wait has lost a race of promises, and would swallow the next message; use o.race or o.within");
    try {
      if (this.#untidy.size > 0) this.#tidy();
    } catch (error) {
      this.#bug ??= bugOf(error);
    }
    for (const [id, { block, ready }] of this.#conditions) {
      try {
        if (!this.onlyReading(block, ready)) continue;
        this.#conditions.delete(id);
        this.command(block, { op: "met", of: [id] }, this.#waits.open.get(id)?.at ?? "");
      } catch (error) {
        this.#bug ??= bugOf(error);
      }
    }
    this.stepping = false;
    this.#bug ??= this.#demands.values().next().value;
    if (!this.#ended && !this.#answer.err?.unfit && this.#waits.open.size <= this.#blocks.size) this.waitedForRealWork();
  }

  /** Returns the frames of the step. Call it after Node.js has reported the step's unhandled rejections. */
  finish(): Buffer[] {
    const library = this.#waits.awaitedLibrary(this.promises); // a pool writes in a later tick
    if (library) this.park(this.promises.busy.get(library) ?? this.#realWorkAt ?? this.#lastAt, notDurable);
    const { id, err, body }: Answer = this.#bug ? { err: this.#bug } : this.#answer;
    const frames = this.#bug ? [] : this.#commands;
    frames.push(encodeFrame({ op: "idle", to: this.#to, id, err, dropped: this.droppedFields }, body));
    this.droppedFields = undefined;
    if (this.#bug) { // if an operator lets the run fail, the functions of onFailure must still run
      this.#bug = undefined;
      this.#demands.clear();
      this.#conditions.clear();
      this.#ended = true;
    }
    this.#commands = [];
    this.#answer = {};
    this.asked = false;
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
    if (header.op === "timer") this.#waits.passive.set(id, "timer");
    if (header.op === "event" || header.op === "update") this.#waits.passive.set(id, "message");
    return id;
  }

  /** Adds a command that waits. */
  wait<T>(block: Block, header: Header, at: string, options: WaitOptions<T> = {}): { id: number; result: Promise<T> } {
    const { body, decode = () => undefined, beside = false } = options;
    const id = this.command(block, header, at, body);
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const { op, kind, of = [] } = header as Header & { of?: number[] };
    this.#waits.add({ id, block, at, op, of, node: nodeOf(promise), background: kind === "background", beside, decode, resolve, reject });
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
      try {
        outcome();
      } catch (error) {
        this.#bug ??= bugOf(error);
      }
    };
    if (block !== this.root) this.#blocks.set(block.id, block);
    ambient.run(block, () => {
      const outcome = (async () => await fn())();
      const opener = this.#waits.open.get(block.id);
      if (opener && !opener.background) nodeOf(outcome).waiters.push(opener.node);
      else nodeOf(outcome).wanted = true;
      outcome.then(
        (value) => end(() => this.succeed(block, { op: "return" }, at, succeed(value))),
        (error: unknown) => end(() => {
          const withdrawn = this.#withdrawals.get(error as object);
          if (withdrawn && fateOf(nodeOf(outcome)).is === "wanted") {
            this.park(withdrawn, "a failed Promise.all has canceled this wait, but the code awaits it again; keep the future of receive instead");
          }
          const err = failureOrBug(error, this);
          if (err.bug) this.#bug ??= err;
          else this.#end(block, { op: "return", err }, at);
        }),
      );
    });
  }

  /** Ends a block without an error. It must not leave work behind by accident. */
  succeed(block: Block, header: Header, at: string, body: Body): void {
    const end = () => {
      const pending = this.#waits.open.values().find((wait) => wait.block === block && !wait.background)
        ?? this.promises.chains.values().find((chain) => chain.block === block);
      if (pending) this.demand(pending.at, leftPending);
      for (const branch of block.branches) this.demand(branch.at, "nothing has awaited this when its block returns; await it, or use o.background");
      this.#end(block, header, at, body);
    };
    if (this.#untidy.has(block)) this.#returning.set(block, end);
    else end();
  }

  #end(block: Block, header: Header, at: string, body?: Body): void {
    this.command(block, header, at, body);
    if (block === this.root) [this.#ended, this.#succeeded] = [true, !header.err];
    else this.#blocks.delete(block.id);
    block.ended = true;
    this.#untidy.delete(block); // the host cancels the rest
    this.#returning.delete(block);
  }

  leaveBehind(block: Block, group: Node): void {
    block.leftovers.add(group);
    if (!block.ended) this.#untidy.add(block);
  }

  /**
   * Looks after the members of a Promise.all whose failure the code has caught. They take no more messages. Their work goes
   * on, and a block waits for that before it succeeds, but not for their timers and conditions.
   */
  #tidy(): void {
    const abandoned = new Set(this.#waits.abandoned());
    const needed = new Set(this.#waits.open.values().flatMap((wait) => (abandoned.has(wait) ? [] : wait.of)));
    const leaving = new Set(this.#returning.keys());
    const counted = new Set<Node>();
    for (const wait of abandoned) {
      const inner = this.#blocks.get(wait.id); // it is older than the waits in it
      const leaves = leaving.has(wait.block);
      if (leaves && inner) leaving.add(inner);
      if (wait.withdrawn || wait.block.ended) continue;
      const futures = wait.of.filter((id) => !needed.has(id) && (leaves ? this.#waits.passive.has(id) : this.#waits.passive.get(id) === "message"));
      for (const id of futures) {
        this.command(wait.block, { op: "cancel", of: [id] }, wait.at);
        this.#waits.canceled.add(id);
      }
      const condition = leaves && this.#conditions.delete(wait.id);
      if (condition) this.command(wait.block, { op: "met", of: [wait.id] }, wait.at);
      wait.withdrawn = futures.length > 0 || condition;
      for (const node of wait.withdrawn ? fateOf(wait.node).reached : []) {
        if (node.failed || counted.has(node)) continue;
        counted.add(node);
        if (++node.withdrawals > maxWithdrawals) this.park(wait.at, "a failed Promise.all cancels this wait, but the code repeats it for ever; rethrow Canceled");
      }
    }
    for (const block of this.#untidy) {
      const end = this.#returning.get(block);
      if (end && !abandoned.values().some((wait) => wait.block === block)) end();
      else if (!end && block.leftovers.size === 0) this.#untidy.delete(block);
    }
  }

  /** Reports whether a failed Promise.all has canceled a future of a message. */
  isWithdrawn(future: number): boolean {
    return this.#waits.canceled.has(future) && this.#waits.passive.get(future) === "message";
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
    this.#report(bugAt(at, why));
  }

  parkIfBug(error: unknown): void {
    if (!isDeliberate(error)) this.#report(bugOf(error));
  }

  /** The code has thrown a mistake in this step. That parks the run even if the code catches it, except in a query or a check. */
  mistook(bug: Failure): void {
    if (this.stepping && !this.#readOnly) this.#bug ??= bug;
  }

  /** Between two steps, the next fact may be days away, so the host hears of a bug at once. */
  #report(bug: Failure): void {
    if (!this.#bug && !this.asked) this.#send(encodeFrame({ op: "broken", to: this.#to, err: bug }));
    this.#bug ??= bug;
  }

  /** Parks the run at the end of the step, unless the returned function is called before. */
  demand(at: string, why: string): () => void {
    const bug = bugAt(at, why);
    this.#demands.add(bug);
    return () => void this.#demands.delete(bug);
  }

  /** Nothing has handled an error by the end of its step. No further step may rely on the work that has failed. */
  rejected(error: unknown): void {
    this.parkIfBug(error);
    if (error instanceof Canceled || (this.#ended && !this.#succeeded)) return;
    this.park(bugOf(error).at ?? this.#lastAt, `this has failed, and nothing has awaited it: ${failureOf(error).message}`);
  }

  beganRealWork(at: string, isBug: boolean): void {
    if (this.#readOnly) return; // it cannot wait
    this.#realWorkAt = at;
    if (isBug) this.park(at, notDurable);
  }

  waitedForRealWork(before?: string): void {
    const why = this.asked ? notDurable : notDurable + foundLate;
    if (this.#realWorkAt) this.park(this.#realWorkAt, why);
    else this.park(before ?? this.#lastAt, `${before ? "before" : "after"} this line: ${why}`);
  }

  /** Names the line for a run that gets stuck before its first command. */
  beginsAt(at: string): void {
    this.#lastAt = at;
  }

  #resume(id: number, { header, body }: Frame): void {
    const wait = known(this.#waits.open.get(id), id);
    this.#waits.delete(wait);
    this.#conditions.delete(id);
    this.callbacks.delete(id);
    this.#lastAt = wait.at;
    this.own = new Set(header.own);
    ambient.run(wait.block, () => {
      if (header.err || (wait.withdrawn && wait.op === "until")) {
        const error = header.err ? stepError(header.err, this) : new Canceled("the wait was canceled");
        if (wait.withdrawn) this.#withdrawals.set(error, wait.at);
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

  /** Says that the value of the fact does not fit, or that its schema has a bug. */
  refuse(error: unknown): void {
    const err = unfitOrBug(error);
    if (err.bug) this.#bug ??= { ...err, at: err.at ?? this.#lastAt };
    else this.#answer = { err };
  }
}

function bugAt(at: string, why: string): Failure {
  return { message: why, at, bug: true };
}

function known<T>(value: T | undefined, id: number): T {
  if (value === undefined) throw new TypeError(`the host has named the command ${id}, which is not open`);
  return value;
}
