// The commands of a run that the host will resume, and the search for those that the code has given up.
import type { Block } from "./execution.ts";
import { fateOf, type Node, type Promises } from "./promises.ts";

export interface Waiting {
  id: number;
  block: Block;
  at: string;
  op: string;
  /** The futures that it waits for. */
  of: readonly number[];
  node: Node;
  /** Its block may end without it. */
  background: boolean;
  beside: boolean;
  /** It was canceled, because a failed Promise.all had left it behind. */
  withdrawn?: boolean;
  decode(raw: unknown): unknown;
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

export class Waits {
  readonly open = new Map<number, Waiting>();
  /** The futures that do no work. */
  readonly passive = new Map<number, "message" | "timer">();
  /** Those of them that were canceled for a withdrawn wait. */
  readonly canceled = new Set<number>();
  /** The waits that have begun in this step. */
  #fresh: Waiting[] = [];
  /** For a detached wait for a message: the hand-made promises through which its result may reach the code. */
  readonly #outlets = new Map<Waiting, Node[]>();

  add(wait: Waiting): void {
    this.open.set(wait.id, wait);
    this.#fresh.push(wait);
  }

  delete(wait: Waiting): void {
    this.open.delete(wait.id);
    this.#outlets.delete(wait);
  }

  /** Returns the waits that only a failed Promise.all leads to. */
  abandoned(): Waiting[] {
    return this.open.values().filter((wait) => !wait.background && fateOf(wait.node).is === "abandoned").toArray();
  }

  /**
   * Returns a library that has begun I/O, and has made a promise that the code waits for. A logger only does the first.
   * A promise that one of the waits may resolve does not count.
   */
  awaitedLibrary({ promisedBy, busy }: Promises): string | undefined {
    const mayResolve = (node: Node) => this.open.values().some((wait) => {
      const { is, reached } = fateOf(wait.node);
      return !wait.background && (is === "detached" || reached.has(node));
    });
    return promisedBy.entries().find(([node, library]) => busy.has(library) && node.pending && fateOf(node).is === "wanted" && !mayResolve(node))?.[1];
  }

  /** Returns the line of a chain of `then` that alone gets the result of a new wait, and has no promise to pass it to. */
  dangling({ chains, deferred }: Promises): string | undefined {
    for (const wait of chains.size > 0 && deferred.size === 0 ? this.#fresh : []) {
      const { is, reached } = fateOf(wait.node);
      const end = is === "detached" && !wait.background && !wait.beside ? reached.values().find((node) => chains.has(node)) : undefined;
      if (end) return chains.get(end)?.at;
    }
    return undefined;
  }

  /** Returns a wait for a message that has lost a hand-made race: all promises that could pass its result on have settled. */
  loser({ deferred }: Promises): Waiting | undefined {
    for (const wait of deferred.size > 0 ? this.#fresh : []) {
      if (!wait.of.some((id) => this.passive.get(id) === "message")) continue;
      const { is, reached } = fateOf(wait.node);
      if (is !== "detached") continue;
      const awaited = deferred.values().filter((node) => fateOf(node).is === "wanted").toArray();
      const makers = new Set(reached.values().map((node) => node.madeIn));
      const near = awaited.filter((node) => makers.has(node.madeIn));
      if (awaited.length > 0) this.#outlets.set(wait, near.length > 0 ? near : awaited);
    }
    this.#fresh = [];
    const isOver = (node: Node) => !node.pending || fateOf(node).is === "abandoned";
    return this.#outlets.entries().find(([wait, outlets]) => !wait.block.ended && outlets.every(isOver) && fateOf(wait.node).is === "detached")?.[0];
  }
}
