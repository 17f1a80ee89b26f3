// A stream of work items that a case answers by hand, as the SDKs of other languages would.
//
// If a node stalls, an item comes again with a new token, and the first answer may be lost. So a case sees each
// piece of work once, and the stream gives the case's answer to each later delivery, as a deterministic worker does.
import assert from "node:assert/strict";
import { until } from "./until.js";

// For each kind of item: what all deliveries of the same work have in common, and the call that gives one back.
const batch = { identity: (item) => [item.instanceid, item.entitystate], abandon: "abandonTaskEntityWorkItem" };
const kinds = {
  orchestratorrequest: {
    identity: (item) => [item.instanceid, item.executionid, item.requireshistorystreaming ? cause(item) : item.pasteventsList.length],
    abandon: "abandonTaskOrchestratorWorkItem",
  },
  activityrequest: { identity: (item) => [item.orchestrationinstance, item.taskid], abandon: "abandonTaskActivityWorkItem" },
  entityrequest: batch,
  entityrequestv2: batch,
};

// A step that comes without its past is known by the first event that has arrived for it.
const cause = (item) => ({ ...item.neweventsList[1], timestamp: undefined });

// Work is a step, an activity or a batch of operations. Its deliveries are the items that have come for it.
class Work {
  deliveries = [];
  #send;

  constructor(stream, kind) {
    this.stream = stream;
    this.kind = kind;
  }

  async deliver(request, token) {
    const item = { ...request, token, work: this };
    this.deliveries.push(item);
    await this.#send?.(item);
  }

  // after waits for the delivery that follows an item.
  after(item) {
    return until(() => this.deliveries[this.deliveries.indexOf(item) + 1]);
  }

  // respond calls send with the item, and with each delivery after it.
  async respond(item, send) {
    const later = this.deliveries.slice(this.deliveries.indexOf(item) + 1);
    this.#send = send;
    await (this.stream.losesAnswers ? this.stream.call(kinds[this.kind].abandon, { completionToken: item.token }) : send(item));
    for (const delivery of later) await send(delivery);
  }
}

export class Stream {
  pings = 0;
  error; // of the stream, or of an answer to a repeated delivery
  #work = new Map();
  #unseen = [];
  #items;
  #closed = false;

  // call calls a method on the connection of the stream. With losesAnswers, all answered work comes a second time.
  constructor(items, call, losesAnswers) {
    this.#items = items;
    this.call = call;
    this.losesAnswers = losesAnswers;
    const fail = (error) => this.#closed || (this.error ??= error);
    items.on("data", (item) => this.#receive(item.toObject()).catch(fail));
    items.on("error", fail);
  }

  // next returns the first item of the next work, with its token. It must be of this kind.
  async next(kind = "orchestratorrequest") {
    const work = await until(() => {
      assert.ifError(this.error);
      return this.#unseen.shift();
    });
    assert.equal(work.kind, kind);
    return work.deliveries[0];
  }

  close() {
    this.#closed = true;
    this.#items.cancel();
  }

  async #receive(item) {
    if (item.healthping) return void this.pings++;
    const kind = Object.keys(kinds).find((name) => item[name]);
    const key = JSON.stringify([kind, kinds[kind].identity(item[kind])]);
    if (!this.#work.has(key)) {
      this.#work.set(key, new Work(this, kind));
      this.#unseen.push(this.#work.get(key));
    }
    await this.#work.get(key).deliver(item[kind], item.completiontoken);
  }
}
