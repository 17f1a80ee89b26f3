// Package valuefiles keeps the large values of the state store in plain files, so that each is written once.
// docs/internals/decisions/0112-large-values-stay-beside-the-log.md has the design.
//
// A leader chooses the file and the offset of a value, and each replica writes it to the same place. The log and the
// state store have only a [Ref]. So everyone who reads the state must use [Files.Get] or [Files.NewIter].
//
// A file stays while any of these needs it:
//   - a writer, which pins it ([Files.Pin])
//   - an entry of the log, which claims its values ([Files.Claim])
//   - a row of the state, which an owner row names ([OwnerKey])
//   - a reader that has begun while a row referred to it
//
// Nothing is ever deleted from a file. If most of one is garbage, the rest moves into its rows ([Files.Absorb]), and the
// whole file goes. So one replica may have a value in its row, and another in a file.
package valuefiles
