// Package streamhttp sends a stream of an instance as server-sent events. Package sse, the HTTP API and the console
// all use it, and differ only in where the items come from. docs/develop/streams.md describes the events.
package streamhttp
