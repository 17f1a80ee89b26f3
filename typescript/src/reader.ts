import { parseBody } from "./frames.ts";
import type { Codec, Received, Schema } from "./schema.ts";

interface Position {
  /** Pass it as `after` to continue behind this change. */
  cursor: string;
  /** Stands for the attempt that wrote the item; 0 is the orchestrator. */
  task: number;
  index: number;
}

/** A new item, or the retraction of the items of `task` from `index` on. */
export type Change<T> = Position & ({ retract: false; value: T } | { retract: true });

/** Yields the changes of a stream until its instance has ended. */
export class StreamReader<S extends Schema> implements AsyncIterable<Change<Received<S>>> {
  readonly #open: (after: string | undefined) => AsyncIterable<Buffer>;
  readonly #codec: Codec<S>;
  #items: (Position & { value: Received<S> })[] = [];
  #cursor: string | undefined;

  /** @internal */
  constructor(open: (after: string | undefined) => AsyncIterable<Buffer>, codec: Codec<S>) {
    this.#open = open;
    this.#codec = codec;
  }

  /** The items so far that are not retracted. */
  get values(): Received<S>[] {
    return this.#items.map((item) => item.value);
  }

  /** A second loop continues where the first has stopped. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Change<Received<S>>, void> {
    for await (const body of this.#open(this.#cursor)) {
      const { kind, value, cursor = "", task = 0, index = 0 } = parseBody(body) as Partial<Position> & { kind: string; value?: unknown };
      if (kind === "retract") {
        this.#items = this.#items.filter((item) => item.task !== task || item.index < index);
        this.#cursor = cursor;
        yield { retract: true, cursor, task, index };
      } else {
        const item = { retract: false, value: this.#codec.decode(value), cursor, task, index } as const;
        this.#items.push(item);
        this.#cursor = cursor;
        yield item;
      }
    }
  }

  /** Reads to the end, and returns `values`. */
  async toEnd(): Promise<Received<S>[]> {
    const changes = this[Symbol.asyncIterator]();
    while (!(await changes.next()).done);
    return this.values;
  }
}
