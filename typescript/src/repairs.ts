import type { OrchestrationContext, TaskHubGrpcWorker } from "@microsoft/durabletask-js";
import type { HistoryEvent, OrchestratorRequest } from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";

/**
 * Decides whether to repair a fault at which the SDK alone would go on wrongly. A history that has passed a fault must
 * replay that way. So a run counts its faults, and sends itself an event with the number of the first repaired one.
 * A run without a fault records nothing, and any worker can replay it.
 */
export class Repairs {
  readonly #o: OrchestrationContext;
  readonly #history: HistoryEvent[];
  #sent: Set<string | undefined> | undefined;
  #faults = 0;
  #state: "off" | "unrecorded" | "on" = "off";

  constructor(o: OrchestrationContext, history: HistoryEvent[]) {
    this.#o = o;
    this.#history = history;
  }

  /** Call it at each fault. */
  apply(): boolean {
    if (this.#state !== "off") return true;
    this.#faults++;
    this.#sent ??= new Set(this.#history.map((event) => event.getEventsent()?.getName()));
    if (this.#o.isReplaying && !this.#sent.has(this.#marker())) return false;
    this.#state = "unrecorded";
    return true;
  }

  /** Call it before each wait. A run that ends at its fault needs no record: a rewind removes that turn. */
  record(): void {
    if (this.#state !== "unrecorded") return;
    this.#state = "on";
    this.#o.sendEvent(this.#o.instanceId, this.#marker());
    this.#o.waitForExternalEvent(this.#marker());
  }

  /** The number is in the name, because workers do not get the data of sent events back. */
  #marker(): string {
    return `durabletask.repaired.${this.#faults}`;
  }
}

/** Returns a function that gives the Repairs for a turn on this worker. The SDK shows an orchestrator no history. */
export function repairsOn(worker: TaskHubGrpcWorker): (o: OrchestrationContext) => Repairs {
  const sdk = worker as unknown as { _executeOrchestratorInternal(turn: OrchestratorRequest, ...rest: unknown[]): Promise<void> };
  const execute = sdk._executeOrchestratorInternal.bind(sdk);
  const turns = new Map<string, OrchestratorRequest>(); // of two turns of an instance, only the newer one counts
  sdk._executeOrchestratorInternal = (turn, ...rest) => {
    const id = turn.getInstanceid();
    turns.set(id, turn);
    return execute(turn, ...rest).finally(() => turns.get(id) === turn && turns.delete(id));
  };
  return (o) => new Repairs(o, turns.get(o.instanceId)?.getPasteventsList() ?? []);
}
