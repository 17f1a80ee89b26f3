// Package longjson decodes and validates JSON like encoding/json, but faster if most of it is long strings.
//
// encoding/json reads each byte of a string more than once, one by one. So this package lifts the long strings out of
// the text, and leaves a short marker for each. encoding/json decodes the rest, and then the strings replace their
// markers in the value. In each case where the result could differ, and after each error, encoding/json decodes
// the original text instead.
package longjson
