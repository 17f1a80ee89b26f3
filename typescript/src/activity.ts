import type { OrchestrationContext, Task } from "@microsoft/durabletask-js";
import { type ActivityOptions, type CallOptions, tagsOf, withDefaults } from "./options.ts";
import { resultOf, startedIn, type Steps, watched } from "./steps.ts";

/** The name, types and options of an activity. Orchestrators call it, and a Worker binds its function. */
export class Activity<In, Out> {
  readonly name: string;
  readonly options: ActivityOptions;

  constructor(name: string, options: ActivityOptions = {}) {
    this.name = name;
    this.options = options;
  }

  /** Runs the activity and gives its result: `const out = yield* Charge.call(o, order)`. */
  call(o: OrchestrationContext, input: In, options?: CallOptions): Steps<Out> {
    return watched(o, `the call of "${this.name}"`, () => resultOf(this.start(o, input, options)));
  }

  /** Starts the activity, and returns a task for resultOf, whenAll and whenAny. */
  start(o: OrchestrationContext, input: In, options?: CallOptions): Task<Out> {
    return startedIn(o, o.callActivity<In, Out>(this.name, input, { tags: tagsOf(withDefaults(this.options, options)) }));
  }
}
