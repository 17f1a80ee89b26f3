// Package oneof decodes what encoding/json writes for a protobuf message with a oneof.
//
// In Go, a oneof is a field with an interface type, and each case is a struct with one field. So encoding/json writes
// {"Method":{"Card":…}}, which loses nothing, but cannot read it. This package finds the case by the name of its field.
// All other parts of a value are left to encoding/json.
package oneof
