import type { OrchestrationContext, Task } from "@microsoft/durabletask-js";
import { type ActivityOptions, type CallOptions, tagsOf, withDefaults } from "./options.ts";

/** A part of an orchestrator that gives a T. Run it with yield*. */
export type Steps<T> = AsyncGenerator<Task<unknown>, T, unknown>;

/** The name, types and options of an activity. Orchestrators call it, and a Worker binds its function. */
export class Activity<In, Out> {
  readonly name: string;
  readonly options: ActivityOptions;

  constructor(name: string, options: ActivityOptions = {}) {
    this.name = name;
    this.options = options;
  }

  /** Runs the activity and gives its result: `const out = yield* Charge.call(o, order)`. */
  async *call(o: OrchestrationContext, input: In, options?: CallOptions): Steps<Out> {
    return (yield this.start(o, input, options)) as Out;
  }

  /** Starts the activity, and returns a task for the SDK's whenAll and whenAny. */
  start(o: OrchestrationContext, input: In, options?: CallOptions): Task<Out> {
    return o.callActivity<In, Out>(this.name, input, { tags: tagsOf(withDefaults(this.options, options)) });
  }
}
