// Package testworker is a small worker of the Durable Task protocol, for benchmarks and simulations.
//
// It causes the same work as the SDKs do. It keeps nothing between work items, so it decodes and replays
// the whole history at each step. It answers each item with a call of its own, and it connects again when
// its stream ends. It shares no code with the engine.
package testworker
