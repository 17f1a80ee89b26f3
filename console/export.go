package console

import (
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"time"

	"github.com/reprise-run/reprise/api/historyfile"
	"github.com/reprise-run/reprise/client"
)

// export sends a history as the file that "reprise history --export" writes.
func export(ctx context.Context, w http.ResponseWriter, v *visit) error {
	file := &download{w: w, name: v.Get("id")}
	err := historyfile.Write(file, historyfile.Origin{TaskHub: v.Hub(), Instance: v.id()}, v.client.History(client.Dispensable(ctx), v.id(), v.execution()))
	switch {
	case err != nil && file.begun:
		panic(http.ErrAbortHandler) // only a broken connection tells the browser that the file is not whole
	case errors.Is(err, historyfile.ErrEmpty):
		return fmt.Errorf("%w: %w", client.ErrRefused, err)
	}
	return err
}

// download becomes a file with its first bytes. Until then, the answer can be a page with an error.
type download struct {
	w      http.ResponseWriter
	name   string // without an extension
	binary bool   // otherwise JSON
	begun  bool
}

func (d *download) Write(p []byte) (int, error) {
	if !d.begun {
		d.begun = true
		_ = http.NewResponseController(d.w).SetWriteDeadline(time.Now().Add(patience)) // not every server has deadlines
		kind, extension := "application/json", ".json"
		if d.binary {
			kind, extension = "application/octet-stream", ".bin"
		}
		d.w.Header().Set("Content-Type", kind)
		d.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": d.name + extension}))
	}
	return d.w.Write(p)
}
