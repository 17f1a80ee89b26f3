package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"strings"
	"time"
)

// Store keeps named objects: [Dir], or object storage as in package backup/s3. Names are relative
// paths with slashes. What a call has changed is seen by all later calls of all processes.
//
// Methods can be called from several goroutines. They repeat what is worth repeating. If the storage protects an
// object from Put or Delete, the error is [ErrImmutable].
type Store interface {
	// Put writes an object: all of it, or nothing. It replaces an object of that name.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns up to size bytes of an object from an offset; fewer if it ends before. The error is
	// an [fs.ErrNotExist] if there is no such object.
	Get(ctx context.Context, name string, offset, size int64) ([]byte, error)
	// List returns the objects whose names begin with prefix, in any order. An error ends the list.
	// A list that is not complete must end with one, because data that no listed backup needs is deleted.
	List(ctx context.Context, prefix string) iter.Seq2[Object, error]
	// Delete deletes an object. It is no error if there is none.
	Delete(ctx context.Context, name string) error
}

// Object is an entry of [Store].List.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time // by the clock of the store
}

// Errors of this package. Test for them with errors.Is.
var (
	// ErrStorage: the store cannot be used.
	ErrStorage = errors.New("cannot use the storage of the backups")
	// ErrImmutable: the storage refuses to replace or delete an object for now. [Create] leaves it to a later backup.
	ErrImmutable = errors.New("a retention policy or a hold protects the object")
	// ErrNotEmpty: the store has something else in it.
	ErrNotEmpty = errors.New("there is something else")
	// ErrNoBackup: there is no such backup, or none at all.
	ErrNoBackup = errors.New("no such backup")
	// ErrAmbiguous: no ID was given, and the store has backups of several clusters. The text lists them.
	ErrAmbiguous = errors.New("the location has backups of several clusters")
	// ErrNotFrozen: a restore was told that the cluster is still frozen, but the backups show that it is not.
	ErrNotFrozen = errors.New("the cluster has not stood still since the backup")
	// ErrDamaged: a part of the backup is missing or has changed. The error is a *[DamagedError].
	ErrDamaged = errors.New("backup is damaged")
	// ErrNewerVersion: a newer version of Reprise made the backup.
	ErrNewerVersion = errors.New("a newer version of Reprise made the backup")
)

// whole is more than any object has.
const whole = 1 << 32

// storage is a [Store] whose errors say what was done, and are [ErrStorage].
type storage struct{ Store }

func (s storage) put(ctx context.Context, name string, data []byte) error {
	err := s.Put(ctx, name, data)
	if errors.Is(err, ErrImmutable) { // perhaps the store has repeated a write whose answer was lost
		there, readErr := s.Get(ctx, name, 0, whole)
		if readErr == nil && bytes.Equal(there, data) {
			return nil
		}
		err = errors.Join(err, readErr)
	}
	return failed("write", name, err)
}

func (s storage) get(ctx context.Context, name string, offset, size int64) ([]byte, error) {
	data, err := s.Get(ctx, name, offset, size)
	return data, failed("read", name, err)
}

func (s storage) delete(ctx context.Context, name string) error {
	return failed("delete", name, s.Delete(ctx, name))
}

// list returns all objects below a folder.
func (s storage) list(ctx context.Context, folder string) ([]Object, error) {
	var all []Object
	for o, err := range s.List(ctx, folder) {
		if err != nil {
			return nil, failed("list", folder, err)
		}
		all = append(all, o)
	}
	if err := ctx.Err(); err != nil { // a store may just end a canceled list
		return nil, failed("list", folder, err)
	}
	return all, nil
}

func failed(what, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %s %s: %w", ErrStorage, what, name, err)
}

const (
	titleName = "REPRISE-BACKUPS.txt"
	title     = `These are backups of Reprise clusters. "reprise backup list" shows them. Do not change or
delete single files: backups share them. "reprise backup delete" deletes a backup.
`
)

// claim makes sure that the store is one for backups. An empty one becomes one, and one that has lost its title gets it back.
func (s storage) claim(ctx context.Context) error {
	// Look for other objects first: another process may be doing the same, and writes the title first.
	other := ""
	for o, err := range s.List(ctx, "") {
		if err != nil {
			return failed("list", "all objects", err)
		}
		other = o.Name
		break
	}
	if err := ctx.Err(); err != nil { // as in list
		return failed("list", "all objects", err)
	}
	_, err := s.get(ctx, titleName, 0, whole)
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case other != "":
		if has, err := s.hasBackup(ctx); err != nil {
			return err
		} else if !has {
			return fmt.Errorf("%w: the location has neither %s nor a backup, but %s; choose an empty location, or the folder of earlier backups", ErrNotEmpty, titleName, other)
		}
	}
	return s.put(ctx, titleName, []byte(title))
}

// hasBackup reports whether a store has an intact description of a backup.
func (s storage) hasBackup(ctx context.Context) (bool, error) {
	all, err := s.entries(ctx, "")
	for _, e := range all {
		if _, err := s.load(ctx, e); !unusable(err) && !errors.Is(err, ErrNoBackup) {
			return err == nil, err
		}
	}
	return false, err
}

// The names of objects.

func manifestName(cluster, id string) string { return manifestFolder(cluster) + id + ".json" }
func manifestFolder(cluster string) string   { return "backups/" + cluster + "/" }
func packFolder(cluster string) string       { return "data/" + cluster + "/" }
func packName(id string, n int) string       { return fmt.Sprintf("%s/%05d", id, n) } // in packFolder
func runFolder(cluster string) string        { return "running/" + cluster + "/" }
func unusedFolder(cluster string) string     { return "unused/" + cluster + "/" }

// parseManifestName returns the cluster and the ID of a backup.
func parseManifestName(name string) (cluster, id string, ok bool) {
	cluster, file, ok := strings.Cut(strings.TrimPrefix(name, "backups/"), "/")
	id, isJSON := strings.CutSuffix(file, ".json")
	return cluster, id, ok && isJSON
}
