import type { OrchestrationContext } from "@microsoft/durabletask-js";
import { Activity } from "./activity.ts";
import type { Attempt } from "./attempt.ts";
import type { Steps } from "./steps.ts";

/** The protocol has no step that publishes. But the items of an activity count once, so each Worker binds this one. */
export const Publish = new Activity<{ stream: string; item: unknown }, undefined>("durabletask.publish", { attempts: 10 });

/** The name of a stream and the type of its items, which are JSON. Each instance has its own stream of this name. */
export class Stream<T> {
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }

  /**
   * Adds an item from an activity. It resolves before the item is stored, unless too many are on their way: await it.
   * All items are stored before the result is sent. If one cannot be, the attempt fails, even if nobody awaits this.
   * The items of a failed attempt are retracted.
   */
  write(attempt: Attempt, item: T): Promise<void> {
    return attempt.write(this.name, item);
  }

  /** Adds an item from an orchestrator. It is the call of an activity, so it is a step in the history. */
  publish(o: OrchestrationContext, item: T): Steps<undefined> {
    return Publish.call(o, { stream: this.name, item });
  }
}
