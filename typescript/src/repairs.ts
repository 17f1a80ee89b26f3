import type { OrchestrationContext, TaskHubGrpcWorker } from "@microsoft/durabletask-js";
import type { HistoryEvent, OrchestratorRequest } from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";
import type { RuntimeOrchestrationContext } from "@microsoft/durabletask-js/dist/worker/runtime-orchestration-context.js";

const marker = "durabletask.repaired";

/**
 * Decides whether to repair a fault at which the SDK alone would go on wrongly. A history that has passed a fault must
 * replay that way. So a run counts its faults, and sends itself an event with the number of the first repaired one.
 * A run without a fault records nothing, and any worker can replay it.
 */
export class Repairs {
  readonly #o: OrchestrationContext;
  readonly #history: HistoryEvent[];
  #recorded: number | undefined;
  #faults = 0;
  #state: "off" | "unrecorded" | "on" = "off";

  constructor(o: OrchestrationContext, history: HistoryEvent[]) {
    this.#o = o;
    this.#history = history;
  }

  /** Call it at each fault. */
  apply(): boolean {
    if (this.#state !== "off") return true;
    this.#recorded ??= Number(this.#history.find((event) => event.getEventsent()?.getName() === marker)?.getEventsent()?.getInput()?.getValue());
    if (++this.#faults !== this.#recorded && this.#o.isReplaying && !this.#isRewoundToHere()) return false;
    this.#state = "unrecorded";
    return true;
  }

  /** Call it before each wait. A run that ends at its fault needs no record. */
  record(): void {
    if (this.#state !== "unrecorded") return;
    this.#state = "on";
    this.#o.sendEvent(this.#o.instanceId, marker, this.#faults);
    this.#o.waitForExternalEvent(marker);
  }

  /** A rewind can keep a failure, and remove all that the run did about it. */
  #isRewoundToHere(): boolean {
    const lastAction = (this.#o as RuntimeOrchestrationContext)._sequenceNumber;
    return this.#history.some((event) => event.hasExecutionrewound()) && this.#history.every((event) => event.getEventid() <= lastAction);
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
  return (o) => {
    const turn = turns.get(o.instanceId);
    return new Repairs(o, turn?.getPasteventsList().concat(turn.getNeweventsList()) ?? []);
  };
}
