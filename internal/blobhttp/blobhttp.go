package blobhttp

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Stall is how long the other side may send or take nothing.
const Stall = time.Minute

// ErrBody says that the body of a request is not a whole file.
var ErrBody = errors.New("the upload is not a whole file")

// Body returns the file that a request uploads. Its errors, and those of the reader, are [ErrBody].
func Body(w http.ResponseWriter, r *http.Request) (io.Reader, error) {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind == "multipart/form-data" { // a malformed type is none
		return nil, fmt.Errorf("%w: it is a form; send the bytes alone, as curl -T does", ErrBody)
	}
	for _, header := range []string{"Content-Range", "Content-Encoding"} {
		if r.Header.Get(header) != "" {
			return nil, fmt.Errorf("%w: it has the header %s; send all bytes as they are", ErrBody, header)
		}
	}
	return body{r, http.NewResponseController(w)}, nil
}

type body struct {
	request *http.Request
	control *http.ResponseController // not all servers have deadlines, so its errors do not count
}

// Len lets a writer refuse a file that is too large before it reads.
func (b body) Len() int { return int(min(max(b.request.ContentLength, 0), history.MaxBlobBytes+1)) }

func (b body) Read(p []byte) (int, error) {
	_ = b.control.SetReadDeadline(time.Now().Add(Stall))
	_ = b.control.SetWriteDeadline(time.Now().Add(3 * Stall)) // in HTTP/2, it would also end the upload
	n, err := b.request.Body.Read(p)
	switch {
	case err == io.EOF:
		_ = b.control.SetReadDeadline(time.Time{}) // it would cancel the request
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("%w: nothing has arrived for %v", ErrBody, Stall)
	case err != nil:
		err = fmt.Errorf("%w: %w", ErrBody, err)
	}
	return n, err
}

// Send answers a GET or a HEAD with a blob, or with one range of it. A browser saves it and never shows it. The error is
// that of the content. After one, panic with [http.ErrAbortHandler]: only a broken answer shows that the file is not whole.
func Send(w http.ResponseWriter, r *http.Request, name string, content io.ReadSeeker) error {
	if strings.Contains(r.Header.Get("Range"), ",") { // each range costs pieces, and their reader could outlive the request
		r = r.Clone(r.Context())
		r.Header.Del("Range")
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name + ".bin"}))
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("ETag", `"`+name+`"`)
	s := &source{ReadSeeker: content, control: http.NewResponseController(w)}
	s.extend()
	http.ServeContent(w, r, "", time.Time{}, s)
	return s.err
}

// source keeps the error that [http.ServeContent] drops, and gives the receiver time for each part.
type source struct {
	io.ReadSeeker
	control *http.ResponseController
	err     error
}

func (s *source) Read(p []byte) (int, error) {
	n, err := s.ReadSeeker.Read(p)
	if err != io.EOF {
		s.err = cmp.Or(s.err, err)
	}
	s.extend()
	return n, err
}

func (s *source) extend() { _ = s.control.SetWriteDeadline(time.Now().Add(Stall)) } // not all servers have deadlines
