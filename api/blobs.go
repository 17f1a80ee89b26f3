package api

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// The operations for the pieces of blobs. Programs use the streams of the client, or the routes of HTTP.
var (
	WriteBlobPiece = declare[BlobPieceParams, None](Operation{
		Name: "WriteBlobPiece", Need: Worker, Effect: Changes,
		Summary: "Stores a piece of a blob.",
	})
	ReadBlobPiece = declare[OneBlobPiece, BlobPieceParams](Operation{
		Name: "ReadBlobPiece", Need: Reader,
		Summary: "Returns a piece of a blob. It has no data if there is no such blob or piece.",
	})
)

// BlobPieceParams is the request of [WriteBlobPiece], and the answer of [ReadBlobPiece].
type BlobPieceParams history.BlobPiece

// Need lets the audit log have only the first piece of a blob, and none of an activity.
func (p BlobPieceParams) Need() Need {
	return Need{Role: RoleWork, Follows: p.Number > 0 || p.Token != ""}
}

// OneBlobPiece is the request of [ReadBlobPiece].
type OneBlobPiece struct {
	Blob   history.BlobID `json:"blobId"`
	Number int            `json:"number,omitempty"`
	// ForWork is set by workers, which have the role work instead of read.
	ForWork bool `json:"forWork,omitempty"`
}

// Need returns the role that the request has chosen.
func (p OneBlobPiece) Need() Need {
	if p.ForWork {
		return Answerer
	}
	return Need{Role: RoleRead, Follows: p.Number > 0}
}

// EncodeForGRPC is [Encode], but the data of a blob's piece follows the JSON as it is, behind a zero byte.
func EncodeForGRPC(message any) ([]byte, error) {
	p, ok := message.(BlobPieceParams)
	if !ok {
		return Encode(message)
	}
	data := p.Data
	p.Data = nil
	head, err := Encode(p)
	return slices.Concat(head, []byte{0}, data), err
}

// DecodeFromGRPC is the inverse of [EncodeForGRPC]. decode reads JSON into the message, which is a pointer.
func DecodeFromGRPC(data []byte, message any, decode func(json []byte, into any) error) error {
	p, ok := message.(*BlobPieceParams)
	if !ok {
		return decode(data, message)
	}
	head, tail, _ := bytes.Cut(data, []byte{0})
	err := decode(head, p)
	if len(tail) > 0 {
		p.Data = tail
	}
	return err
}

// BlobsIn returns the blobs that the bytes and texts in a request name, each once.
func BlobsIn(request any) []history.BlobID {
	ids := appendBlobs(nil, reflect.ValueOf(request))
	slices.Sort(ids)
	return slices.Compact(ids)
}

func appendBlobs(ids []history.BlobID, v reflect.Value) []history.BlobID {
	switch k := v.Kind(); {
	case k == reflect.Pointer || k == reflect.Interface:
		return appendBlobs(ids, v.Elem())
	case k == reflect.String && v.Len() >= history.BlobIDBytes:
		return appendBlobs(ids, reflect.ValueOf([]byte(v.String())))
	case k == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		for _, id := range history.BlobsIn(v.Bytes()) {
			ids = append(ids, id)
		}
	case k == reflect.Map && v.Len() > 0:
		for it := v.MapRange(); it.Next(); {
			ids = appendBlobs(appendBlobs(ids, it.Key()), it.Value())
		}
	case k == reflect.Slice:
		for i := range v.Len() {
			ids = appendBlobs(ids, v.Index(i))
		}
	case k == reflect.Struct:
		for i := range v.NumField() {
			if f := v.Field(i); f.CanInterface() {
				ids = appendBlobs(ids, f)
			}
		}
	}
	return ids
}

// WriteBlobRequest asks the leader of a blob's partition to store a piece.
type WriteBlobRequest struct {
	Partition uint32
	Hub       history.TaskHub
	Piece     history.BlobPiece
	// ByActivity is as in [RequestIdentity]. It is implied by the token of the piece.
	ByActivity bool
}

// ReadBlobRequest asks it for one.
type ReadBlobRequest struct {
	Partition uint32
	Hub       history.TaskHub
	Blob      history.BlobID
	Number    int
}

// NameBlobsRequest tells it that rows have got the names of some blobs.
type NameBlobsRequest struct {
	Partition uint32
	Hub       history.TaskHub // of the caller's request; empty if the collector reports marks
	Blobs     []history.BlobID
	// OnlyUploads leaves out the marks for blobs of activities, and for those whose names were stored before.
	OnlyUploads bool
}

// LooseBlobsRequest asks it for a page of the blobs that only a name can keep.
type LooseBlobsRequest struct {
	Partition uint32
	From      []byte
	// Eager leaves out the grace after a request.
	Eager bool
}
