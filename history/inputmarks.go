package history

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Two small protobuf fields may follow the note in [Event].Extra. A replay needs them to compare inputs. Inside the note,
// they would cost each turn several times as much.

var (
	buildTag = binary.AppendUvarint(nil, 50101<<3|5) // fixed32
	sumTag   = binary.AppendUvarint(nil, 50102<<3|1) // fixed64
)

// BuildLevel is the format level from which episodes name their build.
const BuildLevel = 8

// Build stands for the code that has decided an episode. It differs between two programs even if their releases have one
// name. The first step of an episode has it. 0: it is not known.
type Build uint32

// Extra returns the build as the part of [Event].Extra that follows the note.
func (b Build) Extra() []byte {
	return slices.Clip(binary.LittleEndian.AppendUint32(slices.Clip(buildTag), uint32(b)))
}

// Build returns the build that the event names, or 0.
func (e Event) Build() Build {
	_, rest, _ := e.cutNote()
	b, _ := cutBuild(rest)
	return b
}

func cutBuild(fields []byte) (_ Build, rest []byte) {
	if value, ok := bytes.CutPrefix(fields, buildTag); ok && len(value) >= 4 {
		return Build(binary.LittleEndian.Uint32(value)), value[4:]
	}
	return 0, fields
}

// WithOmittedSum returns the event with the xxhash of its omitted payload. Such an event is only for a replay.
func (e Event) WithOmittedSum(sum uint64) Event {
	extra := append(make([]byte, 0, len(e.Extra)+len(sumTag)+8), e.Extra...)
	e.Extra = binary.LittleEndian.AppendUint64(append(extra, sumTag...), sum)
	return e
}

// OmittedSum returns the sum of [Event.WithOmittedSum]. A leader of release 0.6 gives none.
func (e Event) OmittedSum() (sum uint64, ok bool) {
	at := len(e.Extra) - 8
	if e.Omitted == 0 || at < 0 || !bytes.HasSuffix(e.Extra[:at], sumTag) {
		return 0, false
	}
	return binary.LittleEndian.Uint64(e.Extra[at:]), true
}
