// The process "reprise host", and the requests that this program sends to it.
import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { requestError } from "./errors.ts";
import { type Body, encodeFrame, type Frame, FrameReader, type Header } from "./frames.ts";
import { ambient } from "./promises.ts";
import { checkJson } from "./schema.ts";

/* eslint-disable @typescript-eslint/no-require-imports -- the package is built as CommonJS */
const { version } = require("../package.json") as { version: string };

function findBinary(): string {
  if (process.env.REPRISE_BINARY) return process.env.REPRISE_BINARY;
  let launcher: string;
  try {
    launcher = require.resolve("@reprise-run/cli");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "MODULE_NOT_FOUND") throw error;
    return "reprise";
  }
  return (require(launcher) as { binaryPath(): string }).binaryPath();
}
/* eslint-enable @typescript-eslint/no-require-imports */

export interface Request {
  name: string;
  params?: object;
  body?: Body;
  signal?: AbortSignal | undefined;
  /** The number of the attempt that makes the request. */
  attempt?: number | undefined;
  /** It does not keep Node.js alive. */
  background?: boolean;
  /** Gets the frames before the reply. */
  onFrame?: (frame: Frame) => void;
}

interface OpenRequest {
  resolve(body: Buffer): void;
  reject(reason: unknown): void;
  request: Request;
}

/** Calls fn when all microtasks have run, and before any timer or I/O. */
function afterMicrotasks(fn: () => void): void {
  void Promise.resolve().then(() => process.nextTick(fn));
}

/** One host process. It keeps Node.js alive only while a request is open. */
export class Host {
  /** Gets the frames of runs, attempts and questions. The next frame comes when the microtasks of this one have run. */
  onFrame: (frame: Frame) => void = () => undefined;
  /** Is called after the microtasks of each frame. */
  onSettled: () => void = () => undefined;
  /** Is aborted when the host is gone. */
  readonly gone: AbortSignal;

  readonly #ending = new AbortController();
  readonly #child: ChildProcess;
  readonly #input: Socket;
  readonly #output: Socket;
  readonly #exited: Promise<void>;
  readonly #requests = new Map<number, OpenRequest>();
  #lastRequest = 0;
  #awaited = 0;
  /** The frames of one read. Node.js reads no more until they are handled. */
  #inbox: Frame[] = [];
  #next = 0;

  constructor(settings: object) {
    this.gone = this.#ending.signal;
    const binary = findBinary();
    // In its own process group, the host does not get the Ctrl-C that is meant for this program. It ends with its input.
    this.#child = spawn(binary, ["host"], { stdio: ["pipe", "pipe", "inherit"], detached: process.platform !== "win32" });
    this.#input = this.#child.stdin as Socket;
    this.#output = this.#child.stdout as Socket;
    this.#exited = new Promise((resolve) => {
      this.#child.on("error", (cause) => {
        this.#end(new Error(`start the host ${binary}: ${cause.message}\nInstall @reprise-run/cli, or set REPRISE_BINARY.`, { cause }));
        resolve();
      });
      this.#child.on("close", (code, signal) => {
        setImmediate(() => { // its last frames may have the reason
          this.#end(new Error(`the host ${binary} has ended with ${signal ?? `exit code ${code ?? 0}`}; its log is on standard error`));
          resolve();
        });
      });
    });
    this.#input.on("error", () => this.#child.kill("SIGKILL")); // "close" then reports the end
    const reader = new FrameReader();
    this.#output.on("data", (chunk: Buffer) => this.#receive(reader, chunk));
    this.#input.unref();
    this.#keepAlive(false);
    this.send({ op: "hello", version }, JSON.stringify(settings));
  }

  /** The bytes that the host has not read yet. */
  get backlogBytes(): number {
    return this.#input.writableLength;
  }

  /** Calls fn when the pipe has taken all that waits now. "drain" might never come while other code keeps writing. */
  afterBacklog(fn: () => void): void {
    if (!this.gone.aborted) this.#input.write("", fn);
  }

  send(header: Header, body?: Body): void {
    this.write(encodeFrame(header, body));
  }

  /** Is `send`, but the frame shares its system call with the next write, or with others of this turn of the event loop. */
  sendSoon(header: Header, body?: Body): void {
    if (this.gone.aborted) return;
    if (this.#input.writableCorked === 0) {
      this.#input.cork();
      setImmediate(() => this.#input.uncork());
    }
    this.#input.write(encodeFrame(header, body));
  }

  write(frames: Buffer): void {
    if (this.gone.aborted) return;
    this.#input.write(frames);
    this.#input.uncork();
  }

  /** Sends a request, and returns its number and the body of its reply. */
  open(request: Request): { to: number; reply: Promise<Buffer> } {
    const { name, params, body, signal, attempt } = request;
    if (ambient.getStore()) throw new TypeError("an orchestrator cannot use a client; do that in an activity");
    this.gone.throwIfAborted();
    signal?.throwIfAborted();
    checkJson(params ?? {}, `an option of ${name}`);
    const to = --this.#lastRequest;
    this.send({ op: "request", to, name, params, attempt }, body);
    const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
    this.#requests.set(to, { resolve, reject, request });
    if (!request.background && ++this.#awaited === 1) this.#keepAlive(true);
    const abort = () => {
      if (!this.#take(to)) return;
      this.send({ op: "abort", to });
      reject(signal?.reason);
    };
    signal?.addEventListener("abort", abort);
    return { to, reply: promise.finally(() => signal?.removeEventListener("abort", abort)) };
  }

  async request(request: Request): Promise<Buffer> {
    return this.open(request).reply;
  }

  /** Yields the items of a request. The host sends the next one only when this one is used. */
  async *items(request: Request): AsyncGenerator<Buffer, Buffer> {
    const left = new AbortController();
    const signal = request.signal ? AbortSignal.any([request.signal, left.signal]) : left.signal;
    let item = Promise.withResolvers<Frame>();
    const { to, reply } = this.open({ ...request, signal, onFrame: (frame) => item.resolve(frame) });
    let ended = false;
    const end = () => {
      ended = true;
      item.resolve({ header: { op: "reply" }, body: Buffer.alloc(0) });
    };
    reply.then(end, end);
    try {
      for (let frame; !(ended as boolean) && (frame = await item.promise).header.op === "item"; this.send({ op: "next", to })) {
        item = Promise.withResolvers();
        yield frame.body;
      }
      return await reply;
    } finally {
      left.abort();
    }
  }

  /** Waits for a request in the background. */
  async keepAliveFor(reply: Promise<unknown> | undefined): Promise<void> {
    if (++this.#awaited === 1) this.#keepAlive(true);
    try {
      await reply;
    } finally {
      if (--this.#awaited === 0 && !this.gone.aborted) this.#keepAlive(false);
    }
  }

  /** Ends the host, and rejects the open requests. */
  async close(reason = new Error("the connection to Reprise is closed")): Promise<void> {
    this.#end(reason);
    this.#keepAlive(true);
    await this.#exited;
  }

  #receive(reader: FrameReader, chunk: Buffer): void {
    if (this.gone.aborted) return;
    const resting = this.#inbox.length === 0;
    try {
      this.#inbox = this.#inbox.concat(reader.read(chunk));
    } catch (cause) {
      this.#end(new Error("the host has sent something that is not a frame", { cause }));
    }
    if (resting && this.#inbox.length > 0) afterMicrotasks(this.#pump);
  }

  /** Handles one frame at a time, so that the code of one run never runs in the step of another. */
  readonly #pump = (): void => {
    this.onSettled();
    const frame = this.#inbox[this.#next++];
    if (!frame || this.gone.aborted) {
      this.#inbox = [];
      this.#next = 0;
      return;
    }
    try {
      this.#dispatch(frame);
    } catch (cause) {
      this.#end(new Error(`handle the frame ${frame.header.op} of the host: ${String(cause)}`, { cause }));
    }
    afterMicrotasks(this.#pump);
  };

  #dispatch(frame: Frame): void {
    const { op, to = 0, err } = frame.header;
    if (op === "hello") {
      if (err) this.#end(new Error(err.message));
    } else if (op === "ping") {
      this.send({ op: "pong", to: frame.header.to });
    } else if (to >= 0) {
      this.onFrame(frame);
    } else if (op === "reply") {
      const open = this.#take(to);
      if (err) open?.reject(requestError(err, open.request.attempt));
      else open?.resolve(frame.body);
    } else {
      this.#requests.get(to)?.request.onFrame?.(frame);
    }
  }

  #take(to: number): OpenRequest | undefined {
    const open = this.#requests.get(to);
    this.#requests.delete(to);
    if (open && !open.request.background && --this.#awaited === 0) this.#keepAlive(false);
    return open;
  }

  #keepAlive(on: boolean): void {
    for (const handle of [this.#child, this.#output]) {
      if (on) handle.ref();
      else handle.unref();
    }
  }

  #end(reason: Error): void {
    if (this.gone.aborted) return;
    this.#ending.abort(reason);
    this.#input.destroy();
    for (const to of this.#requests.keys()) this.#take(to)?.reject(reason);
  }
}
