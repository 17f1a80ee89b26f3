import type { OrchestrationContext, SubOrchestrationOptions, Task } from "@microsoft/durabletask-js";
import { resultOf, startedIn, type Steps, watched } from "./steps.ts";

/** The SDK's retries are left out: they would start a canceled child again, and forget an unknown outcome. */
export type ChildOptions = Omit<SubOrchestrationOptions, "retry">;

/** The name and types of an orchestrator. Clients start it, orchestrators call it, and a Worker binds its function. */
export class Orchestrator<In, Out> {
  readonly name: string;
  /** Keeps an Activity from passing as an Orchestrator. */
  readonly kind = "orchestrator";

  constructor(name: string) {
    this.name = name;
  }

  /** Runs it as a sub-orchestration and gives its result: `const receipt = yield* Fulfil.call(o, order)`. */
  call(o: OrchestrationContext, input: In, options?: ChildOptions): Steps<Out> {
    return watched(o, `the call of "${this.name}"`, () => resultOf(this.start(o, input, options)));
  }

  /** Starts it as a sub-orchestration, and returns a task for resultOf, whenAll and whenAny. */
  start(o: OrchestrationContext, input: In, options?: ChildOptions): Task<Out> {
    return startedIn(o, o.callSubOrchestrator<In, Out>(this.name, input, options));
  }
}
