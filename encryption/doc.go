// Package encryption has a codec that encrypts payloads before Reprise stores or sends them.
//
// "reprise payload-key create payload.key" makes a key file. Give the codec to all nodes and clients:
//
//	codec, err := encryption.FromFile("payload.key")
//	registry := reprise.NewRegistry(reprise.WithCodec(codec))
//	c, err := client.Dial(addresses, client.WithCodec(codec))
//
// A key file has one key a line, 32 bytes in base64. One key encrypts, and all decrypt:
//
//	encrypt KEY
//	decrypt KEY # a comment
//
// With the line "encrypt nothing", the codec only decrypts. It always decodes payloads that are not encrypted.
//
// The codec also encrypts the messages, stacks and fields of errors and panics. Their types and codes stay readable, and
// errors.Is, errors.As and retry policies work as without it. Text that the cluster writes itself says "encrypted" in
// place of the message, even for a reader with the key. That applies to the plan of a rewind or a fork, the runs of
// schedules, the outcome that TellEndTo sends, and timelines, except for the newest error of an activity that is still
// retried. It also applies to the error that a parent gets for a canceled child, but the cause that this error wraps has
// its text. A run that is parked for a panic shows only the source line, until it fails.
//
// A task hub whose code all encrypts refuses payloads from callers without a key; see docs/develop/encryption.md.
//
// Work whose key is missing waits for a node or Go worker that has it:
//
//   - An orchestration or an entity is parked if there is none.
//   - An operation whose input needs the key waits ten minutes, and later operations wait behind it. Then it fails.
//   - An activity is tried again, with a back-off of up to a minute. That uses up no attempt, but ScheduleToClose
//     applies.
//   - A query fails. So does a client that gets a result, with [ErrNoKey].
//
// An orchestration also needs the key of each event that it gets, even one that was raised with the key of another
// cluster. Without that key, terminate it, and replace it with a fork from before the event. Check first that a fork
// can begin there. A damaged value gives a *reprise.PayloadError.
//
// The console uses the codec of its node, or of the client that console.New got. Without the key, commands show a
// value in JSON as {"encrypted": true, "base64": "…"}. For untyped payloads in Go, see client.Client.Decrypted.
//
// The cipher is AES-256-GCM. Each payload has a key of its own, derived with HKDF-SHA256, so there is no practical
// limit on the payloads for one key. IDs, names and tags are not encrypted; see docs/deploy/security.md.
package encryption
