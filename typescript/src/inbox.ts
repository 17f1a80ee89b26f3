import type { OrchestrationContext, Task } from "@microsoft/durabletask-js";
import type { HistoryEvent, OrchestratorAction } from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";
import type { Order } from "./order.ts";
import { onEvent } from "./tasks.ts";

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
  readonly #order: Order;
  /** The waits that have got an event, in the order of the events. */
  readonly #waits = new Map<string, Task<unknown>[]>();
  /** Those of them that the code has not read. */
  readonly #unread = new Set<Task<unknown>>();

  constructor(o: OrchestrationContext, history: () => HistoryEvent[], order: Order) {
    this.#sdk = o as unknown as Internals;
    this.#history = history;
    this.#order = order;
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
    if (!this.#sdk._isComplete) this.#unread.delete(task);
  }

  /** Reports whether a task has got an event that the code has not read. */
  holdsUnread(task: Task<unknown>): boolean {
    return this.#unread.has(task);
  }

  /** Returns the unread events by their numbers, oldest first. */
  unread(): Map<number, HistoryEvent> {
    const waits = new Map([...this.#waits].map(([name, all]) => [name, all.toReversed()]));
    const unread = new Map<number, HistoryEvent>();
    let number = 0;
    for (const event of this.#history()) {
      const name = nameOf(event);
      if (name === undefined || reserved.has(name)) continue;
      const wait = waits.get(name)?.pop();
      if (!wait || this.#unread.has(wait)) unread.set(number, event);
      number++;
    }
    return unread;
  }

  #watch<T>(name: string, wait: Task<T>): Task<T> {
    onEvent(wait, () => {
      const waits = this.#waits.get(name) ?? [];
      this.#order.add(wait, { event: name, nth: waits.length });
      waits.push(wait);
      this.#waits.set(name, waits);
      this.#unread.add(wait);
    });
    const result = wait.getResult.bind(wait);
    const getResult = () => {
      if (this.codeRuns) this.see(wait);
      return result();
    };
    return Object.defineProperties(wait, { getResult: { value: getResult }, result: { get: () => (wait.isComplete ? getResult() : undefined) } });
  }
}
