package archive

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/agekeys"
	"github.com/reprise-run/reprise/internal/eventjson"
)

// Writer writes ended instances to files, before retention purges them. A file has one line for each
// instance: an [archivedInstance] in JSON, and then its history. The files are compressed with gzip, and
// then encrypted with age if the task hub has keys.
//
// A directory must exist. If the disk that belongs there is not mounted, the node must not fill its
// own disk instead.
type Writer struct {
	Leader interface {
		Status(context.Context, api.StatusRequest) (api.Instance, error)
		History(context.Context, api.HistoryRequest) (api.HistoryPage, error)
	}
	Partition uint32
	Epoch     uint64
	Stores    *Stores
}

// archivedInstance describes an instance in an archive. Its input and output are in the history.
type archivedInstance struct {
	TaskHub      history.TaskHub     `json:"taskHub"`
	ID           history.InstanceID  `json:"id"`
	Execution    history.ExecutionID `json:"executionId"`
	Name         string              `json:"name"`
	Version      string              `json:"version,omitempty"`
	Status       string              `json:"status"`
	Created      time.Time           `json:"created"`
	Completed    time.Time           `json:"completed"`
	Parent       history.InstanceID  `json:"parent,omitempty"`
	Tags         map[string]string   `json:"tags,omitempty"`
	CustomStatus json.RawMessage     `json:"customStatus,omitempty"`
}

// archivedEvent is an event as "reprise history -o json" prints it.
type archivedEvent struct {
	Position int            `json:"position"`
	ID       int32          `json:"id"`
	Time     time.Time      `json:"time"`
	Type     string         `json:"type"`
	Fields   map[string]any `json:"fields,omitempty"`
}

// Write writes instances of the same task hub to a directory or to object storage. A file has its name only when it is
// complete and on the disk.
func (a Writer) Write(ctx context.Context, place string, settings history.HubSettings, instances []api.InstanceRef) error {
	if settings.Archive != place { // then its keys are not those for this place
		return errors.New("the archive of the task hub has just changed")
	}
	keys, err := agekeys.ParseRecipients(strings.Fields(settings.EncryptTo))
	if err != nil {
		return err
	}
	if InStore(place) {
		return a.upload(ctx, place, keys, instances)
	}
	return a.save(ctx, place, keys, instances)
}

// timeOfDay begins the name of a file.
const timeOfDay = "150405.000000"

// folder returns where the files of a day are. A name such as ".." must not lead out of the archive.
func folder(hub history.TaskHub, now time.Time) string {
	return "hub-" + string(hub) + "/" + now.Format(time.DateOnly)
}

// suffix ends the name of a file.
func (a Writer) suffix(keys agekeys.Recipients) string {
	suffix := fmt.Sprintf("-partition-%d-%d.jsonl.gz", a.Partition, a.Epoch)
	if len(keys.Names) > 0 {
		return suffix + ".age"
	}
	return suffix
}

// save writes instances to a new file below a directory.
func (a Writer) save(ctx context.Context, dir string, keys agekeys.Recipients, instances []api.InstanceRef) error {
	if _, err := os.Stat(dir); err != nil {
		return fmt.Errorf("%w; make the directory, or mount the disk that belongs there", err)
	}
	now := time.Now().UTC()
	day := filepath.Join(dir, folder(instances[0].Hub, now))
	if err := os.MkdirAll(day, 0o750); err != nil {
		return err
	}
	f, name, err := createPart(day, now, a.suffix(keys))
	if err != nil {
		return err
	}
	if err := errors.Join(a.writeFile(ctx, f, keys, slices.Values(instances)), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(name+".part"))
	}
	if err := os.Rename(name+".part", name); err != nil {
		return err
	}
	for _, d := range []string{day, filepath.Dir(day), dir} { // the names must be on the disk, too
		if err := local.SyncDir(vfs.Default, d); err != nil {
			return err
		}
	}
	return nil
}

// createPart finds a free name, and creates the file name+".part". A leader writes several files at the same time.
func createPart(dir string, now time.Time, suffix string) (f *os.File, name string, err error) {
	for ; ; now = now.Add(time.Microsecond) {
		name = filepath.Join(dir, now.Format(timeOfDay)+suffix)
		if f, err = os.OpenFile(name+".part", os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640); errors.Is(err, os.ErrExist) {
			continue
		} else if err != nil {
			return nil, "", err
		}
		if _, err = os.Lstat(name); errors.Is(err, os.ErrNotExist) {
			return f, name, nil
		}
		if err = errors.Join(err, f.Close(), os.Remove(f.Name())); err != nil {
			return nil, "", err
		}
	}
}

// writeFile writes the content of a file.
func (a Writer) writeFile(ctx context.Context, w io.Writer, keys agekeys.Recipients, instances iter.Seq[api.InstanceRef]) error {
	if len(keys.Names) == 0 {
		return a.writeCompressed(ctx, w, instances)
	}
	encrypted, err := keys.Encrypt(w)
	if err != nil {
		return err
	}
	return errors.Join(a.writeCompressed(ctx, encrypted, instances), encrypted.Close())
}

func (a Writer) writeCompressed(ctx context.Context, w io.Writer, instances iter.Seq[api.InstanceRef]) error {
	z := gzip.NewWriter(w)
	for ref := range instances {
		if err := a.writeInstance(ctx, z, ref); err != nil {
			return fmt.Errorf("archive %s: %w", ref, err)
		}
	}
	return z.Close()
}

// writeInstance writes the line of an instance. One that is gone has none.
func (a Writer) writeInstance(ctx context.Context, w io.Writer, ref api.InstanceRef) error {
	in, err := a.Leader.Status(ctx, api.StatusRequest{Instance: ref, Payloads: true})
	if errors.Is(err, api.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	about := archivedInstance{
		TaskHub: ref.Hub, ID: ref.ID, Execution: in.Execution, Name: in.Name, Version: in.Version, Status: in.Status.String(),
		Created: in.Created, Completed: in.Completed, Tags: in.Tags,
	}
	if in.CustomStatus != nil {
		about.CustomStatus = eventjson.Payload(in.CustomStatus)
	}
	if in.Parent != nil {
		about.Parent = in.Parent.Instance
	}
	line, err := json.Marshal(about)
	if err != nil {
		return err
	}
	next := append(line[:len(line)-1], `,"history":[`...)
	req, position := api.HistoryRequest{Instance: ref, Execution: in.Execution}, 0
	for {
		page, err := a.Leader.History(ctx, req)
		if err != nil {
			return err
		}
		for _, e := range page.Events {
			position++
			event, err := json.Marshal(archivedEvent{position, e.ID, e.Time, e.Body.Kind().String(), eventjson.FieldsOf(e)})
			if err != nil {
				return err
			}
			if _, err := w.Write(append(next, event...)); err != nil {
				return err
			}
			next = []byte{','}
		}
		if req.FromEpisode = page.NextEpisode; req.FromEpisode == 0 {
			break
		}
	}
	if len(next) > 1 { // without any event
		if _, err := w.Write(next); err != nil {
			return err
		}
	}
	_, err = io.WriteString(w, "]}\n")
	return err
}
