package envelope

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// The parts of an envelope; see the package comment.
const (
	version = 1
	// withBlobs is the version of an envelope that shows which blobs its content names.
	withBlobs = 2

	versionAt   = len(history.EncryptedPrefix)
	contentAt   = versionAt + 1
	idAt        = contentAt + 1
	saltAt      = idAt + idBytes
	headerBytes = saltAt + 16

	// Overhead is how many bytes an envelope adds to a content that names no blobs.
	Overhead = headerBytes + 12 + 16
)

// MayAdd reports whether an envelope can be so many bytes longer than its content.
func MayAdd(bytes int) bool {
	list := bytes - Overhead - 4
	return bytes == Overhead || list > 0 && list%history.BlobIDBytes == 0
}

// clearPart returns what comes before the nonce, or nil if p is too short for an envelope of its version.
func clearPart(p history.Payload) []byte {
	if len(p) < Overhead {
		return nil
	}
	switch list := int64(binary.BigEndian.Uint32(p[headerBytes:])); {
	case p[versionAt] == version:
		return p[:headerBytes]
	case p[versionAt] == withBlobs && 4+list <= int64(len(p)-Overhead):
		return p[:headerBytes+4+int(list)]
	}
	return nil
}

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
	if !p.Encrypted() || len(p) < saltAt || p[versionAt] != version && p[versionAt] != withBlobs {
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

// SealPiece encrypts a piece of a blob, if a key encrypts. The piece has its own list of the blobs that it names.
func (k *Keys) SealPiece(piece []byte) []byte {
	if k.encrypts == nil {
		return piece
	}
	return k.encrypts.sealShowing(aPayload, piece, nil)
}

func (k *key) seal(what content, plain []byte) []byte {
	return k.sealShowing(what, plain, history.BlobList(plain))
}

func (k *key) sealShowing(what content, plain, blobs []byte) []byte {
	header := make([]byte, headerBytes)
	copy(header, history.EncryptedPrefix)
	header[versionAt], header[contentAt] = version, byte(what)
	copy(header[idAt:], k.id[:])
	_, _ = rand.Read(header[saltAt:]) // never fails
	if len(blobs) > 0 {
		header[versionAt] = withBlobs
		header = append(binary.BigEndian.AppendUint32(header, uint32(len(blobs))), blobs...)
	}
	sealed := make([]byte, 0, len(header)+len(plain)+Overhead-headerBytes)
	return k.cipherFor(header).Seal(append(sealed, header...), nil, plain, header)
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
	header := clearPart(p)
	plain, err := key.cipherFor(header).Open([]byte{}, nil, p[len(header):], header) // nil would mean that there is no value
	if err != nil || content(p[contentAt]) != what {
		return nil, errDamaged
	}
	return plain, nil
}

// keyFor returns the key that opens an envelope.
func (k *Keys) keyFor(p history.Payload) (*key, error) {
	switch {
	case len(p) > versionAt && p[versionAt] > withBlobs:
		return nil, fmt.Errorf("%w: only a later release can decrypt format %d", ErrNoKey, p[versionAt])
	case clearPart(p) == nil:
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
	own := must(hkdf.Key(sha256.New, k.secret, header[saltAt:headerBytes], "reprise payload 1", keyBytes))
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(own))))
}

// must is for functions that refuse only sizes, which are constants here.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
