// Steps of an orchestration: history, results, activities, children and timers.
import assert from "node:assert/strict";
import { RetryPolicy, whenAll, whenAny } from "@microsoft/durabletask-js";
import { control, range, Status, until } from "../hub.js";
import { complete, createChild, createTimer, kinds, message, scheduleTask, text } from "../protocol.js";

const retry = new RetryPolicy({ maxNumberOfAttempts: 3, firstRetryIntervalInMilliseconds: 10 });

// failsTwice returns an activity that returns 3 at its third call.
function failsTwice() {
  let calls = 0;
  return () => {
    if (++calls < 3) throw new Error("not yet");
    return calls;
  };
}

export const cases = {
  async "an activity, a timer and a child make twelve events"(hub) {
    await hub.worker({
      async *main(ctx) {
        yield ctx.callActivity("double", 1);
        yield ctx.createTimer(0);
        yield ctx.callSubOrchestrator("echoes");
      },
    });
    const { instanceId, createdAt } = await hub.ended(await hub.start("main"));
    const events = await hub.events(instanceId);
    assert.deepEqual(events.map((e) => `${e.type} ${e.eventId}`), [
      "OrchestratorStarted -1", "ExecutionStarted -1", "TaskScheduled 1",
      "OrchestratorStarted -1", "TaskCompleted -1", "TimerCreated 2",
      "OrchestratorStarted -1", "TimerFired -1", "SubOrchestrationInstanceCreated 3",
      "OrchestratorStarted -1", "SubOrchestrationInstanceCompleted -1", "ExecutionCompleted 4",
    ]);
    assert.deepEqual([events[4].taskScheduledId, events[7].timerId, events[10].taskScheduledId], [1, 2, 3]);
    const clock = [createdAt, ...events.filter((e) => e.type === "OrchestratorStarted").map((e) => e.timestamp)];
    assert.deepEqual(clock, clock.toSorted((a, b) => a - b));
  },

  async "replay sees the same clock and the same random IDs"(hub) {
    await hub.worker({
      async *main(ctx) {
        for (const _ of range(3)) {
          const seen = [ctx.currentUtcDateTime.getTime(), ctx.newGuid()];
          assert.deepEqual(yield ctx.callActivity("same", seen), seen);
        }
      },
    });
    await hub.run("main");
  },

  async "actions may come in any order, and keep their IDs"(hub) {
    const id = await hub.start("main");
    const fireAt = message("Timestamp", { seconds: 4e9 });
    const actions = [createTimer(7, { fireAt }), complete(9, { orchestrationStatus: Status.COMPLETED }), createTimer(0, { fireAt })];
    await hub.answer(await hub.stream().next(), actions);
    await hub.ended(id);
    assert.deepEqual((await hub.events(id)).map((e) => e.eventId), [-1, -1, 0, 7, 9]);
  },

  async "small values come back as they are"(hub) {
    await hub.worker({
      async *main(ctx, value) {
        return yield ctx.callSubOrchestrator("echoes", yield ctx.callActivity("same", value));
      },
    });
    const values = [0, false, null, "", undefined, [], { "ü<": "☂" }];
    assert.deepEqual(await Promise.all(values.map((value) => hub.run("main", value))), values);
  },

  async "each answer replaces the custom status"(hub) {
    const instanceId = await hub.start("main");
    const stream = hub.stream();
    let item = await stream.next();
    for (const status of ['"half"', "", "1", undefined]) {
      await hub.answer(item, [], status === undefined ? {} : { customStatus: text(status) });
      await hub.raise(instanceId, "go");
      item = await stream.next();
      await until(async () => (await hub.events(instanceId)).length === item.pasteventsList.length);
      const { orchestrationstate } = await hub.call("getInstance", { instanceId, getInputsAndOutputs: true });
      assert.equal(orchestrationstate.customstatus?.value, status);
    }
  },

  async "activities run at the same time"(hub) {
    const allRun = Promise.withResolvers();
    let running = 0;
    await hub.worker({
      async meet(_, n) {
        if (++running === 20) allRun.resolve();
        await allRun.promise;
        return n;
      },
      async *main(ctx) {
        return yield whenAll(range(20).map((n) => ctx.callActivity("meet", n)));
      },
    });
    assert.deepEqual(await hub.run("main"), range(20));
  },

  async "the SDK retries an activity, and the server does not"(hub) {
    await hub.worker({
      flaky: failsTwice(),
      async *main(ctx) {
        return yield ctx.callActivity("flaky", null, { retry });
      },
    });
    const id = await hub.start("main");
    assert.equal(await hub.result(id), 3);
    assert.equal((await hub.events(id, "TaskFailed")).length, 2);
  },

  async "the SDK retries parallel activities"(hub) {
    const flaky = range(3).map(failsTwice);
    await hub.worker({
      flaky: (_, n) => flaky[n](),
      async *main(ctx) {
        return yield whenAll(range(3).map((n) => ctx.callActivity("flaky", n, { retry })));
      },
    });
    assert.deepEqual(await hub.run("main"), [3, 3, 3]);
  },

  async "a child that nobody waits for still runs"(hub) {
    await hub.worker({
      async *main(ctx) {
        ctx.callSubOrchestrator("echoes", 1, { instanceId: "c" });
      },
    });
    await hub.run("main");
    await hub.reaches("c", "COMPLETED");
  },

  async "failure details pass through unchanged"(hub) {
    const failureDetails = message("TaskFailureDetails", {
      errorType: "Outer",
      stackTrace: text("at line 1"),
      isNonRetriable: true,
      innerFailure: message("TaskFailureDetails", { errorType: "Inner", errorMessage: "deep" }),
      properties: { limit: message("Value", { numberValue: 5 }) },
    });
    const want = failureDetails.toObject();
    const stream = hub.stream();
    await hub.start("parent");
    await hub.answer(await stream.next(), [createChild(0, { name: "child", instanceId: "c" })]);
    await hub.answer(await stream.next(), [scheduleTask(0, { name: "work" })]);
    await hub.complete(await stream.next("activityrequest"), { failureDetails });
    const child = await stream.next();
    const mark = hub.losesAnswers ? "reprise.outcome=unknown\n" : ""; // the lost attempt may have acted
    const marked = { ...want, stacktrace: { value: mark + "at line 1" } };
    assert.deepEqual(child.neweventsList[1].taskfailed.failuredetails, marked);
    await hub.answer(child, [complete(1, { orchestrationStatus: Status.FAILED, failureDetails })]);
    assert.deepEqual((await stream.next()).neweventsList[1].suborchestrationinstancefailed.failuredetails, marked);
    assert.deepEqual((await hub.call("getInstance", { instanceId: "c", getInputsAndOutputs: true })).orchestrationstate.failuredetails, want);
  },

  async "a worker fails an orchestration that it does not know"(hub) {
    await hub.worker();
    assert.match((await hub.ended(await hub.start("missing"), "FAILED")).failureDetails.message, /missing/);
  },

  async "an orchestration whose code has changed is parked, until an operator lets it fail"(hub) {
    await hub.worker({
      async *main(ctx) {
        yield ctx.callActivity(ctx.isReplaying ? "same" : "double", 1);
      },
    });
    const id = await hub.start("main");
    await until(async () => /does not fit the history/.test(await control(`why/${hub.name}/${id}`)));
    await control(`let-fail/${hub.name}/${id}`);
    assert.match((await hub.ended(id, "FAILED")).failureDetails.errorType, /NonDeterminism/);
  },

  async "an activity gets its version and tags"(hub) {
    const id = await hub.start("main");
    const stream = hub.stream();
    await hub.answer(await stream.next(), [scheduleTask(4, { name: "work", version: text("3"), tags: { team: "red" } })]);
    const task = await stream.next("activityrequest");
    const tags = new Map(task.tagsMap);
    assert.deepEqual([task.orchestrationinstance.instanceid, task.taskid, task.version.value, tags.get("team")], [id, 4, "3", "red"]);
    assert.deepEqual([...tags.keys()], ["reprise.attempt", "reprise.key", "reprise.token", "team"]);
    assert.equal((await hub.events(id, "TaskScheduled"))[0].tags.team, "red");
  },

  async "a child knows its parent, version and tags"(hub) {
    await hub.worker({
      async *child(ctx) {
        return [ctx.parent, ctx.version];
      },
    });
    const id = await hub.start("callsChild", { name: "child", instanceId: "c", version: "3", tags: { team: "red" } });
    assert.deepEqual(await hub.result(id), [{ name: "callsChild", instanceId: id, taskScheduledId: 1 }, "3"]);
    assert.equal((await hub.state("c")).tags.team, "red");
  },

  async "a child without an ID gets one from its parent"(hub) {
    await hub.start("parent", null, { instanceId: "p" });
    const stream = hub.stream();
    const parent = await stream.next();
    await hub.answer(parent, [createChild(26, { name: "child" })]);
    const child = await stream.next();
    assert.equal(child.instanceid, "p:001a");
    assert.deepEqual(child.neweventsList[1].executionstarted.parentinstance.orchestrationinstance, { instanceid: "p", executionid: parent.executionid });
  },

  async "a child cannot take the ID of a live instance"(hub) {
    await hub.worker();
    const instanceId = await hub.running("waits");
    await hub.ended(await hub.start("callsChild", { name: "echoes", instanceId }), "FAILED");
    assert.equal(await hub.status(instanceId), "RUNNING");
  },

  async "a retried child replaces the ended one with its ID"(hub) {
    await hub.worker({
      double: failsTwice(),
      async *main(ctx) {
        return yield ctx.callSubOrchestrator("doubles", 1, { instanceId: "c", retry });
      },
    });
    assert.equal(await hub.run("main"), 3);
  },

  async "a timer never fires early"(hub) {
    await hub.worker({
      async *main(ctx) {
        const at = new Date(ctx.currentUtcDateTime.getTime() + 321);
        yield whenAny([ctx.createTimer(3600), ctx.createTimer(at)]);
        return [at.getTime(), ctx.currentUtcDateTime.getTime()];
      },
    });
    const id = await hub.start("main");
    const [at, woke] = await hub.result(id);
    assert.ok(woke >= at && (await hub.state(id)).lastUpdatedAt >= at);
    assert.deepEqual((await hub.events(id, "TimerFired")).map((e) => [e.timerId, e.fireAt.getTime()]), [[2, at]]);
  },

  async "a timer in the past fires, with its own time"(hub) {
    await hub.start("main");
    const stream = hub.stream();
    const fireAt = message("Timestamp", { seconds: 1e9, nanos: 123456700 });
    await hub.answer(await stream.next(), [createTimer(0, { fireAt })]);
    const item = await stream.next();
    assert.deepEqual(kinds(item.pasteventsList), ["orchestratorstarted", "executionstarted", "timercreated"]);
    assert.deepEqual(item.neweventsList[1].timerfired, { fireat: { seconds: 1e9, nanos: 123456700 }, timerid: 0 });
  },

  async "a history above 4 MiB reaches the worker and the client"(hub) {
    await hub.worker({
      large: () => "x".repeat(900_000),
      async *main(ctx) {
        return (yield whenAll(range(5).map(() => ctx.callActivity("large")))).join("").length;
      },
    });
    const instanceId = await hub.start("main");
    assert.equal(await hub.result(instanceId), 4_500_000);
    const chunks = await hub.call("streamInstanceHistory", { instanceId });
    assert.ok(chunks.length > 1);
    assert.equal(chunks.flatMap((c) => c.eventsList).filter((e) => e.taskcompleted).length, 5);
  },
};
