import { type OrchestrationContext, TimerTask, whenAny } from "@microsoft/durabletask-js";
import { Driver } from "./driver.ts";
import { type Duration, milliseconds } from "./options.ts";
import { type Steps, watched } from "./steps.ts";
import { abandon } from "./tasks.ts";

/** The name of an event and the type of its data. Clients raise it, and orchestrators wait for it. */
export class ExternalEvent<T> {
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }

  /** Gives the data of the next event, or undefined after the timeout. An event that comes later stays for the next wait. */
  wait(o: OrchestrationContext): Steps<T>;
  wait(o: OrchestrationContext, options: { timeout?: Duration }): Steps<T | undefined>;
  wait(o: OrchestrationContext, { timeout }: { timeout?: Duration } = {}): Steps<T | undefined> {
    return watched(o, `the wait for "${this.name}"`, () => this.#wait(o, timeout));
  }

  async *#wait(o: OrchestrationContext, timeout: Duration | undefined): Steps<T | undefined> {
    const seconds = timeout === undefined ? undefined : milliseconds(timeout) / 1000;
    if (Driver.of(o)?.isCanceled) yield new TimerTask(); // this throws, and leaves a waiting event to the clean-up
    const event = o.waitForExternalEvent(this.name);
    const timer = seconds === undefined || event.isComplete ? undefined : o.createTimer(seconds);
    try {
      yield timer ? whenAny([event, timer]) : event;
      return event.isComplete ? ((event.result ?? null) as T) : undefined; // an event without data is no timeout
    } finally {
      timer?.cancel();
      abandon(o, this.name, event);
    }
  }
}
