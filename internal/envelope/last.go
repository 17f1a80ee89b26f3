package envelope

import (
	"sync"
	"weak"

	"github.com/reprise-run/reprise/history"
)

// Remembering returns a codec like c that does not decrypt again what it has last encrypted or decrypted. Checks and
// hashes read a payload several times in a row. It knows a payload by its address, so nobody may change one that has
// passed through it, or what that opens to. It keeps no memory alive.
func (c *Codec) Remembering() *Codec {
	if c.Keys.last != nil {
		return c
	}
	all := &struct {
		codec Codec
		keys  Keys
		last  lastPayload
	}{codec: *c, keys: *c.Keys}
	all.codec.Keys, all.keys.last = &all.keys, &all.last
	return &all.codec
}

// lastPayload is safe for concurrent use. A nil one remembers nothing.
type lastPayload struct {
	mu   sync.Mutex // guards pair
	pair weak.Pointer[openedPayload]
}

type openedPayload struct {
	sealed, plain history.Payload
	header        [headerBytes]byte // its salt tells if a buffer was reused for another envelope
}

func (l *lastPayload) set(sealed, plain history.Payload) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pair = weak.Make(&openedPayload{sealed, plain, [headerBytes]byte(sealed)})
}

// get returns what an envelope holds, or nil.
func (l *lastPayload) get(sealed history.Payload) history.Payload {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.pair.Value(); p != nil && len(p.sealed) == len(sealed) && &p.sealed[0] == &sealed[0] && p.header == [headerBytes]byte(sealed) {
		return p.plain
	}
	return nil
}
