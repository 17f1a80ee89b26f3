// Package fields describes the input types of activities and orchestrators, and says whether code with one type
// keeps all that a caller sends.
//
// A type is described by a sample in JSON in which no value is zero, such as {"Item":"s","Lines":[{"Price":0.5}]}. So
// one comparison serves for the caller's type and for a payload. The key "*" stands for the keys of a map, the text
// "?" for any value, and "?" with a hash for a type of which only its layout is known.
package fields
