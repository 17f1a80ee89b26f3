/** A node may give an attempt up soon after this. */
const limitMs = 3000;

/** How long it may take after a stall until the items that have waited in the socket are read. */
const catchUpMs = 5000;

/** Notices that the process has stood still, as after SIGSTOP, by a gap between two looks at the clock. */
export class Stalls {
  #lookedAt = performance.now();
  #wokeAt = -Infinity;

  /** Looks until the signal is aborted. */
  constructor(signal: AbortSignal) {
    const timer = setInterval(() => this.catchingUp(), 500).unref();
    signal.addEventListener("abort", () => clearInterval(timer), { once: true });
  }

  /** Says whether an item that arrives now may have been sent long ago. */
  catchingUp(): boolean {
    const now = performance.now();
    if (now - this.#lookedAt > limitMs) this.#wokeAt = now;
    this.#lookedAt = now;
    return now - this.#wokeAt < catchUpMs;
  }
}
