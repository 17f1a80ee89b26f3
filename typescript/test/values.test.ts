import assert from "node:assert/strict";
import { test } from "node:test";
import { Activity, ExternalEvent, type Schema, unchecked } from "@reprise-run/sdk";
import { z } from "zod";

const inputOf = (input?: Schema) => new Activity("a", { input }).input;

test("a value that JSON would change is refused", () => {
  const cycle: unknown[] = [];
  cycle.push(cycle);
  for (const value of [NaN, Infinity, 1n, new Map(), new Set(), new Date(0), Buffer.from("a"), () => 1, Symbol(), [undefined], "\ud83d", cycle]) {
    assert.throws(() => inputOf(unchecked()).encode({ value }), /the input of a cannot be stored as JSON: value\.value/);
  }
  assert.equal(inputOf(unchecked()).encode({ a: [1, "é", null], b: undefined }), '{"a":[1,"é",null]}');
});

test("a schema may restore what JSON changes", () => {
  assert.equal(inputOf(z.coerce.date()).encode(new Date(0)), '"1970-01-01T00:00:00.000Z"');
  assert.throws(() => inputOf(z.date()).encode(new Date(0)), /instance of Date/);
});

test("an input loses no field, and a message needs a known one", () => {
  const schema = z.object({ lines: z.array(z.object({ id: z.number() })).optional() });
  assert.throws(() => inputOf(schema).decode({ lines: [{ id: 1, gift: true }] }), /lacks the field lines\.0\.gift/);
  assert.deepEqual(inputOf(schema).decode({ lines: [], note: null }), { lines: [] });
  const { data } = new ExternalEvent("e", { data: schema });
  assert.deepEqual(data.decode({ lines: [], extra: 1 }), { lines: [] });
  assert.throws(() => data.decode({ line: [] }), /lacks the field line, and the value lacks lines; if that is its new name, keep/);
  assert.throws(() => inputOf(z.object({ a: z.number(), after: z.number().default(0) })).decode({ a: 1, last: 9 }), /lacks after; if that/);
});

test("no schema means no value", () => {
  assert.throws(() => inputOf().encode(1), /no schema/);
  assert.throws(() => new ExternalEvent("e").data.decode(false), /no schema/);
  assert.equal(inputOf().decode(null), undefined);
});

test("a schema must be one, and must answer at once", () => {
  assert.throws(() => inputOf(String as never), /needs a Standard Schema/);
  assert.throws(() => inputOf(z.string().refine(() => Promise.resolve(true))).decode("a"), /asynchronously/);
});

test("an input may lose only null", () => {
  const input = inputOf(z.object({ a: z.number() }));
  assert.deepEqual(input.decode({ a: 1, note: null }), { a: 1 });
  for (const note of ["", 0, false, [], {}, { b: 0 }, "x", [0], { b: {} }]) assert.throws(() => input.decode({ a: 1, note }), /lacks the field note/);
});

test("a schema must give the same result in a replay", () => {
  const today = () => new Date().toISOString().slice(0, 10);
  for (const made of [() => crypto.randomUUID(), () => new Date(), Date.now, today]) {
    const input = inputOf(z.object({ id: z.unknown().optional().default(made) }));
    assert.deepEqual(input.decode({ id: 1 }), { id: 1 });
    assert.throws(() => input.encode({}), /sets value\.id, and gives another result each time/);
  }
  const steady = z.object({ n: z.number().default(1), name: z.string().trim(), at: z.coerce.date(), size: z.string().transform(Number) });
  assert.deepEqual(inputOf(steady).decode({ name: " a", at: 0, size: "2" }), { n: 1, name: "a", at: new Date(0), size: 2 });
});

test("a transform must not apply again at the next hop", () => {
  const taxed = z.object({ cents: z.number().transform((cents) => cents * 1.2) });
  assert.throws(() => inputOf(taxed).encode({ cents: 100 }), /value\.cents, and would change the value again/);
});

const outputOf = (output: Schema) => new Activity("a", { output }).output;

test("an own result has no unknown field beside an absent one", () => {
  const renamed = { text: "a", refund: "7" };
  for (const refundOrder of [z.string().optional(), z.string().default("")]) {
    const answer = z.object({ text: z.string(), refundOrder });
    assert.throws(() => outputOf(answer).decodeOwn(renamed), /unknown field refund, and lacks refundOrder.*"refund": z\.unknown/);
    assert.throws(() => outputOf(z.record(z.string(), z.array(answer.nullable()))).decodeOwn({ k: [null, renamed] }), /field k\.1\.refund/);
    outputOf(answer).decode(renamed);
    outputOf(answer).decodeOwn({ ...renamed, refund: null });
    assert.throws(() => outputOf(answer).decodeOwn({ ...renamed, refund: false }), /unknown field refund/);
    outputOf(answer).decodeOwn({ ...renamed, refundOrder: "7" });
    outputOf(answer.extend({ refund: z.unknown().optional() })).decodeOwn(renamed);
  }
  const migrated = z.preprocess(({ refund, ...rest }: typeof renamed) => ({ refundOrder: refund, ...rest }), z.object({ refundOrder: z.string().optional() }));
  assert.deepEqual(outputOf(migrated).decodeOwn(renamed), { refundOrder: "7" });
});

test("a result is sent without the fields that its schema does not know", () => {
  const line = z.object({ id: z.number(), note: z.string().optional() });
  assert.equal(outputOf(z.array(line)).trim('[{"id":1,"usage":5}]'), '[{"id":1}]');
  assert.equal(outputOf(line.transform(({ id }) => ({ key: id }))).trim('{"id":1,"usage":5}'), '{"id":1}');
  for (const whole of [line.loose(), unchecked(), z.object({ id: z.string() }), z.object({ other: z.string().optional() })]) {
    assert.equal(outputOf(whole).trim('{"id":1,"usage":5}'), '{"id":1,"usage":5}');
  }
});

test("a result may have anything in the fields that its schema does not know", () => {
  const sent = (schema: Schema, value: unknown) => outputOf(schema).trim(outputOf(schema).stringify(value));
  const known = z.object({ id: z.string(), until: z.coerce.date().optional() });
  class Answer {
    readonly #id = "x";
    self = this;
    get id() {
      return this.#id;
    }
  }
  for (const extra of [new Date(0), Buffer.from("a"), new Headers(), new Answer(), new Map(), 1n, NaN, () => 1]) {
    assert.equal(sent(z.array(known), [Object.freeze({ id: "x", extra })]), '[{"id":"x"}]');
    assert.equal(sent(known.transform(({ id }) => ({ key: id })), { id: "x", extra }), '{"id":"x"}');
    assert.equal(sent(known, { id: "x", until: new Date(0), usage: 5, extra }), '{"id":"x","until":"1970-01-01T00:00:00.000Z"}');
    assert.equal(sent(known, { key: "x", extra }), '{"key":"x"}'); // it does not fit, and a repaired schema can read it
    for (const keeps of [known.loose(), known.extend({ extra: z.unknown() }), z.custom((value) => "id" in (value as object))]) {
      assert.throws(() => sent(keeps, { id: "x", extra }), /cannot be stored as JSON: value\.extra/);
    }
  }
  assert.equal(sent(known, new Answer()), '{"id":"x"}');
  assert.equal(sent(z.object({ status: z.number() }), new Response()), '{"status":200}');
  assert.throws(() => sent(z.record(z.string(), z.string()), new Headers({ a: "b" })), /instance of Headers/);
  assert.throws(() => sent(z.object({ at: z.date() }), { at: new Date(0) }), /value\.at is an instance of Date; .*z\.coerce\.date\(\)/);
});

test("a message needs a known field, even if all have defaults", () => {
  const approval = z.object({ approved_amount: z.number().default(0) });
  const dataOf = (data: Schema) => new ExternalEvent("e", { data }).data;
  assert.throws(() => dataOf(approval).decode({ aproved_amount: 5 }), /lacks the field aproved_amount, and the value lacks approved_amount/);
  assert.throws(() => dataOf(z.object({ approval })).decode({ approval: { aproved_amount: 5 } }), /lacks the field approval\.aproved_amount/);
  assert.deepEqual(dataOf(approval).decode({ approved_amount: 5, webhook: "w1" }), { approved_amount: 5 });
  assert.deepEqual(dataOf(approval).decode({ note: null }), { approved_amount: 0 });
  const renaming = z.object({ amount: z.number() }).transform(({ amount }) => ({ cents: amount }));
  assert.deepEqual(dataOf(renaming).decode({ amount: 5, webhook: "w1" }), { cents: 5 });
});
