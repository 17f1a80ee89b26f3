package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/peer"
)

// The methods between hosts.
const (
	methodAppend    peer.Method = "raft.append"
	methodVote      peer.Method = "raft.vote"
	methodPreVote   peer.Method = "raft.prevote"
	methodTimeout   peer.Method = "raft.timeoutnow"
	methodBegin     peer.Method = "raft.snapshot.begin"
	methodBlock     peer.Method = "raft.snapshot.block" // a node of release 0.6 sends it while it does not know the layout
	methodS2Block   peer.Method = "raft.snapshot.s2block"
	methodFinish    peer.Method = "raft.snapshot.finish"
	methodTerms     peer.Method = "raft.terms"
	methodLost      peer.Method = "raft.lost"
	methodHashes    peer.Method = "raft.hashes"
	methodAges      peer.Method = "raft.ages"
	methodValues    peer.Method = "raft.values"
	methodFetch     peer.Method = "raft.values.fetch"
	wireVersion                 = 1
	frameSumBytes               = 8
	maxFrameEntries             = 1024
	maxFrameBytes               = 6 << 20  // approximate limit for the entries in one message
	maxConfigBytes              = 64 << 10 // of an encoded configuration
)

// errFrameRefused is the answer to a frame for a replica that does not run here: the group is
// unknown, the replica has another ID, or it is restarting.
var errFrameRefused = errors.New("the replica is not running here")

// frame is the header of every message between two replicas.
type frame struct {
	group  GroupID
	target ServerID
	source ServerID
}

// A frame is version (1), group (4), target and source (length and bytes), the body, and an
// xxhash64 of everything before it.
func (f frame) begin(size int) []byte { return f.appendTo(make([]byte, 0, f.room(size))) }

// room returns enough bytes for a frame whose body has this size.
func (f frame) room(size int) int { return size + len(f.target) + len(f.source) + 32 }

func (f frame) appendTo(b []byte) []byte {
	b = append(b, wireVersion)
	b = binary.BigEndian.AppendUint32(b, uint32(f.group))
	b = appendString(b, string(f.target))
	return appendString(b, string(f.source))
}

func seal(b []byte) []byte {
	return binary.BigEndian.AppendUint64(b, xxhash.Sum64(b))
}

// unseal checks the version and the checksum, and returns the bytes between them.
func unseal(b []byte) ([]byte, error) {
	if len(b) < 1+frameSumBytes {
		return nil, errMalformed
	}
	body := b[:len(b)-frameSumBytes]
	if binary.BigEndian.Uint64(b[len(body):]) != xxhash.Sum64(body) {
		return nil, errors.New("message has a wrong checksum")
	}
	if body[0] != wireVersion {
		return nil, fmt.Errorf("message has version %d, this node reads only %d", body[0], wireVersion)
	}
	return body[1:], nil
}

func openFrame(b []byte) (frame, decoder, error) {
	body, err := unseal(b)
	if err != nil {
		return frame{}, decoder{}, err
	}
	d := decoder{b: body}
	f := frame{
		group:  GroupID(d.uint32()),
		target: ServerID(d.string(maxServerBytes)),
		source: ServerID(d.string(maxServerBytes)),
	}
	return f, d, d.err
}

// encodeAppend encodes a request without stubs.
func encodeAppend(f frame, a *raft.AppendEntriesRequest) []byte {
	b := beginAppend(make([]byte, 0, appendRoom(f, a)), f, a)
	for _, e := range a.Entries {
		b = encodeEntry(b, e, e.Data)
	}
	return seal(b)
}

// appendRoom returns enough bytes for a request.
func appendRoom(f frame, a *raft.AppendEntriesRequest) int {
	return f.room(64 + 32*len(a.Entries) + sumDataBytes(a.Entries))
}

// beginAppend appends what comes before the entries of a request.
func beginAppend(b []byte, f frame, a *raft.AppendEntriesRequest) []byte {
	b = f.appendTo(b)
	b = binary.BigEndian.AppendUint64(b, a.Term)
	b = binary.BigEndian.AppendUint64(b, a.PrevLogEntry)
	b = binary.BigEndian.AppendUint64(b, a.PrevLogTerm)
	b = binary.BigEndian.AppendUint64(b, a.LeaderCommitIndex)
	return binary.BigEndian.AppendUint32(b, uint32(len(a.Entries)))
}

func encodeEntry(b []byte, e *raft.Log, data []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, e.Index)
	b = binary.BigEndian.AppendUint64(b, e.Term)
	b = append(b, byte(e.Type))
	b = binary.BigEndian.AppendUint64(b, unixNanos(e.AppendedAt))
	return appendBytes(b, data)
}

// decodeAppend decodes a request. Its entries alias the input. committed is the leader's commit
// index.
//
// The request's own commit index ends at the last entry of the message, as the Raft paper demands.
// In hashicorp/raft the leader may send a higher commit index, and the follower accepts it up
// to the end of its own log. If that log has a conflicting end, the follower could apply an
// entry that was never committed.
func decodeAppend(f frame, d decoder) (a *raft.AppendEntriesRequest, committed uint64, err error) {
	a = &raft.AppendEntriesRequest{
		RPCHeader:         header(f.source),
		Term:              d.uint64(),
		PrevLogEntry:      d.uint64(),
		PrevLogTerm:       d.uint64(),
		LeaderCommitIndex: d.uint64(),
	}
	n := d.uint32()
	if n > maxFrameEntries {
		return nil, 0, errMalformed
	}
	logs := make([]raft.Log, n)
	a.Entries = make([]*raft.Log, n)
	for i := range logs {
		logs[i] = raft.Log{
			Index:      d.uint64(),
			Term:       d.uint64(),
			Type:       raft.LogType(d.uint8()),
			AppendedAt: fromUnixNanos(d.uint64()),
			Data:       d.bytes(MaxEntryBytes + writeHeaderBytes),
		}
		a.Entries[i] = &logs[i]
		if logs[i].Index != a.PrevLogEntry+uint64(i)+1 && d.err == nil {
			return nil, 0, fmt.Errorf("entry %d follows entry %d", logs[i].Index, a.PrevLogEntry+uint64(i))
		}
	}
	committed = a.LeaderCommitIndex
	a.LeaderCommitIndex = min(committed, a.PrevLogEntry+uint64(n))
	return a, committed, d.end()
}

func encodeAppendAnswer(r *raft.AppendEntriesResponse) []byte {
	b := []byte{wireVersion}
	b = binary.BigEndian.AppendUint64(b, r.Term)
	b = binary.BigEndian.AppendUint64(b, r.LastLog)
	b = appendBool(b, r.Success)
	return seal(appendBool(b, r.NoRetryBackoff))
}

func decodeAppendAnswer(b []byte, r *raft.AppendEntriesResponse) error {
	body, err := unseal(b)
	if err != nil {
		return err
	}
	d := decoder{b: body}
	r.Term, r.LastLog, r.Success, r.NoRetryBackoff = d.uint64(), d.uint64(), d.bool(), d.bool()
	return d.end()
}

// ballot is a request for a vote or a pre-vote.
type ballot struct {
	term, lastIndex, lastTerm uint64
	transfer                  bool
}

func encodeBallot(f frame, v ballot) []byte {
	b := f.begin(32)
	b = binary.BigEndian.AppendUint64(b, v.term)
	b = binary.BigEndian.AppendUint64(b, v.lastIndex)
	b = binary.BigEndian.AppendUint64(b, v.lastTerm)
	return seal(appendBool(b, v.transfer))
}

func decodeBallot(d decoder) (ballot, error) {
	v := ballot{d.uint64(), d.uint64(), d.uint64(), d.bool()}
	return v, d.end()
}

func encodeVoteAnswer(term uint64, granted bool) []byte {
	b := binary.BigEndian.AppendUint64([]byte{wireVersion}, term)
	return seal(appendBool(b, granted))
}

func decodeVoteAnswer(b []byte) (term uint64, granted bool, err error) {
	body, err := unseal(b)
	if err != nil {
		return 0, false, err
	}
	d := decoder{b: body}
	term, granted = d.uint64(), d.bool()
	return term, granted, d.end()
}

// header returns Raft's description of a sender. The address of a server is its ID. Raft
// remembers votes by address, so a new replica cannot get an old one's vote.
func header(source ServerID) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(source), Addr: []byte(source)}
}
