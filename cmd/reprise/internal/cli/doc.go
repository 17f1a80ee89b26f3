// Package cli has what all commands of reprise share: the [Program] with its streams, the flags that reach a
// cluster ([Target]), variables, exit codes, and output that escapes users' text ([Printf]).
package cli
