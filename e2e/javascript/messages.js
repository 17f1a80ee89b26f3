// The SDK's side of TestMessages. It reads JSON and prints JSON.
import assert from "node:assert/strict";
import { json } from "node:stream/consumers";
import { classes, message } from "./protocol.js";

const mapValues = (object, f) => Object.fromEntries(Object.entries(object).map(([k, v]) => [k, f(v)]));

// describe lists the messages with their fields, and the enums, without those of Google.
function describe() {
  const found = { Messages: {}, Enums: {} };
  for (const [name, type] of Object.entries(classes)) {
    if (name === "google" || name in classes.google.protobuf) continue;
    if (typeof type !== "function") found.Enums[name] = type;
    else found.Messages[name] = Object.keys(new type().toObject()).map((f) => f.replace(/(List|Map)$/, "").toLowerCase());
  }
  return found;
}

function exchange(samples) {
  return samples.map(({ Tree, Bytes }) => {
    const own = build(Tree);
    const answer = { Bytes: Buffer.from(own.serializeBinary()).toString("base64") };
    try {
      const decoded = classes[Tree.Type].deserializeBinary(new Uint8Array(Buffer.from(Bytes, "base64")));
      assert.deepEqual(decoded.toObject(), own.toObject());
    } catch (error) {
      answer.Problem = String(error);
    }
    return answer;
  });
}

function build(value) {
  if (typeof value !== "object") return value;
  if (Array.isArray(value)) return value.map(build);
  return value.Type ? message(value.Type, mapValues(value.Fields, build)) : mapValues(value, build);
}

console.log(JSON.stringify({ describe, exchange }[process.argv[2]](await json(process.stdin))));
