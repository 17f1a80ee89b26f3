package reprise

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/blobs"
)

// Blob names a file of up to 1 GiB that the cluster stores. Activities and clients write and read it as a stream.
// Orchestrators and entities pass it on like any value, alone or in a struct, and their histories have only the name.
//
// A blob never changes. It is kept while a stored value of its task hub has the name: in a run, an entity, a schedule or
// another blob. A copy of the name elsewhere, such as in your database, does not keep it. The zero value is no blob.
type Blob string

// ErrNoBlob says that a blob does not exist, or no longer does. It is [NonRetryable].
var ErrNoBlob = NewError("reprise.no_blob", "no such blob")

// WriteBlob stores all that r has as a new blob. It returns when a majority of the replicas has synced it.
//
//	func render(ctx context.Context, report Report) (reprise.Blob, error) {
//		return reprise.WriteBlob(ctx, report.PDF())
//	}
//
// ctx must be that of an activity that is not [Local]; other programs call the method WriteBlob of their client. If the
// attempt fails, or its result does not name the blob, that is deleted. Above 1 GiB, the error is [ErrTooLarge].
func WriteBlob(ctx context.Context, r io.Reader) (Blob, error) {
	access, err := blobAccess(ctx)
	if err != nil {
		return "", fmt.Errorf("write a blob: %w", err)
	}
	name, err := access.Write(ctx, r)
	if err != nil {
		return "", fmt.Errorf("write a blob: %w", blobError(err))
	}
	return Blob(name), nil
}

// Open returns the content. Close it after use. ctx bounds all reads, and must be that of an activity; other programs call
// the method OpenBlob of their client. Error: [ErrNoBlob].
func (b Blob) Open(ctx context.Context) (io.ReadSeekCloser, error) {
	access, err := blobAccess(ctx)
	if err != nil {
		return nil, fmt.Errorf("open a blob: %w", err)
	}
	r, err := access.Open(ctx, string(b))
	if err != nil {
		return nil, fmt.Errorf("open the blob %.80q: %w", b, blobError(err))
	}
	return blobReader{r}, nil
}

// blobReader gives [ErrNoBlob] also for a blob that is deleted while it is read.
type blobReader struct{ *blobs.Reader }

func (r blobReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	return n, blobError(err)
}

// Size returns the length of the content in bytes; 0 if b is no blob. It reads nothing, so orchestrators may call it.
func (b Blob) Size() int64 {
	_, size, _ := history.ParseBlobName(string(b))
	return size
}

// UnmarshalText refuses a text that is neither empty nor the name of a blob, so that such an input reaches no code.
func (b *Blob) UnmarshalText(text []byte) (err error) {
	if len(text) > 0 {
		_, _, err = history.ParseBlobName(string(text))
	}
	if err == nil {
		*b = Blob(text)
	}
	return err
}

// MarshalText is the inverse of [Blob.UnmarshalText], and refuses the same.
func (b Blob) MarshalText() ([]byte, error) { return []byte(b), new(Blob).UnmarshalText([]byte(b)) }

func blobAccess(ctx context.Context) (blobs.Access, error) {
	access := blobs.From(ctx)
	switch {
	case access.Store == nil:
		return access, errors.New("the context is not that of an activity; use a client, or in a test client.ContextWith")
	case isCustom(access.Codec):
		return access, NonRetryable(errors.New("blobs need the codec JSON, with or without encryption: " +
			"the cluster keeps a blob while it sees the name in a stored value, and another codec may hide that"))
	}
	return access, nil
}

// blobError gives the errors of package blobs their codes.
func blobError(err error) error {
	switch {
	case errors.Is(err, blobs.ErrMissing):
		return NonRetryable(codedAs{ErrNoBlob, err})
	case errors.Is(err, blobs.ErrTooLarge):
		return NonRetryable(codedAs{ErrTooLarge, err})
	case errors.Is(err, blobs.ErrLocal):
		return NonRetryable(err)
	}
	return err
}

// codedAs is an error with a code, and with the text of another one.
type codedAs struct {
	code *Error
	text error
}

func (e codedAs) Error() string { return e.text.Error() }
func (e codedAs) Unwrap() error { return e.code }
