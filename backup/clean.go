package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Delete deletes a backup, and the data that only it needed. The string says why such data is still
// there; it is empty if none is. If the storage still protects the backup, the error is [ErrImmutable].
func Delete(ctx context.Context, in Store, id string) (postponed string, err error) {
	s := storage{in}
	if id == "" {
		return "", fmt.Errorf("%w: the ID is empty", ErrNoBackup)
	}
	e, _, err := s.find(ctx, id)
	if err != nil {
		return "", err
	}
	if e.id != id {
		return "", fmt.Errorf("%w: %s is the ID of a cluster", ErrNoBackup, id)
	}
	if err := s.delete(ctx, manifestName(e.cluster, id)); err != nil {
		return "", err
	}
	c := &cleanup{storage: s, cluster: e.cluster, needed: needsWithout(id), triesAll: true}
	_, postponed, err = c.run(ctx, id, Options{})
	return postponed, err
}

// cleanup deletes old backups of a cluster, and what no backup needs. It is for one goroutine.
type cleanup struct {
	storage
	cluster string
	needed  *needs    // begins with what the caller knows, because a list may lag behind its last changes
	checked time.Time // see [manifest]; zero once a manifest turns out to be damaged
	// replaced are the intact backups that may be deleted; see checkReplacements. It is nil if all may be.
	replaced map[string]bool

	// Retention ends by age. So after the storage has refused to delete a mark, younger objects are not tried. Other
	// refusals say nothing about the age, because a hold may protect a single backup.
	retained *Object
	triesAll bool   // they are tried all the same
	refused  string // the last object that the storage did not delete
	leftData bool   // a backup or a pack stays because it is protected
}

// run cleans up after the backup self was made or deleted. It returns the backups that it has deleted, and why
// other data is still there.
func (c *cleanup) run(ctx context.Context, self string, o Options) (deleted []string, postponed string, err error) {
	deleted = []string{}
	err = c.deleteMarks(ctx) // first, because they show up to which age the storage protects objects
	if err == nil && o.deletes() {
		deleted, err = c.keep(ctx, self, o)
	}
	trusted := !c.checked.IsZero()
	if err == nil {
		postponed, err = c.deletePacks(ctx, self)
	}
	if err == nil && trusted && c.checked.IsZero() { // keep took a damaged backup for intact
		more, postponed, err := c.run(ctx, self, o)
		return append(deleted, more...), postponed, err
	}
	if c.leftData {
		postponed = cmp.Or(postponed, "a retention policy or a hold of the storage still protects "+c.refused+", and perhaps newer files")
	}
	return deleted, postponed, err
}

// deleteMarks deletes the marks that the storage protected when they were withdrawn.
func (c *cleanup) deleteMarks(ctx context.Context) error {
	for _, folder := range []string{runFolder(c.cluster), unusedFolder(c.cluster), manifestFolder(c.cluster)} {
		_, garbage, err := c.marks(ctx, folder)
		if err == nil {
			_, err = c.deleteAll(ctx, garbage)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deletePacks deletes the packs that no backup needs. The package comment says why no running backup can miss them.
func (c *cleanup) deletePacks(ctx context.Context, self string) (postponed string, err error) {
	unused, problem, err := c.unusedPacks(ctx)
	if err != nil || len(unused) == 0 {
		return problem, err
	}
	var names []string
	for _, o := range unused {
		names = append(names, c.packOf(o))
	}
	list, err := json.Marshal(names)
	if err != nil {
		return "", err
	}
	listName := unusedFolder(c.cluster) + self + "-" + rand.Text()[:8] + ".json"
	if err := c.put(ctx, listName, list); err != nil {
		return "", err
	}
	lists, _, err := c.marks(ctx, unusedFolder(c.cluster))
	if err != nil {
		return "", err
	}
	var now time.Time // in the store
	for _, o := range lists {
		if o.Name == listName {
			now = o.Modified
		}
	}
	if postponed, err = c.running(ctx, c.cluster, now); err != nil {
		return "", err
	}
	if postponed == "" {
		backups, err := c.entries(ctx, c.cluster) // one may have been completed since
		if err == nil {
			postponed, err = c.need(ctx, backups...)
		}
		if err != nil {
			return "", err
		}
	}
	if postponed != "" {
		return postponed, c.withdraw(ctx, listName)
	}
	unused = slices.DeleteFunc(unused, c.isNeeded)
	gone, err := c.deleteAll(ctx, unused)
	if err != nil {
		return "", err
	}
	c.leftData = c.leftData || len(gone) < len(unused)
	for _, o := range lists {
		if o.Name == listName || now.Sub(o.Modified) > deadAfter { // the others are of killed processes
			if err := c.withdraw(ctx, o.Name); err != nil {
				return "", err
			}
		}
	}
	return "", nil
}

// deleteAll deletes the objects that the storage does not protect, the oldest first, and returns them.
func (c *cleanup) deleteAll(ctx context.Context, objects []Object) (gone []Object, err error) {
	slices.SortFunc(objects, func(a, b Object) int { return cmp.Or(a.Modified.Compare(b.Modified), cmp.Compare(a.Name, b.Name)) })
	for _, o := range objects {
		if c.protected(o) {
			break
		}
		switch err := c.delete(ctx, o.Name); {
		case err == nil:
			gone = append(gone, o)
		case errors.Is(err, ErrImmutable):
			c.refused = o.Name
			if strings.HasPrefix(o.Name, runFolder(c.cluster)) {
				c.retained = &o
			}
		default:
			return gone, err
		}
	}
	return gone, nil
}

func (c *cleanup) protected(o Object) bool {
	return !c.triesAll && c.retained != nil && !o.Modified.Before(c.retained.Modified)
}
