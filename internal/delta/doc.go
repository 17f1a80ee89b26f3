// Package delta describes a payload as a difference: ranges of an earlier payload, its base, and new bytes.
// All functions are pure.
//
// A [Sketch] tells quickly which earlier payload is worth a try. [Diff] makes the difference. An [Expansion] undoes a
// chain of differences without building the payloads in between, so it copies each byte of the result once.
// A compressor with a dictionary cannot do that: it must decode every link of the chain in full.
//
// A difference is a sequence of unsigned varints and bytes. It begins with the length of the payload. Each
// step that follows begins with twice its length. If 1 is added, the offset in the base follows; otherwise the
// new bytes do.
package delta
