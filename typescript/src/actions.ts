// The descriptors of activities and orchestrators: names with schemas and options, which workers and clients share.
import { EntityContext, type Sender, type Sending } from "./entities.ts";
import type { Header, Target } from "./frames.ts";
import { executionOf, Future, mustAwait, waitFor } from "./future.ts";
import type { ExternalEvent } from "./messages.ts";
import { type ActivityOptions, type ChildOptions, override, type Place, type Queue } from "./options.ts";
import type { Orchestration } from "./orchestration.ts";
import { type Args, checkJson, Codec, type MaybeSchema, type Received, type Sent } from "./schema.ts";
import { here } from "./site.ts";

export interface Signature<I extends MaybeSchema, O extends MaybeSchema> {
  input?: I;
  output?: O;
}

/** The queue that each run waits in, whoever starts it. */
export interface Placement<I extends MaybeSchema> {
  queue?: Queue;
  /** Returns a run's key, priority and tags. It must depend only on the input. */
  place?(input: Received<I>): Place;
}

/** Anything that an orchestrator can run as a step. */
export class Action<I extends MaybeSchema = undefined, O extends MaybeSchema = undefined, Options extends object = object> {
  readonly name: string;
  readonly input: Codec<I>;
  readonly output: Codec<O>;
  /** @internal */
  readonly target: Target;

  /** @internal */
  constructor(target: Target, { input, output }: Signature<I, O>) {
    this.name = checkName(target.name);
    this.target = target;
    this.input = new Codec(input, "input", `the input of ${target.name}`);
    this.output = new Codec(output, "result", `the output of ${target.name}`);
  }

  /** Starts the step, and waits for its result. Await it at once. */
  call(o: Orchestration, ...[input, options]: Args<I, Options>): Promise<Received<O>> {
    const at = here();
    return this.begin(o, at, input, options).awaited(at);
  }

  /** Starts the step, and returns at once. */
  start(o: Orchestration, ...[input, options]: Args<I, Options>): Future<Received<O>> {
    return this.begin(o, here(), input, options);
  }

  /** Returns the step with other options, for a saga or a batch. */
  with(options: Options): Action<I, O, Options> {
    return new Action(this.targetWith(options), { input: this.input.schema, output: this.output.schema });
  }

  /** @internal */
  begin(o: Orchestration, at: string, input: unknown, options?: object, more?: object): Future<Received<O>> {
    const execution = executionOf(o);
    if (this.target.kind === "activity") execution.messages.set(`activity ${this.name}`, this.output); // for a result from outside
    const section = this.target.kind === "operation" ? execution.current(at).section : undefined;
    const header = { op: "start", target: this.targetWith(options), section, ...more };
    const decode = (raw: unknown, id: number) => {
      const value = execution.own.has(id) ? this.output.decodeOwn(raw) : this.output.decode(raw);
      const dropped = this.output.dropped(raw, value);
      if (dropped.length > 0) (execution.droppedFields ??= {})[id] = dropped;
      return value;
    };
    return new Future(execution, header, at, decode, execution.orPark(at, () => this.input.encode(input)));
  }

  /** @internal */
  targetWith(options: object | undefined): Target {
    return options ? { ...this.target, options: override(this.target.options, options) } : this.target;
  }
}

export interface ActivityDefinition<I extends MaybeSchema, O extends MaybeSchema> extends Signature<I, O>, ActivityOptions {
  /** The queue of its jobs. A call by an orchestrator takes no place there. */
  jobs?: Placement<I>;
  /** It returns the pages of a batch. */
  lists?: boolean;
}

/** A function that does real work, and is retried. */
export class Activity<I extends MaybeSchema = undefined, O extends MaybeSchema = undefined> extends Action<I, O, ActivityOptions> {
  readonly jobs: Placement<I>;
  readonly lists: boolean;

  constructor(name: string, { input, output, jobs = {}, lists = false, ...options }: ActivityDefinition<I, O> = {}) {
    super({ kind: "activity", name, options }, { input, output });
    this.jobs = jobs;
    this.lists = lists;
  }

  /** Returns the orchestrator that runs only this activity. */
  job(): Orchestrator<I, O> {
    return new Orchestrator(`activity:${this.name}`, { input: this.input.schema, output: this.output.schema });
  }
}

export interface OrchestratorDefinition<I extends MaybeSchema, O extends MaybeSchema> extends Signature<I, O>, Placement<I> {
  version?: string;
}

/** A function that survives crashes. `call` and `start` run it as a child. */
export class Orchestrator<I extends MaybeSchema = undefined, O extends MaybeSchema = undefined> extends Action<I, O, ChildOptions> {
  readonly version: string | undefined;
  readonly placement: Placement<I>;

  constructor(name: string, { input, output, version, ...placement }: OrchestratorDefinition<I, O> = {}) {
    super({ kind: "orchestrator", name, version }, { input, output });
    const unknown = Object.keys(placement).find((key) => key !== "queue" && key !== "place");
    if (unknown) throw new TypeError(`the orchestrator ${name} has the unknown option ${unknown}`);
    this.version = version;
    this.placement = placement;
  }

  /** Starts a run that may outlive its starter. An orchestrator gets its instance ID. */
  startDetached<From extends Sender>(from: From, ...[input, options]: Args<I, ChildOptions>): Sending<From, string> {
    return send(from, here(), () => [{ op: "detach", target: this.targetWith(options) }, this.input.encode(input)], String);
  }

  /** Sends an event to the run `options.id`, and starts that run if there is none. */
  startAndSend<E extends MaybeSchema>(
    o: Orchestration, input: Sent<I>, event: ExternalEvent<E>, data: Sent<E>, options: ChildOptions & { id: string },
  ): Promise<string> {
    const header = () => ({ op: "detach", target: this.targetWith(options), name: event.name, data: event.data.embed(data) });
    return send(o, here(), () => [header(), this.input.encode(input)], String);
  }

  /** Starts the run again, with a new input and an empty history. Return its result; the code after it never runs. */
  continueAsNew(o: Orchestration, ...[input, options]: Args<I, { version?: string }>): Promise<never> {
    const at = here();
    const { execution } = o;
    const body = execution.orPark(at, () => {
      if (execution.current(at) !== execution.root) throw new TypeError("continue as new after the saga or scope has returned, not inside it");
      execution.nextInput = () => this.input.encode(input);
      return execution.nextInput();
    });
    execution.succeed(execution.root, { op: "continueAsNew", version: options?.version ?? this.version }, at, body);
    return mustAwait(execution, at, new Promise(() => undefined));
  }
}

/** Sends a message from an orchestrator, which waits for the host, or from an operation, which does not. */
export function send<From extends Sender, T = void>(
  from: From, at: string, make: () => [Header, string | undefined], decode?: (raw: unknown) => T,
): Sending<From, T> {
  if (from instanceof EntityContext) {
    const message = make();
    checkJson(message[0], "an option");
    from.outbox.push(message);
    return undefined as Sending<From, T>;
  }
  const [header, body] = executionOf(from).orPark(at, make);
  return waitFor(from.execution, header, at, { body, decode }) as Sending<From, T>;
}

export function checkName(name: unknown): string {
  if (typeof name !== "string" || name === "") throw new TypeError("a descriptor needs a name");
  return name;
}
