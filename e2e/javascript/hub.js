// The tools of a case.
import assert from "node:assert/strict";
import grpc from "@grpc/grpc-js";
import { OrchestrationStatus as Status, TaskHubGrpcClient, TaskHubGrpcWorker } from "@microsoft/durabletask-js";
import service from "@microsoft/durabletask-js/dist/proto/orchestrator_service_grpc_pb.js";
import { register } from "./code.js";
import { classes, message } from "./protocol.js";
import { Stream } from "./stream.js";
import { patienceSeconds, until } from "./until.js";

export { Status, until };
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

let hubs = 0;

// A Hub is a new task hub with a client. Its connections go to the nodes in turn, so that the client
// and the first worker never share a node.
export class Hub {
  name = `case-${++hubs}`;
  log = []; // the first errors that the SDK has logged
  streams = [];
  losesAnswers = false; // see Stream
  #answered = new Map(); // for each execution, the number of steps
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

  // stream asks for work items that the case answers by hand.
  stream(request, headers) {
    const stub = this.dial();
    const items = stub.getWorkItems(message("GetWorkItemsRequest", request), this.#metadata(headers));
    const stream = new Stream(items, (method, fields) => this.call(method, fields, stub), this.losesAnswers);
    this.streams.push(stream);
    this.#closers.push(() => stream.close());
    return stream;
  }

  // call calls a method of the service without the SDK's client. Like a worker, it sends an answer again if the node
  // could not pass it on.
  call(method, fields, stub = this.#stub) {
    const once = () => this.#call(method, fields, stub);
    if (!/^(complete|abandon)/.test(method)) return once();
    return until(() => once().catch((error) => error.code !== Code.UNAVAILABLE && Promise.reject(error)));
  }

  #call(method, fields, stub) {
    const { requestType, responseStream } = service.TaskHubSidecarServiceService[method];
    const request = message(Object.keys(classes).find((name) => classes[name] === requestType), fields);
    if (responseStream) return stub[method](request, this.#metadata()).map((m) => m.toObject()).toArray();
    return new Promise((resolve, reject) =>
      stub[method](request, this.#metadata(), (error, m) => (error ? reject(error) : resolve(m.toObject()))),
    );
  }

  // complete answers the work of an activity item or an entity item. The latter answer goes to the node of the stream:
  // if that node stalled and missed it, it would disconnect the worker.
  complete(item, fields) {
    return item.work.respond(item, ({ token: completionToken, orchestrationinstance: instance, taskid: taskId }) =>
      instance
        ? this.call("completeActivityTask", { completionToken, instanceId: instance.instanceid, taskId, ...fields })
        : item.work.stream.call("completeEntityTask", { completionToken, ...fields }),
    );
  }

  // answer completes the step of an orchestrator item. The actions may be a function of the delivery. It waits until the
  // step is recorded, because a repeated delivery would also take the events that the case raises next.
  async answer(item, actions = [], more = {}) {
    await item.work.respond(item, (delivery) => this.send(delivery, Array.isArray(actions) ? actions : actions(delivery), more));
    const [instanceId, execution] = [item.instanceid, item.executionid.value];
    const earlier = this.#answered.get(execution) ?? 0;
    this.#answered.set(execution, earlier + 1);
    await until(async () => {
      const { exists, orchestrationstate: state } = await this.call("getInstance", { instanceId });
      if (!exists) return false; // the first item may come before the start is committed
      if (state.executionid.value !== execution || state.orchestrationstatus === Status.TERMINATED) return true;
      return (await this.events(instanceId, "OrchestratorStarted")).length > earlier;
    });
  }

  // send answers only this delivery of a step.
  send(item, actions, more) {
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
