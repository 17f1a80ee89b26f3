// A release renames an activity while orchestrations are open.
import assert from "node:assert/strict";
import { control, range, until } from "../hub.js";

const release = (activity) => ({
  async *main(ctx) {
    const result = yield ctx.callActivity(activity, 1);
    ctx.setCustomStatus("waits");
    yield ctx.waitForExternalEvent("go");
    return result;
  },
});

// open starts orchestrations, and waits until they have passed the activity.
async function open(hub, prefix, count) {
  const ids = await Promise.all(range(count).map((i) => hub.start("main", null, { instanceId: prefix + i })));
  for (const id of ids) await until(async () => (await hub.state(id)).serializedCustomStatus);
  return ids;
}

const why = (hub, id) => control(`why/${hub.name}/${id}`);

async function park(hub, ids) {
  for (const id of ids) await hub.raise(id, "go");
  for (const id of ids) await until(async () => /does not fit the history.*let-fail/s.test(await why(hub, id)));
}

export const cases = {
  async "a bad release parks until the rollback"(hub) {
    let stop = await hub.worker(release("same"));
    const [given, ...old] = await open(hub, "old", 12);
    await stop();
    stop = await hub.worker(release("double"));
    const young = await open(hub, "new", 12);
    await park(hub, [given, ...old]);

    await control(`let-fail/${hub.name}/${given}`);
    assert.equal((await hub.ended(given, "FAILED")).failureDetails.errorType, "NonDeterminismError");

    await stop();
    await hub.worker(release("same"));
    for (const id of old) assert.equal(await hub.result(id), 1);

    await park(hub, young);
    await hub.worker(release("double")); // beside the other one
    for (const id of young) assert.equal(await hub.result(id), 2);
  },

  async "a run that an operator has let fail can be rewound after the rollback"(hub) {
    let stop = await hub.worker(release("same"));
    const [id] = await open(hub, "old", 1);
    await stop();
    stop = await hub.worker(release("double"));
    await park(hub, [id]);
    await control(`let-fail/${hub.name}/${id}`);
    await hub.ended(id, "FAILED");
    assert.match(await why(hub, id), /reprise rewind old0/);
    await stop();
    await hub.worker(release("same"));
    await hub.client.rewindInstance(id, "rollback");
    assert.equal(await hub.result(id), 1);
  },
};
