package history

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"iter"
	"slices"
)

// blobForm is a way in which an ID appears in bytes: as it is, or inside base64, which JSON makes of each []byte. There it
// has three forms, because up to two of its bytes share their digits with what comes before.
type blobForm struct {
	anchor  []byte // what the search looks for
	lead    int    // bytes of the form before the anchor
	length  int
	encoded bool
	omitted int // bytes of the prefix that an encoded form lacks
}

var blobForms = [...]blobForm{
	{anchor: []byte(blobAnchor), lead: len(blobPrefix) - len(blobAnchor), length: BlobIDBytes},
	encodedBlobForm(0), encodedBlobForm(1), encodedBlobForm(2),
}

// blobReach is how far the longest form can reach across a cut.
const blobReach = BlobIDBytes/3*4 - 1

func encodedBlobForm(omitted int) blobForm {
	anchor := base64.RawStdEncoding.AppendEncode(nil, []byte(blobPrefix[omitted:][:9]))
	return blobForm{anchor: anchor, length: base64.RawStdEncoding.EncodedLen(BlobIDBytes - omitted), encoded: true, omitted: omitted}
}

// read returns the ID that a text of the form's length stands for, if any.
func (f *blobForm) read(text []byte) (_ BlobID, ok bool) {
	var id [BlobIDBytes]byte
	if f.encoded {
		n, err := base64.RawStdEncoding.Decode(id[copy(id[:], blobPrefix[:f.omitted]):], text)
		if err != nil {
			return "", false
		}
		text = id[:f.omitted+n]
	}
	if !beginsWithBlobID(text) {
		return "", false
	}
	return BlobID(text), true
}

// BlobPlace has the offsets From ≤ at < To of the bytes that name a blob.
type BlobPlace struct{ From, To int }

// BlobsIn yields the blobs that any bytes name, plainly or in base64. The order is not that of their places.
func BlobsIn(data []byte) iter.Seq2[BlobPlace, BlobID] {
	return func(yield func(BlobPlace, BlobID) bool) {
		if !MayNameBlobs(data) {
			return
		}
		for i := range blobForms {
			f := &blobForms[i]
			for at := 0; at+f.length <= len(data); at++ {
				next := bytes.Index(data[at+f.lead:], f.anchor)
				if at += next; next < 0 || at+f.length > len(data) {
					break
				}
				if id, ok := f.read(data[at : at+f.length]); ok && !yield(BlobPlace{at, at + f.length}, id) {
					return
				}
			}
		}
	}
}

// Each form begins with 12 fixed bytes. So it has 9 runs of four known bytes, and one of them begins at a multiple of 9.
const blobRunStep = 9

// blobRuns has these runs, and blobRunHashes is true at their hashes.
var blobRuns, blobRunHashes = func() (runs []uint32, hashes *[1 << 12]bool) {
	hashes = new([1 << 12]bool)
	for _, f := range blobForms {
		fixed := append([]byte(blobPrefix[:f.lead]), f.anchor...)
		for at := range blobRunStep {
			run := binary.LittleEndian.Uint32(fixed[at:])
			runs, hashes[hashOfRun(run)] = append(runs, run), true
		}
	}
	return runs, hashes
}()

func hashOfRun(run uint32) uint32 { return run * 0x9e3779b1 >> 20 }

// MayNameBlobs is false only if [BlobsIn] yields nothing. It is many times faster than a search, because each entry of a
// log passes it.
func MayNameBlobs(data []byte) bool {
	for at := 0; at+4 <= len(data); at += blobRunStep {
		if run := binary.LittleEndian.Uint32(data[at:]); blobRunHashes[hashOfRun(run)] && slices.Contains(blobRuns, run) {
			return true
		}
	}
	return false
}

// BlobAround returns the place of the ID that has bytes on both sides of a cut.
func BlobAround(data []byte, cut int) (_ BlobPlace, ok bool) {
	from := max(cut-blobReach, 0)
	for p := range BlobsIn(data[from:min(cut+blobReach, len(data))]) {
		if p.From += from; p.From < cut && cut < p.To+from {
			return BlobPlace{p.From, p.To + from}, true
		}
	}
	return BlobPlace{}, false
}

// BlobList returns the IDs in some bytes, each once, without anything between them. Store it beside a value whose encoding
// hides them.
func BlobList(parts ...[]byte) (list []byte) {
	var seen map[BlobID]bool
	for _, part := range parts {
		for _, id := range BlobsIn(part) {
			if seen == nil {
				seen = make(map[BlobID]bool)
			}
			if !seen[id] {
				seen[id], list = true, append(list, id...)
			}
		}
	}
	return list
}

// BlobSeams helps to search a value that comes in parts. The zero value is at the beginning of one.
type BlobSeams struct{ tail, seam []byte }

// Reset begins another value.
func (s *BlobSeams) Reset() { s.tail = s.tail[:0] }

// Before takes the next part, and returns the bytes of the ID that reaches into it from the earlier ones, if any. They are
// valid until the next call.
func (s *BlobSeams) Before(part []byte) []byte {
	cut := len(s.tail)
	s.seam = append(append(s.seam[:0], s.tail...), part[:min(len(part), blobReach)]...)
	if len(part) < blobReach {
		part = s.seam
	}
	s.tail = append(s.tail[:0], part[max(len(part)-blobReach, 0):]...)
	id, _ := BlobAround(s.seam, cut)
	return s.seam[id.From:id.To]
}
