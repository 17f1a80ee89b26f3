package history

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// MaxReasonBytes bounds the reason of a cancellation, a suspension or a resumption.
const MaxReasonBytes = 1024

// ValidateReason reports why a text cannot be such a reason.
func ValidateReason(reason string) error {
	switch {
	case len(reason) > MaxReasonBytes:
		return fmt.Errorf("the reason has %d bytes; at most %d are allowed", len(reason), MaxReasonBytes)
	case !utf8.ValidString(reason):
		return fmt.Errorf("the reason %q is not UTF-8", reason)
	}
	return nil
}

// BriefReason returns a reason in short form and as valid UTF-8. Many events may repeat it,
// and it may be the text of any error.
func BriefReason(reason string) string {
	return Shorten(strings.ToValidUTF8(reason, "\uFFFD"), 256)
}

// JoinLines returns the text of joined errors in one line.
func JoinLines(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }), "; ")
}

// Shorten returns text, or at most its first limit bytes and "…" if it is longer. It does
// not cut a character in two.
func Shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	for limit > 0 && !utf8.RuneStart(text[limit]) {
		limit--
	}
	return text[:limit] + "…"
}
