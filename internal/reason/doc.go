// Package reason says why work waits: a [Code] with a subject. One table has the sentence of each code, its advice, its
// metric label, and whether it needs a person.
//
// Errors, messages and rows carry the code, and also a text. Rows of earlier releases have only the text, and nodes and
// workers of release 0.6 read some texts, too. So these texts are a format, and never change. [Read] is for a text that
// came without a code. All other code decides by the code; internal/testing/lint checks that.
package reason
