// Events, queries, updates and streams.
import { checkName, send, type Signature } from "./actions.ts";
import type { Attempt } from "./attempt.ts";
import { declareMessage } from "./declared.ts";
import type { Sender, Sending } from "./entities.ts";
import { failureOf, failureOrBug, Canceled, Timeout, unfitOrBug } from "./errors.ts";
import type { Execution } from "./execution.ts";
import { parseBody } from "./frames.ts";
import { executionOf, Future, mustAwait, waitFor } from "./future.ts";
import { ambient } from "./promises.ts";
import type { Duration } from "./options.ts";
import type { Orchestration } from "./orchestration.ts";
import { type Args, Codec, type MaybeSchema, type Received, type Returned, type Schema, type Sent } from "./schema.ts";
import { here } from "./site.ts";

/** What a wait that can end without an event returns. An event without data is `true`. */
type Arrived<S extends MaybeSchema> = (S extends Schema ? Received<S> : true) | undefined;

/** Tells a run that something has happened. A wait skips an event whose data does not fit. */
export class ExternalEvent<S extends MaybeSchema = undefined> {
  readonly name: string;
  readonly data: Codec<S>;

  constructor(name: string, { data }: { data?: S } = {}) {
    this.name = checkName(name);
    this.data = new Codec(data, "message", `the event ${name}`);
    declareMessage("event", name, data);
  }

  /** Waits for the next event. After the timeout it returns undefined, and a later event is kept. */
  wait(o: Orchestration): Promise<Received<S>>;
  wait(o: Orchestration, options: { timeout: Duration }): Promise<Arrived<S>>;
  wait(o: Orchestration, options?: { timeout: Duration }): Promise<unknown> {
    const at = here();
    const future = this.#receive(o, at);
    if (options?.timeout === undefined) return future.awaited(at);
    const result = future.awaited(at, { duration: options.timeout }).then((data) => this.#arrived(data), (error: unknown) => {
      if (!(error instanceof Timeout) || error.codes.includes(Canceled.code)) throw error;
    });
    return mustAwait(o.execution, at, result);
  }

  /** Returns a future of the next event. If it loses a race, or nobody awaits it, it takes none. */
  receive(o: Orchestration): Future<Received<S>> {
    return this.#receive(o, here());
  }

  /** Returns an event that is stored already, or undefined. */
  tryReceive(o: Orchestration): Promise<Arrived<S>> {
    const { execution } = o;
    execution.messages.set(`event ${this.name}`, this.data);
    const decode = (raw: unknown) => (raw as unknown[]).map((data) => this.#arrived(this.#stored(data)))[0];
    return waitFor(execution, { op: "tryEvent", name: this.name }, here(), { decode });
  }

  /** Sends the event to another run. */
  send<From extends Sender>(from: From, instanceId: string, ...[data]: Args<S>): Sending<From> {
    return send(from, here(), () => [{ op: "send", name: this.name, instance: instanceId }, this.data.encode(data)]);
  }

  #receive(o: Orchestration, at: string): Future<Received<S>> {
    const execution = executionOf(o);
    execution.messages.set(`event ${this.name}`, this.data);
    return new Future(execution, { op: "event", name: this.name }, at, (raw) => this.data.decode(raw));
  }

  /** In the answer to tryEvent, null also stands for no data. */
  #stored(data: unknown): unknown {
    try {
      return this.data.decode(data);
    } catch (error) {
      if (data !== null) throw error;
      return this.data.decode(undefined);
    }
  }

  #arrived(data: unknown): Arrived<S> {
    return (this.data.schema ? data : true) as Arrived<S>;
  }
}

/** A message that gets an answer. */
abstract class Question<I extends MaybeSchema, O extends MaybeSchema> {
  readonly name: string;
  readonly input: Codec<I>;
  readonly output: Codec<O>;

  constructor(name: string, { input, output }: Signature<I, O> = {}) {
    this.name = checkName(name);
    this.input = new Codec(input, "message", `the input of ${name}`);
    this.output = new Codec(output, "result", `the output of ${name}`);
  }

  /** @internal */
  protected answerWith(execution: Execution, op: "onQuery" | "onUpdate" | "checkUpdate", at: string, fn: (input: Received<I>) => unknown): void {
    const block = execution.current(at);
    execution.callbacks.set(execution.command(block, { op, name: this.name }, at), ({ body }) => {
      let input: Received<I>;
      try {
        input = this.input.decode(parseBody(body));
      } catch (error) {
        return { err: unfitOrBug(error) };
      }
      const run = () => synchronous(fn(input), `${at}: the handler of ${this.name}`);
      try {
        const output = op === "onUpdate" ? ambient.run(block, run) : execution.onlyReading(block, run);
        if (op !== "checkUpdate") return { body: this.output.encode(output) };
        if (output !== undefined) throw new TypeError(`${at}: the check of ${this.name} must throw to refuse, and return nothing`);
        return {};
      } catch (error) {
        // A function that only reads has changed nothing, so its bug concerns only its caller.
        return { err: op === "onUpdate" ? failureOrBug(error, execution) : failureOf(error, execution) };
      }
    });
  }
}

/** Reads the variables of a run. */
export class Query<I extends MaybeSchema = undefined, O extends MaybeSchema = undefined> extends Question<I, O> {
  /** Sets the function that answers. It must only read. */
  handle(o: Orchestration, fn: (input: Received<I>) => Returned<O>): void {
    this.answerWith(o.execution, "onQuery", here(), fn);
  }
}

/** An update that the code has received, and must answer. */
export interface Asked<I extends MaybeSchema, O extends MaybeSchema> {
  readonly input: Received<I>;
  reply(...output: Args<O>): void;
  refuse(error: Error): void;
}

/** Changes the variables of a run, and gets an answer. */
export class Update<I extends MaybeSchema = undefined, O extends MaybeSchema = undefined> extends Question<I, O> {
  constructor(name: string, signature: Signature<I, O> = {}) {
    super(name, signature);
    declareMessage("update", name, signature.input);
  }

  /** Sets the function that does the update, until its block ends. It may start steps, but must not wait. */
  handle(o: Orchestration, fn: (input: Received<I>) => Returned<O>): void {
    this.#expect(o);
    this.answerWith(o.execution, "onUpdate", here(), fn);
  }

  /** Sets a function that refuses an update by throwing. It must only read. */
  check(o: Orchestration, fn: (input: Received<I>) => undefined): void {
    this.#expect(o);
    this.answerWith(o.execution, "checkUpdate", here(), fn);
  }

  /** Returns a future of the next update, for an answer that depends on a step. */
  receive(o: Orchestration): Future<Asked<I, O>> {
    this.#expect(o);
    const { execution } = o;
    return new Future<Asked<I, O>>(execution, { op: "update", name: this.name }, here(), (raw, id) => ({
      input: this.input.decode(raw),
      reply: (...[output]) => {
        const at = here();
        execution.command(execution.current(at), { op: "reply", of: [id] }, at, execution.orPark(at, () => this.output.encode(output)));
      },
      refuse: (error) => {
        const at = here();
        execution.command(execution.current(at), { op: "reply", of: [id], err: failureOf(error, execution) }, at);
      },
    }));
  }

  #expect({ execution }: Orchestration): void {
    execution.messages.set(`update ${this.name}`, this.input);
  }
}

/** Brings output to callers while it is produced. The items of a failed attempt are retracted. */
export class Stream<S extends Schema = Schema> {
  readonly name: string;
  readonly item: Codec<S>;
  readonly #keep: boolean;

  /** With `keepAtHeartbeats`, a failed attempt keeps the items that it wrote before its last progress. */
  constructor(name: string, { item, keepAtHeartbeats = false }: { item: S; keepAtHeartbeats?: boolean }) {
    this.name = checkName(name);
    this.item = new Codec(item, "result", `an item of ${name}`);
    this.#keep = keepAtHeartbeats;
  }

  /** Adds an item from an activity. If that fails, so does the attempt, even if nothing awaits the write. */
  write(attempt: Attempt, item: Sent<S>): Promise<void> {
    return attempt.write(this.name, this.#keep, () => this.item.encode(item));
  }

  /** Adds an item from an orchestrator. That is no step, and needs no await. */
  publish(o: Orchestration, item: Sent<S>): void {
    const { execution } = o;
    const at = here();
    execution.command(execution.current(at), { op: "publish", name: this.name }, at, execution.orPark(at, () => this.item.encode(item)));
  }
}

/** Returns the result of a function that must not be async. */
export function synchronous(result: unknown, what: string): unknown {
  if (typeof (result as Partial<PromiseLike<unknown>> | null | undefined)?.then !== "function") return result;
  if (result instanceof Promise) result.catch(() => undefined); // the error below replaces its outcome
  throw new TypeError(`${what} must return at once, and not a promise`);
}
