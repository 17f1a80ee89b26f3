// Package reason says why work waits: a [Code] with a subject. One table has the sentence of each code, its advice, its
// metric label, and whether it needs a person.
//
// Rows and messages between nodes carry a reason as a text, which nodes and workers of earlier releases search. So
// these texts are a format, and never change. [Code.Text] writes them, and [Read] reads them. All other code decides by
// the code; internal/lint checks that.
package reason
