import type { OrchestrationContext, Task } from "@microsoft/durabletask-js";
import type { HistoryEvent, OrchestratorAction } from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";

/** The private members of the SDK's context that say how a turn ends. */
interface Internals {
  _isComplete: boolean;
  _saveEvents: boolean;
  getActions(): OrchestratorAction[];
}

const reserved = new Set(["reprise.edition", "reprise.cancel"]);
const nameOf = (event: HistoryEvent) => event.getEventraised()?.getName().toLowerCase();

/**
 * Knows which external events the code has not read. The SDK gives the events of a name to its waits in their order.
 * A wait has read its event once it has ended a yield, or the code has asked for its result.
 */
export class Inbox {
  /** True while the code runs. The SDK asks for results, too. */
  codeRuns = false;
  readonly #sdk: Internals;
  readonly #history: () => HistoryEvent[];
  readonly #waits = new Map<string, Task<unknown>[]>();
  readonly #read = new Set<Task<unknown>>();

  constructor(o: OrchestrationContext, history: () => HistoryEvent[]) {
    this.#sdk = o as unknown as Internals;
    this.#history = history;
    const wait = o.waitForExternalEvent.bind(o);
    o.waitForExternalEvent = (name) => this.#watch(name.toLowerCase(), wait(name));
    // The SDK would sort the events by name, and drop those that a wait has taken.
    const actions = this.#sdk.getActions.bind(o);
    this.#sdk.getActions = () => {
      const all = actions();
      if (this.#sdk._saveEvents) all.at(-1)?.getCompleteorchestration()?.setCarryovereventsList([...this.unread().values()]);
      return all;
    };
  }

  /** Notes that the code has got the outcome of a task. After continueAsNew, that comes too late. */
  see(task: Task<unknown>): void {
    if (task.isComplete && !this.#sdk._isComplete) this.#read.add(task);
  }

  /** Returns the unread events by their numbers, oldest first. */
  unread(): Map<number, HistoryEvent> {
    const waits = new Map([...this.#waits].map(([name, all]) => [name, all.filter((wait) => wait.isComplete).reverse()]));
    const unread = new Map<number, HistoryEvent>();
    let number = 0;
    for (const event of this.#history()) {
      const name = nameOf(event);
      if (name === undefined || reserved.has(name)) continue;
      const wait = waits.get(name)?.pop();
      if (!wait || !this.#read.has(wait)) unread.set(number, event);
      number++;
    }
    return unread;
  }

  #watch<T>(name: string, wait: Task<T>): Task<T> {
    const waits = this.#waits.get(name) ?? [];
    waits.push(wait);
    this.#waits.set(name, waits);
    const result = wait.getResult.bind(wait);
    const getResult = () => {
      if (this.codeRuns) this.see(wait);
      return result();
    };
    return Object.defineProperties(wait, { getResult: { value: getResult }, result: { get: () => (wait.isComplete ? getResult() : undefined) } });
  }
}
