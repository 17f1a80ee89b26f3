package codecs

import (
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/patches"
)

// Notes are stored as the names of patches, so none of these forms may change.
const (
	notePrefix = patches.CodecError
	// From the episode with one of these two notes on, each error has a note. The first one adds that the code has
	// seen no error before.
	allNoted   = notePrefix + "s-are-recorded"
	laterNoted = notePrefix + "s-are-recorded-from-here"
	// errorNote begins "KEY MARK…: TEXT". The key is the digest of a [site] and the number of the call among those
	// of the episode with that digest, or it begins with sharedKey. A mark is panicMark, or the digest of an error.
	errorNote = notePrefix + " "
	sharedKey = "as-"
	panicMark = "panic"
	// foundKey begins the key of a note without a text. It says that the code has found something in a [seenError].
	// Its mark, if it has one, is from [recordValue].
	foundKey = "found-"
)

// maxMarks is how many of the errors in a codec's error errors.Is finds.
const maxMarks = 4

// IsNote reports whether a patch is a note of a [Log].
func IsNote(patch string) bool {
	return strings.HasPrefix(patch, notePrefix) || strings.HasPrefix(patch, patches.DroppedFields)
}

// TextOf returns the text of the error that a decision records, or "".
func TextOf(decision history.Body) string {
	if p, ok := decision.(*history.PatchApplied); ok && strings.HasPrefix(p.Patch, errorNote) {
		return parseNote(p.Patch).text
	}
	return ""
}

func digest(text string) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text))) }

func markOf(err error) string { return digest(fmt.Sprintf("%T %s", err, guard.Text(err))) }

// noteOf returns the note for an error.
func noteOf(c envelope.AnyCodec, key string, err error, panicked bool) string {
	head := []string{key}
	if panicked {
		head = append(head, panicMark)
	} else if !envelope.Encrypts(c) && !guard.Endless(err) { // a digest would allow guesses
		all := []error{err}
		for i := 0; i < len(all); i++ {
			all = append(all, guard.Unwrap(all[i])...)
		}
		for _, inner := range all[max(len(all)-maxMarks, 0):] {
			head = append(head, markOf(inner))
		}
	}
	return history.Shorten(errorNote+strings.Join(head, " ")+": "+publicText(c, err), history.MaxPatchNameBytes-len("…"))
}

// notedError is what a note keeps of an error.
type notedError struct {
	key, text string
	marks     []string
}

func parseNote(note string) *notedError {
	head, text, _ := strings.Cut(strings.TrimPrefix(note, errorNote), ": ")
	words := strings.Split(head, " ")
	return &notedError{key: words[0], marks: words[1:], text: text}
}
