// Package pack writes and reads stored records. A record is a version byte, a flags byte,
// and a msgpack array of its fields.
//
// There are two reasons not to use the msgpack library here. This package is several times
// faster, which matters for records. And it never allocates memory because of a length in
// the data, so a damaged record only causes an error.
//
// New fields can be added at the end of a record. Older programs skip them, and newer
// programs read them as zero if they are missing. Any other change needs a new version.
//
// A record with many empty fields can be stored without them; see [Blank].
package pack
