package history

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// ReceiptAge is for how long after it was first sent a request with a receipt may be repeated.
const ReceiptAge = 7 * 24 * time.Hour

// FailureReplyGone is the type of the failure for a repeated update whose first reply is not stored any more.
const FailureReplyGone = "reply-gone"

// maxMessageIDBytes limits the ID that a caller gives an event, an update or a signal.
const maxMessageIDBytes = 1024

// ValidateMessageID reports what is wrong with the ID that a caller gives an event, an update or a signal.
func ValidateMessageID(id string) error {
	switch {
	case id == "":
		return errors.New("the message ID is empty")
	case len(id) > maxMessageIDBytes:
		return fmt.Errorf("the message ID has %d bytes; at most %d are allowed", len(id), maxMessageIDBytes)
	case !utf8.ValidString(id):
		return errors.New("the message ID is not UTF-8")
	}
	return nil
}

const (
	// messageMark begins the request ID of a message with an ID. Those of other requests are ASCII.
	messageMark = "§"
	// messageHashBytes is how much of a hash follows the mark. These IDs are stored.
	messageHashBytes = 16
)

// MessageRequest returns the request ID that all copies of a message with an ID have.
func MessageRequest(kind Kind, name, id string) string {
	hash := sha256.Sum256(fmt.Appendf(nil, "%d %d %s%s", kind, len(name), name, id))
	return messageMark + hex.EncodeToString(hash[:messageHashBytes])
}

// IsMessageRequest reports whether [MessageRequest] has made a request ID.
func IsMessageRequest(request string) bool { return strings.HasPrefix(request, messageMark) }
