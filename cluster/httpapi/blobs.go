package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/blobhttp"
	"github.com/reprise-run/reprise/internal/blobs"
	"github.com/reprise-run/reprise/internal/envelope"
)

// blobsPath takes uploads, and has each blob below it.
const blobsPath = OperationsPath + "/blobs"

var errNoBlobRoute = api.Errorf(api.CodeNoRoute, "want PUT or POST %s, without a final slash, or GET %[1]s/NAME", blobsPath)

// blobCall is an upload or a download. One goroutine uses it.
type blobCall struct {
	*call
	name   string // empty for an upload
	access blobs.Access
}

// serveBlob does an upload or a download if its caller may, and records it.
func (h *Handler) serveBlob(w http.ResponseWriter, r *http.Request) answer {
	c := &blobCall{call: &call{request: r, out: w}}
	method, need, transfer := r.Method+" "+blobsPath, api.Worker, h.upload
	if name, named := strings.CutPrefix(r.URL.Path, blobsPath+"/"); named && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		c.name, method, need, transfer = name, method+"/{name}", api.Reader, h.download
	} else if named || r.Method != http.MethodPut && r.Method != http.MethodPost {
		return operationFailure(errNoBlobRoute)
	}
	var err error
	if c.query, err = parseQuery(r.URL.RawQuery); err != nil {
		return operationFailure(err)
	}
	c.ref.Hub = cmp.Or(history.TaskHub(c.query.text("taskHub")), history.DefaultTaskHub)
	c.access = blobs.Access{Store: patientStore{h.node.Blobs()}, Hub: c.ref.Hub}
	c.query.only("taskHub", "code")
	c.query.notEmpty("taskHub")

	ctx, admission, err := h.node.Web().AdmitProgram(r, access.Call{
		Credentials: access.Credentials{Token: c.query.text("code")}, Method: method, Needs: need, TaskHub: string(c.ref.Hub), Long: true,
	})
	var a answer
	if err = cmp.Or(err, c.query.err, intake.CheckTaskHub(c.ref.Hub)); err == nil {
		ctx, end := h.untilStop(cluster.LimitSearch(ctx, patience))
		defer end()
		a, err = transfer(ctx, c)
		err = blobError(ctx, err)
	}
	admission.End(resultOf(err), c.about)
	if api.CodeOf(err) == api.CodeInternal {
		h.log.Error("request failed", "method", method, "error", err)
	}
	switch {
	case err == nil:
		return a
	case a.sent:
		h.log.Debug("broke off a download", "blob", c.name, "error", err)
		panic(http.ErrAbortHandler)
	}
	return operationFailure(err)
}

func (h *Handler) upload(ctx context.Context, c *blobCall) (answer, error) {
	if h.node.Hosts().RefusesPlain(c.ref.Hub) {
		return answer{}, cluster.PlainRefusal(c.ref.Hub)
	}
	body, err := blobhttp.Body(c.out, c.request)
	if err != nil {
		return answer{}, err
	}
	release, err := h.takeBlobMemory(ctx, c, c.request.ContentLength)
	if err != nil {
		return answer{}, err
	}
	defer release()
	name, err := c.access.Write(ctx, body)
	if err != nil {
		return answer{}, fmt.Errorf("write a blob: %w", err)
	}
	id, size, err := history.ParseBlobName(name)
	c.about.Blob = string(id)
	return found(object{"blob": name, "size": size}), err
}

func (h *Handler) download(ctx context.Context, c *blobCall) (answer, error) {
	id, size, err := history.ParseBlobName(c.name)
	if err != nil {
		return answer{}, invalid("%v", err)
	}
	c.about.Blob = string(id)
	release, err := h.takeBlobMemory(ctx, c, size)
	if err != nil {
		return answer{}, err
	}
	defer release()
	content, err := c.access.Open(ctx, c.name)
	if err != nil {
		return answer{}, fmt.Errorf("open the blob %q: %w", c.name, err)
	}
	defer content.Close()
	setHeaders(c.out, safeHeaders)
	return answer{sent: true}, blobhttp.Send(c.out, c.request, c.name, content)
}

// takeBlobMemory counts the pieces that a transfer holds. Its caller decides how long it takes, so it is a call that
// waits. A negative size is unknown.
func (h *Handler) takeBlobMemory(ctx context.Context, c *blobCall, sizeBytes int64) (release func(), _ error) {
	held := blobs.HeldBytes
	if sizeBytes >= 0 {
		held = int(min(sizeBytes, blobs.HeldBytes))
	}
	taken, err := intake.Call(&h.memory, intake.Waiting, held)
	if err != nil {
		return nil, h.refused(c.call, err)
	}
	if held <= intake.LargeBytes {
		return func() { h.memory.Calls.Give(taken) }, nil
	}
	begin, end, err := intake.Large(ctx, &h.memory, intake.Waiting, held)
	if err != nil {
		h.memory.Calls.Give(taken)
		return nil, h.refused(c.call, err)
	}
	begin()
	return func() { end(); h.memory.Calls.Give(taken) }, nil
}

// blobError gives the error of a transfer its code.
func blobError(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, context.Canceled) && ctx.Err() != nil:
		return context.Cause(ctx) // the node stops, or the caller has left or lost the right
	case errors.Is(err, blobs.ErrMissing):
		return api.Errorf(api.CodeNotFound, "%w", err)
	case errors.Is(err, blobs.ErrTooLarge):
		return api.Errorf(api.CodeTooLarge, "%w", err)
	case errors.Is(err, blobhttp.ErrBody):
		return api.Errorf(api.CodeInvalid, "%w", err)
	case errors.Is(err, envelope.ErrNoKey):
		return api.Errorf(api.CodeRefused, `the blob is encrypted, and the HTTP API never uses a key; use "reprise blob get" with --payload-key`)
	}
	return err
}

// patientStore gives each piece the time of a quick operation.
type patientStore struct{ blobs.Store }

func (s patientStore) WritePiece(ctx context.Context, hub history.TaskHub, p history.BlobPiece) error {
	ctx, cancel := context.WithTimeout(ctx, operationPatience)
	defer cancel()
	return s.Store.WritePiece(ctx, hub, p)
}

func (s patientStore) ReadPiece(ctx context.Context, hub history.TaskHub, id history.BlobID, number int) (history.BlobPiece, error) {
	ctx, cancel := context.WithTimeout(ctx, operationPatience)
	defer cancel()
	return s.Store.ReadPiece(ctx, hub, id, number)
}
