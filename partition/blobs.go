package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A blob belongs to the slot that its ID says. The table of blobs has its record, and behind it a row for each piece
// whose content names other blobs. The pieces have a table of their own, which the search for names leaves out.

// BlobAddress says where a blob is.
type BlobAddress struct {
	Partition uint32
	Hub       history.TaskHub
	ID        history.BlobID
}

func blobsKey(partition uint32, t Table, hub history.TaskHub) []byte {
	return append(append(rows.TableKey(partition, t, len(hub)+history.BlobIDBytes+5), hub...), 0)
}

func (a BlobAddress) key(t Table) []byte { return append(blobsKey(a.Partition, t, a.Hub), a.ID...) }

func (a BlobAddress) pieceKey(t Table, number int) []byte {
	return binary.BigEndian.AppendUint16(a.key(t), uint16(number))
}

// parseBlobKey reads a key of either table. rest is empty for a record.
func parseBlobKey(key []byte) (a BlobAddress, rest []byte, err error) {
	hub, rest, err := rows.CutText(key[rows.TableHeader:])
	id := history.BlobID(rest[:min(len(rest), history.BlobIDBytes)])
	if err != nil || !id.Valid() {
		return a, nil, rows.ErrShortKey
	}
	return BlobAddress{binary.BigEndian.Uint32(key), history.TaskHub(hub), id}, rest[len(id):], nil
}

// Blob is the record of a blob.
type Blob struct {
	Bytes  int64 // of its rows, which count for the task hub
	Pieces int   // that are stored
	End    int   // behind the highest of them
	// Done is set when the last piece is stored, and so all others. Size is then that of the content.
	Done bool
	Size int64
	// Used is when a piece was last written, or a row was last reported to have got the name. It rises with each.
	Used time.Time
	// Carried is set once a request has stored the name, or anything has stored that of a client's blob.
	Carried bool
	// Writer is the token of the attempt that has written the blob, or has got it as progress; empty for a client.
	Writer string
	// Attempt is [Activity].Attempt of that activity at the time; 0 if it was not pending.
	Attempt int
	// NamesOthers is set if the content names blobs.
	NamesOthers bool
}

func (b *Blob) fields(c *pack.Codec) {
	pack.Number(c, &b.Bytes)
	pack.Number(c, &b.Pieces)
	pack.Number(c, &b.End)
	c.Bool(&b.Done)
	pack.Number(c, &b.Size)
	c.Time(&b.Used)
	c.Bool(&b.Carried)
	pack.Text(c, &b.Writer)
	pack.Number(c, &b.Attempt)
	c.Bool(&b.NamesOthers)
}

func (b *Blob) encode() []byte {
	c := pack.NewRecord(48+len(b.Writer), 10)
	b.fields(c)
	return c.W.Bytes()
}

func decodeBlob(value []byte) (b Blob, err error) {
	c := pack.OpenRecord(value)
	b.fields(c)
	return b, c.Close()
}

// use writes the record with a later time.
func (b *Blob) use(s Store, a BlobAddress, now time.Time) {
	if b.Used = b.Used.Add(1); now.After(b.Used) {
		b.Used = now
	}
	s.Set(a.key(rows.TableBlobs), b.encode())
}

// readBlob returns the zero record if there is none.
func readBlob(r Reader, a BlobAddress) (Blob, error) {
	value, err := r.Get(a.key(rows.TableBlobs))
	if err != nil || value == nil {
		return Blob{}, err
	}
	return decodeBlob(value)
}

// blobSizesKey is the key of the size of all blobs in a task hub.
func blobSizesKey(partition uint32, hub history.TaskHub) []byte {
	return tallyPrefix(partition, rows.TableBlobs, hub)
}

// ValidateBlobPiece returns an error if no blob of a task hub can have the piece.
func ValidateBlobPiece(hub history.TaskHub, p history.BlobPiece) error {
	switch {
	case !p.Blob.Valid():
		return fmt.Errorf("%.80q is not the ID of a blob", p.Blob)
	case p.Number < 0 || p.Number >= history.MaxBlobPieces:
		return fmt.Errorf("piece %d; a blob has the pieces 0 to %d", p.Number, history.MaxBlobPieces-1)
	case len(p.Data) == 0 || max(len(p.Data), len(p.Names)) > rows.UnsplitBytes:
		return fmt.Errorf("a piece with %d bytes of data and %d of names; it needs data, and each may have %d", len(p.Data), len(p.Names), rows.UnsplitBytes)
	case p.Last && (p.Size < 0 || p.Size > history.MaxBlobBytes || p.Size/history.BlobPieceBytes != int64(p.Number)):
		return fmt.Errorf("piece %d is not the last one of %d bytes", p.Number, p.Size)
	case p.Token == "":
		return history.ValidateTaskHub(hub)
	}
	token, err := history.ParseAttemptToken(p.Token)
	if err == nil && (token.Hub != hub || history.SlotOf(hub, token.Instance) != p.Blob.Slot()) {
		return errors.New("the blob of an attempt must have the task hub and the slot of its instance")
	}
	return err
}

// BlobPieceRow returns the value that [WriteBlobPiece] writes for the data: head, followed by the one of rests.
func BlobPieceRow(p history.BlobPiece) (head []byte, rests [][]byte) { return rows.Parts(p.Data) }

// WriteBlobPiece stores a valid piece, unless it is stored already. It writes nothing if it returns a refusal.
func WriteBlobPiece(s Store, a BlobAddress, p history.BlobPiece, now time.Time) (refusal, err error) {
	b, err := readBlob(s, a)
	if err != nil {
		return nil, err
	}
	if p.Number < b.End {
		old, err := rows.Read(s, a.pieceKey(rows.TableBlobPieces, p.Number))
		if err != nil || bytes.Equal(old, p.Data) && (!p.Last || b.Done && b.Size == p.Size) {
			return nil, err
		}
		if old != nil {
			return fmt.Errorf("piece %d of the blob is stored already, and differs", p.Number), nil
		}
	}
	switch {
	case b.Done:
		return fmt.Errorf("the blob has ended before piece %d", p.Number), nil
	case p.Last && (b.Pieces != p.Number || b.End != p.Number):
		return fmt.Errorf("%d pieces are stored before the last one, and not %d; an unfinished blob is deleted after a pause of %v, or with its attempt",
			b.Pieces, p.Number, blobGrace), nil
	}
	if b.Pieces == 0 {
		if err := b.setWriter(s, a.Partition, p.Token); err != nil {
			return nil, err
		}
	}
	key := a.pieceKey(rows.TableBlobPieces, p.Number)
	added := int64(len(key) + len(p.Data) + len(p.Names))
	rows.SetShared(s, key, p.Data)
	if len(p.Names) > 0 {
		s.Set(a.pieceKey(rows.TableBlobs, p.Number), append([]byte{rows.Version}, p.Names...))
		b.NamesOthers = true
	}
	s.AddSize(blobSizesKey(a.Partition, a.Hub), added)
	b.Bytes, b.Pieces, b.End = b.Bytes+added, b.Pieces+1, max(b.End, p.Number+1)
	if p.Last {
		b.Done, b.Size = true, p.Size
	}
	b.use(s, a, now)
	return nil, nil
}

// ReadBlobPiece returns a piece without data if the blob is missing or unfinished, or has no such piece.
func ReadBlobPiece(r Reader, a BlobAddress, number int) (p history.BlobPiece, err error) {
	p = history.BlobPiece{Blob: a.ID, Number: number}
	b, err := readBlob(r, a)
	if err != nil || !b.Done || number < 0 || number >= b.End {
		return p, err
	}
	p.Last, p.Size = number == b.End-1, b.Size
	p.Data, err = rows.Read(r, a.pieceKey(rows.TableBlobPieces, number))
	return p, err
}

// isUpload reports whether a client has written the blob, and no row is known to have had its name.
func (b *Blob) isUpload() bool { return b.Done && !b.Carried && b.Writer == "" }

// NoteBlobNamed records that a row has got the name of a blob, if the blob exists. byCaller is set if a request had it.
func NoteBlobNamed(s Store, a BlobAddress, byCaller bool, now time.Time) error {
	b, err := readBlob(s, a)
	if err == nil && b.Done {
		b.Carried = b.Carried || byCaller || b.isUpload()
		b.use(s, a, now)
	}
	return err
}

// scanBlobs calls fn with the records from ≤ key < to until it returns false.
func scanBlobs(r Reader, from, to []byte, fn func(BlobAddress, Blob) (bool, error)) error {
	return Scan(r, from, to, func(key, value []byte) (bool, error) {
		a, rest, err := parseBlobKey(key)
		if err != nil || len(rest) > 0 {
			return true, err
		}
		b, err := decodeBlob(value)
		if err != nil {
			return false, fmt.Errorf("read the blob %s: %w", a.ID, err)
		}
		return fn(a, b)
	})
}

func deleteBlob(s Store, a BlobAddress, b Blob) error {
	for number := range b.End {
		rows.Delete(s, a.pieceKey(rows.TableBlobPieces, number), 1)
	}
	s.AddSize(blobSizesKey(a.Partition, a.Hub), -b.Bytes)
	return rows.DeleteAll(s, a.key(rows.TableBlobs), rows.PrefixEnd(a.key(rows.TableBlobs)))
}

// BlobPiecesAtOnce is after how many pieces a deletion of blobs ends its step.
const BlobPiecesAtOnce = 1000

// DeleteBlobsOf deletes some blobs of a task hub, whether or not anything names them, and returns how many.
func DeleteBlobsOf(s Store, partition uint32, hub history.TaskHub) (int, error) {
	var found []BlobAddress
	var records []Blob
	from, pieces := blobsKey(partition, rows.TableBlobs, hub), 0
	err := scanBlobs(s, from, rows.PrefixEnd(from), func(a BlobAddress, b Blob) (bool, error) {
		found, records, pieces = append(found, a), append(records, b), pieces+b.End
		return pieces < BlobPiecesAtOnce, nil
	})
	for i := 0; i < len(found) && err == nil; i++ {
		err = deleteBlob(s, found[i], records[i])
	}
	return len(found), err
}
