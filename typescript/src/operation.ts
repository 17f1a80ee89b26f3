import { Action, checkName, send, type Signature } from "./actions.ts";
import { type Entity, EntityContext, type EntityRef, type Sender, type Sending } from "./entities.ts";
import { bugOf, failureOrBug, unfitOrBug } from "./errors.ts";
import { encodeFrame, type Frame, type Header, parseBody } from "./frames.ts";
import type { Future } from "./future.ts";
import { synchronous } from "./messages.ts";
import type { OperationOptions } from "./options.ts";
import type { Orchestration } from "./orchestration.ts";
import { type Args, Codec, type MaybeSchema, type Received, type Returned, type Schema } from "./schema.ts";
import { here } from "./site.ts";

/** An operation must not wait or do I/O. */
export type OperationFunction<S extends Schema, I extends MaybeSchema, O extends MaybeSchema> =
  (e: EntityContext<Received<S>>, input: Received<I>) => Returned<O>;

/** A transaction on the state of an entity. */
export class Operation<S extends Schema = Schema, I extends MaybeSchema = undefined, O extends MaybeSchema = undefined> {
  readonly entity: Entity<S>;
  readonly name: string;
  readonly input: Codec<I>;
  readonly output: Codec<O>;
  readonly #options: OperationOptions;

  constructor(entity: Entity<S>, name: string, { input, output, ...options }: Signature<I, O> & OperationOptions = {}) {
    this.entity = entity;
    this.name = checkName(name);
    this.input = new Codec(input, "input", `the input of ${name}`);
    this.output = new Codec(output, "result", `the output of ${name}`);
    this.#options = options;
  }

  /** Runs the operation, and waits for its result. */
  call(o: Orchestration, entity: EntityRef<S>, ...[input, options]: Args<I, OperationOptions>): Promise<Received<O>> {
    const at = here();
    return this.on(entity).begin(o, at, input, options).awaited(at);
  }

  start(o: Orchestration, entity: EntityRef<S>, ...[input, options]: Args<I, OperationOptions>): Future<Received<O>> {
    return this.on(entity).begin(o, here(), input, options);
  }

  /** Sends the operation, now or at a later time, and does not wait for its result. */
  signal<From extends Sender>(from: From, entity: EntityRef<S>, ...[input, options]: Args<I, { at?: Date }>): Sending<From> {
    const target = () => ({ ...this.on(entity).target, options: undefined });
    return send(from, here(), () => [{ op: "signal", target: target(), time: timeOf(options?.at) }, this.input.encode(input)]);
  }

  /** Returns the operation on one entity as a step, for a saga. */
  on({ entity, key }: EntityRef<S>): Action<I, O, OperationOptions> {
    if (entity.name !== this.entity.name) throw new TypeError(`${this.name} is an operation of ${this.entity.name}, not of ${entity.name}`);
    const target = { kind: "operation", name: this.name, entity: entity.name, key, options: this.#options } as const;
    return new Action(target, { input: this.input.schema, output: this.output.schema });
  }
}

export function timeOf(date: Date | undefined): number | undefined {
  if (date && Number.isNaN(date.getTime())) throw new TypeError("the time is an invalid Date");
  return date?.getTime();
}

/** Answers the question "operate". */
export function operate(operation: Operation<Schema, MaybeSchema, MaybeSchema>, fn: (e: EntityContext, input: unknown) => unknown, question: Frame): Buffer[] {
  const { to, target, now = 0, state, info } = question.header;
  const idle = (answer: Partial<Header>, body?: string) => encodeFrame({ ...answer, op: "idle", to }, body);
  const { entity } = operation;
  const exists = state !== undefined;
  let e: EntityContext, input: unknown, output: unknown;
  try {
    const { newId } = info as { newId: string };
    e = new EntityContext(exists ? entity.state.decode(state) : entity.initial(), { key: target?.key ?? "", exists, now, newId });
  } catch (error) {
    return [idle({ err: unfitOrBug(error), kind: "state" })];
  }
  try {
    input = operation.input.decode(parseBody(question.body));
  } catch (error) {
    return [idle({ err: unfitOrBug(error) })];
  }
  try {
    output = synchronous(fn(e, input), `the operation ${operation.name}`);
  } catch (error) {
    return [idle({ err: failureOrBug(error) })];
  }
  try {
    const result = idle(e.deleted ? { delete: true } : { state: entity.state.embed(e.state) ?? null }, operation.output.trim(operation.output.encode(output)));
    return [...e.outbox.map(([header, body]) => encodeFrame({ ...header, to }, body)), result];
  } catch (error) {
    return [idle({ err: bugOf(error) })];
  }
}
