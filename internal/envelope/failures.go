package envelope

import (
	"encoding/binary"
	"regexp"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// The message, the stack and the data of a failure go into one envelope, which takes the place of the data. Each
// follows its length, a uvarint. Types, codes and flags stay readable, so leaders decide on retries without a key.

// Encrypts reports whether any codec is one of ours that encrypts payloads, and with them the texts of failures.
func Encrypts(c AnyCodec) bool {
	ours, ok := unscoped(c).(*Codec)
	return ok && ours.Keys.encrypts != nil
}

// SealFailure returns a copy of f with encrypted texts if the codec [Encrypts], and otherwise f.
func SealFailure(c AnyCodec, f *history.Failure) *history.Failure {
	if !Encrypts(c) {
		return f
	}
	return changed(f, unscoped(c).(*Codec).Keys.encrypts.sealTexts)
}

// OpenFailure returns f with the texts that the codec can decrypt. The others stay as they are.
func OpenFailure(c AnyCodec, f *history.Failure) *history.Failure {
	keys, _ := Split(c)
	if keys == nil {
		return f
	}
	return changed(f, keys.openTexts)
}

// SealWithFields is like [SealFailure] for a failure whose fields the codec has not encoded.
func (c *Codec) SealWithFields(f *history.Failure) *history.Failure {
	return SealFailure(c, changed(f, func(f *history.Failure) {
		if len(f.Data) > 0 {
			f.Data = c.Keys.Seal(f.Data)
		}
	}))
}

// OpenWithFields is like [OpenFailure], and also decrypts the fields of errors. Its result must not be stored.
func (c *Codec) OpenWithFields(f *history.Failure) *history.Failure {
	return changed(f, func(f *history.Failure) {
		c.Keys.openTexts(f)
		f.Data = c.Keys.OpenIfPossible(f.Data)
	})
}

// changed returns a copy of f in which change has seen each failure.
func changed(f *history.Failure, change func(*history.Failure)) *history.Failure {
	if f == nil {
		return nil
	}
	copied := *f
	change(&copied)
	copied.Inner = nil
	for _, inner := range f.Inner {
		copied.Inner = append(copied.Inner, changed(inner, change))
	}
	return &copied
}

func isSealed(f *history.Failure) bool {
	return f.Data.Encrypted() && len(f.Data) > contentAt && content(f.Data[contentAt]) == aFailure
}

func (k *key) sealTexts(f *history.Failure) {
	if isSealed(f) {
		return
	}
	data := f.Data
	if len(data) > history.MaxFailureDataBytes-2*history.MaxFailureTextBytes { // the texts need the room
		data = nil
	}
	var plain []byte
	for _, part := range []string{f.Message, f.Stack, string(data)} {
		plain = append(binary.AppendUvarint(plain, uint64(len(part))), part...)
	}
	f.Message, f.Stack, f.Data = publicMessage(f), "", k.seal(aFailure, plain)
}

func (k *Keys) openTexts(f *history.Failure) {
	if !isSealed(f) {
		return
	}
	plain, err := k.open(aFailure, f.Data)
	if err != nil {
		return // the message says that it is encrypted
	}
	var parts [3][]byte
	for i := range parts {
		size, n := binary.Uvarint(plain)
		if n <= 0 || size > uint64(len(plain)-n) {
			return
		}
		parts[i], plain = plain[n:][:size], plain[n:][size:]
	}
	f.Message, f.Stack, f.Data = string(parts[0]), string(parts[1]), nil
	if len(parts[2]) > 0 {
		f.Data = parts[2]
	}
}

// ownWords matches the beginning of a reprise.PayloadError. It has only names, a Go type, and the ID of a key.
var ownWords = regexp.MustCompile(`^[^\n]*?: (?:de|en)code [^:\n]*: (` + history.NoKeyReason + `: its ID is [0-9a-f]+$)?`)

// publicMessage returns the message of a failure whose texts are encrypted. Leaders and "why" read the beginning
// of a payload error, so that stays.
func publicMessage(f *history.Failure) string {
	const lostOutput = "output of "
	if f.Type == "*reprise.PayloadError" {
		if m := ownWords.FindStringSubmatch(f.Message); m != nil && m[1] != "" {
			return m[0]
		} else if m != nil {
			return m[0] + history.EncryptedText
		}
	}
	if f.Code == "reprise.payload" && strings.HasPrefix(f.Message, lostOutput) {
		return lostOutput + "a function: " + history.EncryptedText
	}
	return history.EncryptedText
}
