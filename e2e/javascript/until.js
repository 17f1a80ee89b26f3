import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";

export const patienceSeconds = 60;

// until polls until the condition returns a true value, and returns that.
export async function until(condition) {
  for (const end = Date.now() + 1000 * patienceSeconds; Date.now() < end; await pause(25)) {
    const value = await condition();
    if (value) return value;
  }
  assert.fail(`never true: ${condition}`);
}
