// The frames between this package and the host. docs/internals/host.md is the contract.
import type { Duration } from "./options.ts";

export interface Failure {
  message: string;
  code?: string;
  codes?: string[];
  data?: unknown;
  ref?: number;
  cause?: Failure;
  stack?: string;
  /** The line of a bug. The host reads it from the header around the failure. */
  at?: string | undefined;
  status?: string;
  bug?: boolean;
  unfit?: boolean;
  nonRetryable?: boolean;
  retryAfter?: Duration;
  holdAll?: Duration;
}

/** What a step calls. */
export interface Target {
  kind: "activity" | "orchestrator" | "operation";
  name: string;
  version?: string;
  entity?: string;
  key?: string;
  options?: object;
}

export interface Header {
  op: string;
  to?: number;
  id?: number;
  now?: number;
  own?: number[];
  err?: Failure;
  kind?: string;
  name?: string;
  version?: string;
  index?: number;
  run?: number;
  target?: Target;
  [field: string]: unknown;
}

export interface Frame {
  header: Header;
  body: Buffer;
}

/** JSON, raw bytes, or no value. */
export type Body = string | Uint8Array | undefined;

const lengthsBytes = 8;

export function encodeFrame(header: Header, body: Body = ""): Buffer {
  const text = JSON.stringify(header.err?.at ? { ...header, at: header.err.at } : header);
  const headerBytes = Buffer.byteLength(text);
  const bodyBytes = Buffer.byteLength(body);
  const frame = Buffer.allocUnsafe(lengthsBytes + headerBytes + bodyBytes);
  frame.writeUInt32LE(headerBytes, 0);
  frame.writeUInt32LE(bodyBytes, 4);
  frame.write(text, lengthsBytes);
  if (typeof body === "string") frame.write(body, lengthsBytes + headerBytes);
  else frame.set(body, lengthsBytes + headerBytes);
  return frame;
}

export function parseBody(body: Buffer): unknown {
  return body.length > 0 ? parseJson(body.toString()) : undefined;
}

const longInteger = /[:,[\s-]\d{16}|^\d{16}/;

/** An integer that would not survive as a number becomes a bigint, which then fits no schema. */
function parseJson(text: string): unknown {
  return longInteger.test(text) ? JSON.parse(text, keepDigits) : JSON.parse(text);
}

function keepDigits(_key: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  const rounded = typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) && String(value) !== source;
  return rounded ? BigInt(source) : value;
}

/** Cuts the chunks of a pipe into frames. It copies a large frame only when all of it is there. */
export class FrameReader {
  #chunks: Buffer[] = [];
  #haveBytes = 0;
  #needBytes = lengthsBytes;

  read(chunk: Buffer): Frame[] {
    this.#chunks.push(chunk);
    this.#haveBytes += chunk.length;
    if (this.#haveBytes < this.#needBytes) return [];
    const frames: Frame[] = [];
    let rest = this.#chunks.length > 1 ? Buffer.concat(this.#chunks) : chunk;
    for (;;) {
      this.#needBytes = lengthsBytes + (rest.length < lengthsBytes ? 0 : rest.readUInt32LE(0) + rest.readUInt32LE(4));
      if (rest.length < this.#needBytes) break;
      const bodyStart = lengthsBytes + rest.readUInt32LE(0);
      const header = parseJson(rest.toString("utf8", lengthsBytes, bodyStart)) as Header;
      frames.push({ header, body: rest.subarray(bodyStart, this.#needBytes) });
      rest = rest.subarray(this.#needBytes);
    }
    this.#chunks = rest.length > 0 ? [rest] : [];
    this.#haveBytes = rest.length;
    return frames;
  }
}
