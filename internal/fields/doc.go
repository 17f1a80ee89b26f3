// Package fields finds what a value loses between a payload and its type. [Rule] says which values may be lost.
//
// The code itself has the codec and the type. With JSON, the [Plan] of the type knows most answers. If that has a doubt,
// or with another codec, the code encodes the decoded value again, and asks [RoundTrip.Loss].
//
// A node that chooses among releases has only what [Describe] says of their types, and asks [Value.Takes].
// A description is a sample in JSON in which no value is zero, such as {"Item":"s","Lines":[{"Price":0.5}]}. So
// one comparison serves for the caller's type and for a payload. The key "*" stands for the keys of a map, the text
// "?" for any value, and "?" with a hash for a type of which only its layout is known. Nodes store descriptions and
// compare their bytes, so that of a type must never change.
//
// Of an event or an update, [RoundTrip.Only] the fields count that another release has in its [Catalog].
//
// [Plan.Copy] gives the result of a trip through JSON without making it.
//
// [HiddenIn] and [Mirror] are for fields that a codec would lose in any release.
package fields
