import { type Action, Activity, Orchestrator, type Placement } from "./actions.ts";
import type { Attempt } from "./attempt.ts";
import { describeMessages } from "./declared.ts";
import type { EntityContext } from "./entities.ts";
import { Operation, type OperationFunction } from "./operation.ts";
import type { ActivityLimits, Queue, ScheduleOptions } from "./options.ts";
import type { Orchestration } from "./orchestration.ts";
import { checkJson, type MaybeSchema, type Received, type Returned, type Schema, type Sent } from "./schema.ts";
import { here } from "./site.ts";

export type ActivityFunction<I extends MaybeSchema, O extends MaybeSchema> =
  (attempt: Attempt, input: Received<I>) => Returned<O> | PromiseLike<Returned<O>>;

export type OrchestratorFunction<I extends MaybeSchema, O extends MaybeSchema> =
  (o: Orchestration, input: Received<I>) => Returned<O> | PromiseLike<Returned<O>>;

interface Binding<Descriptor, Context> {
  descriptor: Descriptor;
  fn: (context: Context, input: unknown) => unknown;
  at: string;
  options: object | undefined;
}

/** What a worker runs. */
export class Bindings {
  readonly activities = new Map<string, Binding<Activity<MaybeSchema, MaybeSchema>, Attempt>>();
  readonly orchestrators = new Map<string, Binding<Orchestrator<MaybeSchema, MaybeSchema>, Orchestration>>();
  readonly operations = new Map<string, Binding<Operation<Schema, MaybeSchema, MaybeSchema>, EntityContext>>();
  readonly queues: Queue[] = [];
  readonly schedules: object[] = [];
  /** The host has got them. */
  sealed = false;

  /** Returns the body of the requests "serve" and "preflight". */
  describe(options: object): string {
    const placed = ({ queue, ...rest }: Placement<MaybeSchema>) => ({ queue, places: "place" in rest && rest.place !== undefined });
    const operations = Map.groupBy(this.operations.values(), ({ descriptor }) => descriptor.entity.name);
    const bindings = {
      orchestrators: Array.from(this.orchestrators.values(), ({ descriptor: { name, version, placement }, options }) =>
        ({ ...options, name, version, ...placed(placement) })),
      activities: Array.from(this.activities.values(), ({ descriptor: { name, target, lists, jobs }, options }) =>
        ({ name, options: target.options, lists, limits: options, ...placed(jobs) })),
      entities: Array.from(operations, ([name, all]) => ({ name, operations: all.map(({ descriptor }) => descriptor.name) })),
      queues: this.queues,
      schedules: this.schedules,
      messages: describeMessages(),
    };
    checkJson({ ...options, bindings }, "an option of the worker");
    return JSON.stringify({ ...options, bindings });
  }
}

/** The key of an orchestrator and its version, or of an entity and its operation. */
export function keyOf(first = "", second = ""): string {
  return `${first}\n${second}`;
}

/** What tsc, esbuild, Babel and SWC make of `async` for an old target. The guards of a run cannot follow that. */
const asyncHelpers = /\b(?:__awaiter|__async|_asyncToGenerator|_async_to_generator)\b/;

/** Binds functions to descriptors. A Worker is one, and so is a TestNode. */
export class Registry {
  /** @internal */
  readonly bindings = new Bindings();

  /** With `default`, a start that names no version gets this one. */
  bind<I extends MaybeSchema, O extends MaybeSchema>(orchestrator: Orchestrator<I, O>, fn: OrchestratorFunction<I, O>, options?: { default?: boolean }): void;
  bind<I extends MaybeSchema, O extends MaybeSchema>(activity: Activity<I, O>, fn: ActivityFunction<I, O>, limits?: ActivityLimits): void;
  bind<S extends Schema, I extends MaybeSchema, O extends MaybeSchema>(operation: Operation<S, I, O>, fn: OperationFunction<S, I, O>): void;
  bind(descriptor: unknown, fn: unknown, options?: object): void {
    this.add(descriptor, fn, here(), options);
  }

  /** Is `bind` for an orchestrator. */
  bindOrchestrator<I extends MaybeSchema, O extends MaybeSchema>(orchestrator: Orchestrator<I, O>, fn: OrchestratorFunction<I, O>, options?: { default?: boolean }): void {
    this.add(orchestrator, fn, here(), options);
  }

  /** Declares the limits of a queue, for callers that know only its name. */
  declareQueue(queue: Queue): void {
    this.#checkOpen();
    this.bindings.queues.push(queue);
  }

  /** Starts an orchestrator or a job, or signals an entity, at fixed times. For an entity, pass `operation.on(entity)`. */
  schedule<I extends MaybeSchema>(name: string, action: Action<I, MaybeSchema>, input: Sent<I> | undefined, options: ScheduleOptions): void {
    this.#checkOpen();
    const { target } = action instanceof Activity ? action.job() : action;
    const value = options.inputTemplate && input === undefined ? undefined : action.input.embed(input);
    this.bindings.schedules.push({ ...options, name, target, input: value });
  }

  /** @internal */
  protected add(descriptor: unknown, fn: unknown, at: string, options?: object, replace = false): void {
    const put = <D extends { name: string }, C>(map: Map<string, Binding<D, C>>, key: string, descriptor: D) => {
      if (typeof fn !== "function" || fn.constructor.name.includes("Generator")) {
        throw new TypeError(`bind ${descriptor.name}: this needs a plain or an async function; replace yield* by await`);
      }
      if (descriptor instanceof Orchestrator && fn.constructor.name !== "AsyncFunction" && asyncHelpers.test(String(fn))) {
        throw new TypeError(`bind ${descriptor.name}: the compiler has replaced its async functions; set the target to ES2017 or later`);
      }
      if (!replace || !map.has(key)) this.#checkOpen();
      const old = map.get(key);
      if (old && !replace) throw new TypeError(`${descriptor.name} is bound already, at ${old.at}`);
      map.set(key, { descriptor, fn: fn as Binding<D, C>["fn"], at, options: options ?? old?.options });
    };
    const { activities, orchestrators, operations } = this.bindings;
    if (descriptor instanceof Activity) put(activities, descriptor.name, descriptor);
    else if (descriptor instanceof Orchestrator) put(orchestrators, keyOf(descriptor.name, descriptor.version), descriptor);
    else if (descriptor instanceof Operation) put(operations, keyOf(descriptor.entity.name, descriptor.name), descriptor);
    else throw new TypeError("bind needs an Activity, an Orchestrator or an Operation");
  }

  #checkOpen(): void {
    if (this.bindings.sealed) throw new TypeError("bind all code before the worker starts");
  }
}
