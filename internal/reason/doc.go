// Package reason says why work waits: a [Code] with a subject. One table has the sentence of each code, its advice, its
// metric label, and whether it needs a person.
//
// Errors, messages and the rows of format level 6 carry the code. They also carry a text, which nodes and workers of
// earlier releases search. So these texts are a format, and never change. [Read] is for a text that came without a
// code. All other code decides by the code; internal/testing/lint checks that.
package reason
