// The tools of a case.
import assert from "node:assert/strict";
import { on } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import grpc from "@grpc/grpc-js";
import { OrchestrationStatus as Status, TaskHubGrpcClient, TaskHubGrpcWorker } from "@microsoft/durabletask-js";
import service from "@microsoft/durabletask-js/dist/proto/orchestrator_service_grpc_pb.js";
import { register } from "./code.js";
import { classes, message } from "./protocol.js";

export { Status };
export const Code = grpc.status;
export const nodes = process.env.NODES.split(",");
export const range = (n) => [...Array(n).keys()];

// With this address, gRPC uses the first node that it can reach.
export const anyNode = `ipv4:${nodes}`;

// control asks the test to do what an operator does; see cases_test.go.
export async function control(path) {
  const response = await fetch(`${process.env.CONTROL}/${path}`, { method: "POST" });
  const text = await response.text();
  assert.ok(response.ok, text);
  return text;
}

const patienceSeconds = 60;
const streamSeconds = 90; // then a wait for an item fails, so that its case can still start anew

// until polls until the condition returns a true value, and returns that.
export async function until(condition) {
  for (const end = Date.now() + 1000 * patienceSeconds; Date.now() < end; await pause(25)) {
    const value = await condition();
    if (value) return value;
  }
  assert.fail(`never true: ${condition}`);
}

let hubs = 0;

// A Hub is a new task hub with a client. Its connections go to the nodes in turn, so that the client
// and the first worker never share a node.
export class Hub {
  name = `case-${++hubs}`;
  log = []; // the first errors that the SDK has logged
  redelivered = false; // a stream has got an item a second time
  #delivered = new Set();
  #turn = hubs;
  #closers = [];
  client = this.connect();
  #stub = this.dial();

  connect(options) {
    const client = new TaskHubGrpcClient(this.#options(options));
    this.#closers.push(() => client.stop());
    return client;
  }

  // worker starts a worker with the common code and more. It returns a function that stops it.
  async worker(more, options) {
    const worker = new TaskHubGrpcWorker(this.#options(options));
    register(worker, more);
    await worker.start();
    let stopped;
    const stop = () => (stopped ??= worker.stop());
    this.#closers.push(stop);
    return stop;
  }

  // stream asks for work items that the case answers by hand, as the SDKs of other languages would.
  stream(request, headers) {
    const stub = this.dial();
    const stream = stub.getWorkItems(message("GetWorkItemsRequest", request), this.#metadata(headers));
    const items = on(stream, "data", { signal: AbortSignal.timeout(1000 * streamSeconds) });
    stream.on("data", (item) => this.#noteDelivery(item.toObject()));
    stream.on("error", () => {}); // items reports it, unless the case has ended
    const close = () => stream.cancel();
    this.#closers.push(close);
    const any = async () => (await items.next()).value[0].toObject();
    return {
      close,
      any,
      call: (method, fields) => this.call(method, fields, stub),
      // next returns the next request with its token. It must be of this kind.
      async next(kind = "orchestratorrequest") {
        let item = await any();
        while (item.healthping) item = await any();
        assert.ok(item[kind], `want ${kind}, got ${JSON.stringify(item)}`);
        return { ...item[kind], token: item.completiontoken };
      },
    };
  }

  // call calls a method of the service without the SDK's client.
  call(method, fields, stub = this.#stub) {
    const { requestType, responseStream } = service.TaskHubSidecarServiceService[method];
    const request = message(Object.keys(classes).find((name) => classes[name] === requestType), fields);
    if (responseStream) return stub[method](request, this.#metadata()).map((m) => m.toObject()).toArray();
    return new Promise((resolve, reject) =>
      stub[method](request, this.#metadata(), (error, m) => (error ? reject(error) : resolve(m.toObject()))),
    );
  }

  // answer completes an orchestrator item of a stream.
  answer(item, actions = [], more = {}) {
    return this.call("completeOrchestratorTask", { instanceId: item.instanceid, completionToken: item.token, actions, ...more });
  }

  start(name, input, options) {
    return this.client.scheduleNewOrchestration(name, input, options);
  }

  // running starts an orchestration and waits for its first step.
  async running(name, input, options) {
    const id = await this.start(name, input, options);
    await this.client.waitForOrchestrationStart(id, false, patienceSeconds);
    return id;
  }

  async run(name, input, options) {
    return this.result(await this.start(name, input, options));
  }

  // ended waits for the end, checks the status, and returns the state.
  async ended(id, status = "COMPLETED") {
    const state = await this.client.waitForOrchestrationCompletion(id, true, patienceSeconds);
    assert.equal(Status[state?.runtimeStatus], status, `want ${status}, got ${JSON.stringify(state)}`);
    return state;
  }

  async result(id) {
    const { serializedOutput } = await this.ended(id);
    return serializedOutput ? JSON.parse(serializedOutput) : undefined;
  }

  state(id) {
    return this.client.getOrchestrationState(id);
  }

  async status(id) {
    return Status[(await this.state(id))?.runtimeStatus];
  }

  reaches(id, status) {
    return until(async () => (await this.status(id)) === status);
  }

  raise(id, name, data) {
    return this.client.raiseOrchestrationEvent(id, name, data);
  }

  // events returns the history, or its events of one type.
  async events(id, type) {
    return (await this.client.getOrchestrationHistory(id)).filter((e) => !type || e.type === type);
  }

  // entity waits until an entity has the state, and returns its metadata.
  entity(id, state) {
    return until(async () => {
      const found = await this.client.getEntity(id);
      return found?.includesState && found.state === state && found;
    });
  }

  // close does not wait, because the SDK sleeps for a second when it stops.
  close() {
    this.#closers.reverse().forEach((close) => close());
  }

  #noteDelivery({ orchestratorrequest: step, activityrequest: task, entityrequest, entityrequestv2 }) {
    const batch = entityrequest ?? entityrequestv2;
    const work =
      (step && [step.instanceid, step.executionid, step.pasteventsList.length]) ??
      (task && [task.orchestrationinstance, task.taskid]) ??
      (batch && [batch.instanceid, batch.entitystate]);
    if (!work) return;
    const key = JSON.stringify(work);
    this.redelivered ||= this.#delivered.has(key);
    this.#delivered.add(key);
  }

  #options(more) {
    const error = (line) => this.log.length < 20 && this.log.push(line);
    const logger = { error, warn: error, info() {}, debug() {} };
    return { hostAddress: this.#nextNode(), metadataGenerator: async () => this.#metadata(), logger, ...more };
  }

  dial(address = this.#nextNode()) {
    const options = { "grpc.max_receive_message_length": -1 };
    const stub = new service.TaskHubSidecarServiceClient(address, grpc.credentials.createInsecure(), options);
    this.#closers.push(() => stub.close());
    return stub;
  }

  #nextNode() {
    return nodes[this.#turn++ % nodes.length];
  }

  #metadata(headers) {
    return grpc.Metadata.fromHttp2Headers({ taskhub: this.name, ...headers });
  }
}
