import type { OrchestrationContext } from "@microsoft/durabletask-js";
import { type Turn, wrapStatus } from "./turn.ts";

/**
 * Decides whether to repair a fault at which the SDK alone would go on wrongly. A history that has passed a fault must
 * replay that way, and an old worker may take any turn. So a run counts its faults, and the server records the repaired ones.
 */
export class Repairs {
  readonly #o: OrchestrationContext;
  readonly #turn: Turn;
  /** The first and the last fault of each earlier turn with repairs. Undefined if the run began with a descriptor. */
  readonly #recorded: number[][] | undefined;
  #faults = 0;
  #stated = false;

  constructor(o: OrchestrationContext, turn: Turn) {
    this.#o = o;
    this.#turn = turn;
    this.#recorded = turn.repaired?.split(",").map((range) => range.split("-").map(Number));
  }

  /** Call it at each fault. */
  apply(): boolean {
    const fault = ++this.#faults;
    if (this.#o.isReplaying) return this.#recorded?.some(([first = 0, last = 0]) => first <= fault && fault <= last) ?? false;
    if (!this.#recorded) {
      this.#turn.warn(`left a fault of the SDK unrepaired in run "${this.#o.instanceId}": it began under bindOrchestrator, so bind it that way again`);
      return false;
    }
    if (!this.#stated) wrapStatus(this.#o, () => ({ "reprise.repaired": [fault, this.#faults] }));
    this.#stated = true;
    return true;
  }
}
