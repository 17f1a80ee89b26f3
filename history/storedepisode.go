package history

import "errors"

// ErrNotForkable says that no instance can begin with a history. The wrapping error says why.
var ErrNotForkable = errors.New("a fork cannot begin there")

// StoredEpisode is an episode as it is stored, with the rows of payloads that it has written.
type StoredEpisode struct {
	Row      []byte
	Payloads []PayloadRow `msgpack:",omitempty"`
}

// Bytes returns the size of all its rows.
func (e StoredEpisode) Bytes() int {
	n := len(e.Row)
	for _, p := range e.Payloads {
		n += len(p.Data)
	}
	return n
}

// PayloadRow is the row of a large payload. A difference begins with the ID of its base, in 8 bytes.
type PayloadRow struct {
	ID   uint64
	Data []byte
}
