// Package wiretext gets users' texts through gRPC, which is stricter than Go: a string in a message must be UTF-8,
// and metadata must be printable ASCII. One string that is not fails the whole message.
//
// Valid messages cost nothing: this package looks at the strings of a message only after protobuf has refused it.
// Payloads are bytes on the wire, so it never changes one.
package wiretext
