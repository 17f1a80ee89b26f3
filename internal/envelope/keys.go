package envelope

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const keyBytes, idBytes = 32, 8

// The words of a key file.
const (
	Encrypt = "encrypt"
	Decrypt = "decrypt"
	Nothing = "nothing"
)

// MaxFileBytes is the size of the largest key file.
const MaxFileBytes = 1 << 20

type key struct {
	id     [idBytes]byte
	secret []byte
	line   int // of the file, from 0
}

func (k *key) name() string { return hex.EncodeToString(k.id[:]) }

// Keys are the keys of a key file. They never change, so they are safe for concurrent use.
type Keys struct {
	all      []*key
	encrypts *key // nil: payloads stay as they are
	// lines are those of the file. encryptLine is the one that begins with [Encrypt].
	lines       []string
	encryptLine int
	last        *lastPayload // see [Codec.Remembering]
}

// NewKey returns a random key as it stands in a file.
func NewKey() string {
	secret := make([]byte, keyBytes)
	_, _ = rand.Read(secret) // never fails
	return base64.StdEncoding.EncodeToString(secret)
}

// Parse reads the text of a key file. Its errors never quote the text.
func Parse(text string) (*Keys, error) {
	k := &Keys{lines: strings.Split(text, "\n"), encryptLine: -1}
	for i, line := range k.lines {
		line, _, _ = strings.Cut(line, "#")
		if err := k.add(i, strings.Fields(line)); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	switch {
	case len(k.all) == 0:
		return nil, errors.New(`there is no key; "reprise payload-key create" makes one`)
	case k.encryptLine < 0: // a forgotten line must not switch encryption off
		return nil, errors.New(`no line begins with "encrypt"; to only decrypt, add the line "encrypt nothing"`)
	}
	return k, nil
}

// add takes the words of one line.
func (k *Keys) add(line int, words []string) error {
	switch {
	case len(words) == 0:
		return nil
	case len(words) != 2 || words[0] != Encrypt && words[0] != Decrypt:
		return errors.New(`want "encrypt KEY", "decrypt KEY" or "encrypt nothing"`)
	case words[0] == Encrypt && k.encryptLine >= 0:
		return fmt.Errorf(`line %d begins with "encrypt", too; change one of them to "decrypt"`, k.encryptLine+1)
	case words[0] == Encrypt:
		if k.encryptLine = line; words[1] == Nothing {
			return nil
		}
	}
	secret, err := base64.StdEncoding.DecodeString(words[1])
	if err != nil || len(secret) != keyBytes {
		return fmt.Errorf("the key is not %d bytes in base64", keyBytes)
	}
	added := &key{id: [idBytes]byte(must(hkdf.Key(sha256.New, secret, nil, "reprise key id", idBytes))), secret: secret, line: line}
	if i := slices.Index(k.IDs(), added.name()); i >= 0 {
		return fmt.Errorf("line %d has the same key", k.all[i].line+1)
	}
	if k.all = append(k.all, added); words[0] == Encrypt {
		k.encrypts = added
	}
	return nil
}

// SecretForKeys returns a secret for idempotency keys, or nil if k is. It follows from the first key of the file, which a
// rotation leaves in its place.
func (k *Keys) SecretForKeys() []byte {
	if k == nil {
		return nil
	}
	sum := sha256.Sum256(append([]byte("reprise idempotency keys"), k.all[0].secret...))
	return sum[:]
}

// IDs returns the IDs of the keys, in the order of the file.
func (k *Keys) IDs() (ids []string) {
	for _, key := range k.all {
		ids = append(ids, key.name())
	}
	return ids
}

// Encrypting returns the ID of the key that encrypts. It is empty if none does.
func (k *Keys) Encrypting() string {
	if k.encrypts == nil {
		return ""
	}
	return k.encrypts.name()
}

// WithNewKey returns the text of the file with one more key, which only decrypts.
func (k *Keys) WithNewKey() string {
	return strings.TrimRight(strings.Join(k.lines, "\n"), "\r\n") + "\n" + Decrypt + " " + NewKey() + "\n"
}

// Using returns the text of the file in which the key with this ID encrypts, and the others decrypt.
func (k *Keys) Using(id string) (string, error) {
	i := slices.Index(k.IDs(), id)
	if i < 0 {
		return "", fmt.Errorf("no key has the ID %q; there are %s", id, strings.Join(k.IDs(), ", "))
	}
	lines, old, next := slices.Clone(k.lines), k.encryptLine, k.all[i].line
	lines[old] = strings.Replace(lines[old], Encrypt, Decrypt, 1)
	lines[next] = strings.Replace(lines[next], Decrypt, Encrypt, 1)
	if k.encrypts == nil {
		lines = slices.Delete(lines, old, old+1)
	}
	return strings.Join(lines, "\n"), nil
}
