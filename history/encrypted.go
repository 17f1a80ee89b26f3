package history

import (
	"bytes"

	"github.com/reprise-run/reprise/internal/reason"
)

// EncryptedPrefix begins each payload that package encryption has encrypted. No text, JSON or protobuf message
// begins like that, so a program without the key cannot mistake it for a value.
const EncryptedPrefix = "\xffENC"

// EncryptedText is what people see in the place of an encrypted payload, or of the encrypted text of a failure.
const EncryptedText = "encrypted"

// Encrypted reports whether package encryption has encrypted the payload.
func (p Payload) Encrypted() bool { return bytes.HasPrefix(p, []byte(EncryptedPrefix)) }

// IsPlain reports whether the payload has a value, and is not encrypted. SDKs send null if there is none.
func (p Payload) IsPlain() bool { return len(p) > 0 && !p.Encrypted() && string(p) != "null" }

// FailureNoKey is not a failure: the node lacks the key for the input of an activity, its codec has a transient error,
// or its code would drop a field. It has not called the function. The attempt does not count, and is repeated whatever
// the retry policy says.
const FailureNoKey = "reprise.no-key"

// NoKeyReason is in the reason of all work that waits for the key of a payload.
const NoKeyReason = "the payload key is missing"

// LacksKey reports whether the work waits for a node with the key of a payload.
func (c Cause) LacksKey() bool { return c.WithCode().Code == string(reason.NoKey) }
