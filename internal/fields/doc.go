// Package fields decides whether code would drop a field of an input, an output or a state. Both ways to ask use
// [Rule] for the values that may be lost.
//
// The code itself has the codec and the type. It decodes a payload, encodes it again, and asks [RoundTrip.Loss].
//
// A node that chooses among releases has only what [Describe] says of their types, and asks [Value.Takes].
// A description is a sample in JSON in which no value is zero, such as {"Item":"s","Lines":[{"Price":0.5}]}. So
// one comparison serves for the caller's type and for a payload. The key "*" stands for the keys of a map, the text
// "?" for any value, and "?" with a hash for a type of which only its layout is known. Nodes store descriptions and
// compare their bytes, so that of a type must never change.
//
// Of an event or an update, [RoundTrip.Only] the fields count that another release has in its [Catalog].
//
// [HiddenIn] and [Mirror] are for fields that a codec would lose in any release.
package fields
