package history

import (
	"errors"
	"fmt"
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
