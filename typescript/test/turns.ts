import assert from "node:assert/strict";
import { NoOpLogger, TaskHubGrpcWorker, type TOrchestrator } from "@microsoft/durabletask-js";
import pb from "@microsoft/durabletask-js/dist/proto/orchestrator_service_pb.js";
import * as events from "@microsoft/durabletask-js/dist/utils/pb-helper.util.js";
import struct from "google-protobuf/google/protobuf/struct_pb.js";
import { Orchestrator, Worker } from "../src/index.ts";

/** How the code is registered: on the SDK's own worker, on ours by name, or on ours with a descriptor. */
export type Host = "sdk" | "plain" | "descriptor";

/** Plays the server for one run, so that a test decides the order of events. Each turn replays the whole history. */
export class Turns {
  host: Host;
  status: string | undefined;
  /** Those of each work item. */
  readonly properties = new Map([["reprise.repaired", ""]]);
  /** The newest action of each name. */
  readonly actions = new Map<string, pb.OrchestratorAction>();
  readonly #code: TOrchestrator;
  readonly #past: pb.HistoryEvent[] = [];

  constructor(host: Host, code: TOrchestrator) {
    this.host = host;
    this.#code = code;
  }

  async start(): Promise<string> {
    const actions = await this.#turn(events.newExecutionStartedEvent("code", "id"));
    if (this.status?.startsWith(`{"reprise.edition":2`)) this.#past.unshift(events.newEventRaisedEvent("reprise.edition", "2"));
    return actions;
  }

  /** Each line is a turn, such as "ok charge => ship": an event, and the actions that the code must answer with. */
  async play(...lines: string[]): Promise<void> {
    for (const line of lines) {
      const [cause = ""] = line.split(" =>");
      const actions = await (cause === "start" ? this.start() : this.#turn(this.#event(cause)));
      assert.equal(`${cause} => ${actions}`.trim(), line);
    }
  }

  #event(cause: string): pb.HistoryEvent {
    const [verb, name = ""] = cause.split(" ");
    const id = this.actions.get(name)?.getId() ?? -1;
    switch (verb) {
      case "ok":
        return events.newTaskCompletedEvent(id, `"${name} done"`);
      case "fail":
        return events.newTaskFailedEvent(id, new Error("no"));
      case "lose":
        return events.newTaskFailedEvent(id, Object.assign(new Error("no"), { stack: "reprise.outcome=unknown\nError: no" }));
      case "fire":
        return events.newTimerFiredEvent(id, new Date(0));
      case "cancel":
        return events.newEventRaisedEvent("reprise.cancel", `{"reason":"why"}`);
      default:
        assert.equal(verb, "raise");
        return events.newEventRaisedEvent(name, "true");
    }
  }

  async #turn(event: pb.HistoryEvent): Promise<string> {
    const worker = new (this.host === "sdk" ? TaskHubGrpcWorker : Worker)({ logger: new NoOpLogger() });
    if (this.host === "descriptor" && worker instanceof Worker) worker.bindOrchestrator(new Orchestrator("code"), this.#code);
    else worker.addNamedOrchestrator("code", this.#code);
    const fresh = [events.newOrchestratorStartedEvent(new Date(0)), event];
    const request = new pb.OrchestratorRequest().setInstanceid("id").setPasteventsList(this.#past).setNeweventsList(fresh);
    for (const [name, value] of this.properties) request.getPropertiesMap().set(name, new struct.Value().setStringValue(value));
    const answer = pb.OrchestratorResponse.deserializeBinary(await worker.processOrchestratorRequest(request.serializeBinary()));
    this.status = answer.getCustomstatus()?.getValue();
    const faults = /^{"reprise.repaired":\[(\d+),(\d+)]/.exec(this.status ?? "")?.slice(1).join("-");
    if (faults) this.properties.set("reprise.repaired", [this.properties.get("reprise.repaired"), faults].filter(Boolean).join());
    this.#past.push(...fresh);
    return answer.getActionsList().map((action) => this.#record(action)).join(", ");
  }

  #record(action: pb.OrchestratorAction): string {
    const [id, end, call, sent] = [action.getId(), action.getCompleteorchestration(), action.getScheduletask(), action.getSendevent()];
    const name = end ? "end" : ((call ?? sent)?.getName() ?? "timer");
    this.actions.set(name, action);
    if (end) return end.getFailuredetails()?.getErrortype() ?? `return ${end.getResult()?.getValue() ?? ""}`;
    if (sent) this.#past.push(events.newEventSentEvent(id, "id", name));
    else this.#past.push(call ? events.newTaskScheduledEvent(id, name, call.getInput()?.getValue()) : events.newTimerCreatedEvent(id, new Date(0)));
    return name;
  }
}
