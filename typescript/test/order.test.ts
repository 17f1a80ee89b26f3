import assert from "node:assert/strict";
import { test } from "node:test";
import { type OrchestrationContext, whenAll, whenAny } from "@microsoft/durabletask-js";
import { Activity, ExternalEvent, shielded, type Steps } from "../src/index.ts";
import { Turns } from "./turns.ts";

const activity = (name: string) => new Activity<unknown, string>(name);
const [Slow, Check, Release] = [activity("slow"), activity("check"), activity("release")];
const Document = new ExternalEvent<boolean>("document");

test("the task that ended first wins a whenAny, although the code was busy", async () => {
  async function* race(o: OrchestrationContext) {
    const [timer, checked] = [o.createTimer(60), Check.start(o, 1)];
    yield* Slow.call(o, 1);
    const tasks = [o.waitForExternalEvent("approve"), o.waitForExternalEvent("withdraw"), timer, checked];
    const winner: unknown = yield whenAny(tasks);
    return tasks.findIndex((task) => task === winner);
  }
  const ends = ["raise approve =>", "raise withdraw =>", "fire timer =>", "ok check =>"];
  for (const [winner, first] of ends.entries()) {
    const later = ends.filter((end) => end !== first);
    await new Turns("descriptor", race).play("start => timer, check, slow", first, ...later, `ok slow => return ${winner}`);
  }
});

test("a deadline beats only the events that came after it", async () => {
  const run = new Turns("descriptor", async function* (o): Steps<number> {
    const deadline = o.createTimer(60);
    yield* Slow.call(o, 1);
    let documents = 0;
    while ((yield whenAny([o.waitForExternalEvent("document"), deadline])) !== deadline) documents++;
    return documents;
  });
  const raise = "raise document =>";
  await run.play("start => timer, slow", raise, raise, "fire timer =>", raise, "ok slow => return 2");
  assert.match(run.status ?? "", /"unread":\[2]/);
});

test("a group ends with its last or its first part", async () => {
  async function* race(o: OrchestrationContext): Steps<boolean> {
    yield* Slow.call(o, 1);
    const wait = (name: string) => o.waitForExternalEvent(name);
    const [both, either] = [whenAll([wait("a"), wait("b")]), whenAny([wait("c"), wait("d")])];
    return (yield whenAny([both, either])) === both;
  }
  const after = (order: string, result: boolean) =>
    new Turns("descriptor", race).play("start => slow", ...order.split(" ").map((name) => `raise ${name} =>`), `ok slow => return ${String(result)}`);
  await after("a d b c", false);
  await after("b a d c", true);
});

test("a canceled run reads no waiting event, and does not continue as new", async () => {
  const nextSteps: ((o: OrchestrationContext) => AsyncGenerator<unknown, unknown>)[] = [
    (o) => Document.wait(o),
    (o) => Document.wait(o, { timeout: "1h" }),
    async function* (o) {
      yield whenAny([o.waitForExternalEvent("document"), o.waitForExternalEvent("other")]);
    },
    async function* (o) {
      yield whenAll([]);
      o.continueAsNew(null, true);
    },
  ];
  for (const next of nextSteps) {
    const run = new Turns("descriptor", async function* (o) {
      try {
        yield* Slow.call(o, 1);
        yield* next(o);
      } catch (error) {
        yield* Release.call(o, 1);
        throw error;
      }
    });
    await run.play("start => slow", "raise document =>", "cancel =>", "ok slow => release", "ok release => RepriseCanceled");
    assert.match(run.status ?? "", /"unread":\[0]/);
  }
});

test("a canceled run gets the outcome of a step that it awaits together with a timer", async () => {
  async function* paced(o: OrchestrationContext) {
    try {
      yield whenAll([o.createTimer(1), Slow.start(o, 1)]);
      return "done";
    } catch (error) {
      return (error as Error).cause instanceof AggregateError ? "canceled, and failed" : "canceled";
    }
  }
  const canceled = ["start => timer, slow", "fire timer =>", "cancel =>"];
  await new Turns("descriptor", paced).play(...canceled, `ok slow => return "done"`);
  await new Turns("descriptor", paced).play(...canceled, `fail slow => return "canceled, and failed"`);
});

test("the clean-up gets the event that a canceled wait has left", () =>
  new Turns("descriptor", async function* (o) {
    try {
      yield* Slow.call(o, 1);
      return yield* Document.wait(o);
    } catch {
      return [yield* shielded(o, () => Document.wait(o))];
    }
  }).play("start => slow", "raise document =>", "cancel =>", "ok slow => return [true]"));
