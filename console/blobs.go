package console

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/blobhttp"
	"github.com/reprise-run/reprise/internal/units"
)

const (
	// maxTransfers is how many blobs pass through the console at a time. Each holds some pieces in memory.
	maxTransfers = 8
	// maxBlobLinks is how many downloads stand below one payload.
	maxBlobLinks = 10
)

// blobName finds a name that ends a JSON string. Any other one may have been cut off.
var blobName = regexp.MustCompile(`(reprise-blob-([0-9a-f]{8})[0-9a-f]+-[0-9]+)"`)

// Blobs returns the downloads for the blobs that the shown text of a payload names.
func (v *visit) Blobs(shown string) (all []link) {
	for _, match := range blobName.FindAllStringSubmatch(shown, -1) {
		name, short := match[1], match[2]
		_, size, err := history.ParseBlobName(name)
		if err != nil {
			continue
		}
		if l := (link{fmt.Sprintf("Download %s… (%s)", short, units.Size(uint64(size))), v.To("blob", "name", name)}); !slices.Contains(all, l) {
			all = append(all, l)
		}
		if len(all) == maxBlobLinks {
			break
		}
	}
	return all
}

// MayUpload reports whether a dialog offers an upload.
func (v *visit) MayUpload() bool { return v.Visitor == nil || v.Visitor.MayOperate }

// MaxBlobBytes lets the browser refuse a file itself. It may not show an answer that comes before it has sent all.
func (*visit) MaxBlobBytes() int { return history.MaxBlobBytes }

// serveBlob takes an upload with PUT, whose answer is text for blobs.js. Otherwise it sends a download.
func (c *console) serveBlob(w http.ResponseWriter, r *http.Request, v *visit) {
	if r.ContentLength != 0 { // also for refusals: the server reads the rest of a body before it answers
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(blobhttp.Stall)) // not every server has deadlines
	}
	var err error
	select {
	case c.transferring <- struct{}{}:
		defer func() { <-c.transferring }()
		if r.Method == http.MethodPut {
			err = blobError(uploadBlob(w, r, v))
		} else {
			err = blobError(downloadBlob(w, r, v))
		}
	default:
		err = kindOf{fmt.Errorf("this node transfers %d files already; try again later", maxTransfers), client.ErrOverloaded}
	}
	switch status, _ := statusOf(err); {
	case err == nil:
	case r.Method == http.MethodPut:
		http.Error(w, sentence(err.Error()), status)
	default:
		v.problem(err).serve(w)
	}
}

func uploadBlob(w http.ResponseWriter, r *http.Request, v *visit) error {
	body, err := blobhttp.Body(w, r)
	if err != nil {
		return err
	}
	b, err := v.client.WriteBlob(r.Context(), body)
	if err != nil {
		return err
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(patience)) // not every server has deadlines
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, string(b)) // or the browser is gone
	return nil
}

func downloadBlob(w http.ResponseWriter, r *http.Request, v *visit) error {
	content, err := v.client.OpenBlob(r.Context(), reprise.Blob(v.Get("name")))
	if err != nil {
		return err
	}
	defer content.Close()
	if blobhttp.Send(w, r, v.Get("name"), content) != nil {
		panic(http.ErrAbortHandler)
	}
	return nil
}

// blobError lets [statusOf] know the error of a transfer.
func blobError(err error) error {
	switch {
	case errors.Is(err, reprise.ErrNoBlob):
		return kindOf{err, client.ErrNotFound}
	case errors.Is(err, blobhttp.ErrBody), errors.Is(err, reprise.ErrTooLarge):
		return inputError{err}
	case errors.Is(err, encryption.ErrNoKey), reprise.IsNonRetryable(err):
		return kindOf{err, client.ErrRefused}
	}
	return err
}

// kindOf is an error that counts as another one.
type kindOf struct {
	error
	kind error
}

func (e kindOf) Unwrap() error { return e.kind }
