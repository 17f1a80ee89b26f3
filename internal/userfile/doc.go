// Package userfile reads the text files that people give to Reprise, as their editors and shells save them.
//
// Whatever the encoding of a file, callers get UTF-8 without byte order marks. A file may be UTF-8, or UTF-16 with a mark.
// Other encodings cannot be told apart, so they are refused with a line and a column.
//
// Everything is read once, from the beginning to the end, so pipes work as files do. Line ends stay as they are.
//
// [Replace] writes the few files that Reprise keeps for people, such as keys and sign-ins.
package userfile
