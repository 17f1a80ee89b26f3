// Package builtin knows the names of the orchestrators that Reprise binds by itself in a user's registry: the job of
// each activity, and the two of a batch.
//
// Nodes and Go workers advertise these names, so their runs find code like all others. But the names say nothing
// about a program: they follow from what the user has bound. So code that compares programs, or that lists code for
// people, leaves them out.
package builtin
