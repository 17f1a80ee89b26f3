package envelope

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// The parts of an envelope; see the package comment.
const (
	version = 1

	versionAt   = len(history.EncryptedPrefix)
	contentAt   = versionAt + 1
	idAt        = contentAt + 1
	saltAt      = idAt + idBytes
	headerBytes = saltAt + 16

	// Overhead is how many bytes an envelope adds.
	Overhead = headerBytes + 12 + 16
)

// content says what an envelope holds. The numbers are stored.
type content byte

const (
	aPayload content = 0
	aFailure content = 1
)

// ErrNoKey says that a payload is encrypted, and that this program cannot open it. Another deployment can.
var ErrNoKey = errors.New(history.NoKeyReason)

var errDamaged = errors.New("the encrypted payload is damaged")

// KeyID returns the ID of the key that has encrypted a payload. It is empty if there is none.
func KeyID(p history.Payload) string {
	if !p.Encrypted() || len(p) < saltAt || p[versionAt] != version {
		return ""
	}
	return hex.EncodeToString(p[idAt:saltAt])
}

// Seal encrypts a payload. It returns p itself if that is absent or encrypted, or if no key encrypts.
func (k *Keys) Seal(p history.Payload) history.Payload {
	if p == nil || p.Encrypted() || k.encrypts == nil {
		return p
	}
	return k.encrypts.seal(aPayload, p)
}

func (k *key) seal(what content, plain []byte) []byte {
	header := make([]byte, headerBytes)
	copy(header, history.EncryptedPrefix)
	header[versionAt], header[contentAt] = version, byte(what)
	copy(header[idAt:], k.id[:])
	_, _ = rand.Read(header[saltAt:]) // never fails
	return k.cipherFor(header).Seal(append(make([]byte, 0, len(plain)+Overhead), header...), nil, plain, header)
}

// Open decrypts a payload. It returns p itself if that is not encrypted. Nil has no keys.
func (k *Keys) Open(p history.Payload) (history.Payload, error) {
	if !p.Encrypted() {
		return p, nil
	}
	var last *lastPayload
	if k != nil {
		last = k.last
	}
	if plain := last.get(p); plain != nil {
		return plain, nil
	}
	plain, err := k.open(aPayload, p)
	if err == nil {
		last.set(p, plain)
	}
	return plain, err
}

// OpenIfPossible is like [Keys.Open], but returns p itself if that fails. People then see that it is encrypted.
func (k *Keys) OpenIfPossible(p history.Payload) history.Payload {
	if plain, err := k.Open(p); err == nil {
		return plain
	}
	return p
}

func (k *Keys) open(what content, p history.Payload) ([]byte, error) {
	key, err := k.keyFor(p)
	if err != nil {
		return nil, err
	}
	header := p[:headerBytes]
	plain, err := key.cipherFor(header).Open([]byte{}, nil, p[headerBytes:], header) // nil would mean that there is no value
	if err != nil || content(p[contentAt]) != what {
		return nil, errDamaged
	}
	return plain, nil
}

// keyFor returns the key that opens an envelope.
func (k *Keys) keyFor(p history.Payload) (*key, error) {
	switch {
	case len(p) > versionAt && p[versionAt] > version:
		return nil, fmt.Errorf("%w: only a later release can decrypt format %d", ErrNoKey, p[versionAt])
	case len(p) < Overhead || p[versionAt] != version:
		return nil, errDamaged
	}
	if k != nil {
		for _, key := range k.all {
			if key.id == [idBytes]byte(p[idAt:]) {
				return key, nil
			}
		}
	}
	return nil, reason.NoKey.With(KeyID(p)).Mark(fmt.Errorf("%w: its ID is %s", ErrNoKey, KeyID(p)))
}

// cipherFor returns the cipher of the one envelope that has this header.
func (k *key) cipherFor(header []byte) cipher.AEAD {
	own := must(hkdf.Key(sha256.New, k.secret, header[saltAt:], "reprise payload 1", keyBytes))
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(own))))
}

// must is for functions that refuse only sizes, which are constants here.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
