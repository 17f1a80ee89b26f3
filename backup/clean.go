package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"
)

// deadAfter is how long a backup may be silent before it counts as dead.
const deadAfter = time.Hour

// Marks of a running backup, in its folder in runFolder.
const (
	markBegun = "/begun" // written once: if it is gone, somebody took the backup for dead
	markAlive = "/alive" // written again and again
)

// announce says that a backup runs.
func (s storage) announce(ctx context.Context, cluster, id string) error {
	return s.put(ctx, runFolder(cluster)+id+markBegun, []byte("{}\n"))
}

func (s storage) sayAlive(ctx context.Context, cluster, id string) error {
	return s.put(ctx, runFolder(cluster)+id+markAlive, []byte("{}\n"))
}

// stillAnnounced returns an error if somebody took the backup for dead, and may have deleted packs
// that it refers to.
func (s storage) stillAnnounced(ctx context.Context, cluster, id string) error {
	_, err := s.get(ctx, runFolder(cluster)+id+markBegun, 0, whole)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the backup stood still for more than %v, and another one has deleted its data; start it again", deadAfter)
	}
	return err
}

// retire says that a backup no longer runs.
func (s storage) retire(ctx context.Context, cluster, id string) error {
	return errors.Join(s.delete(ctx, runFolder(cluster)+id+markBegun), s.delete(ctx, runFolder(cluster)+id+markAlive))
}

// Delete deletes a backup, and the data that only it needed. The string says why such data is still
// there; it is empty if none is.
func Delete(ctx context.Context, in Store, id string) (postponed string, err error) {
	s := storage{in}
	if id == "" {
		return "", fmt.Errorf("%w: the ID is empty", ErrNoBackup)
	}
	e, _, err := s.find(ctx, id)
	if err != nil {
		return "", err
	}
	if err := s.delete(ctx, manifestName(e.cluster, id)); err != nil {
		return "", err
	}
	return s.clean(ctx, e.cluster, id, needsWithout(id))
}

// clean deletes the packs that no backup needs. The package comment says why no running backup can
// miss them. id must be new, or that of a backup that has ended. needed has what the caller knows,
// because a list may lag behind its last changes.
func (s storage) clean(ctx context.Context, cluster, id string, needed *needs) (postponed string, err error) {
	objects, err := s.list(ctx, packFolder(cluster))
	if err != nil {
		return "", err
	}
	if problem, err := s.need(ctx, cluster, needed); err != nil || problem != "" {
		return problem, err
	}
	var unused []string
	for _, o := range objects {
		if name := o.Name[len(packFolder(cluster)):]; !needed.packs[name] {
			unused = append(unused, name)
		}
	}
	if len(unused) == 0 {
		return "", nil
	}
	list, err := json.Marshal(unused)
	if err != nil {
		return "", err
	}
	listName := unusedFolder(cluster) + id + ".json"
	if err := s.put(ctx, listName, list); err != nil {
		return "", err
	}
	lists, err := s.list(ctx, unusedFolder(cluster))
	if err != nil {
		return "", err
	}
	var now time.Time // in the store
	for _, o := range lists {
		if o.Name == listName {
			now = o.Modified
		}
	}
	postponed, err = s.running(ctx, cluster, now)
	if err == nil && postponed == "" {
		// A backup may have been completed since.
		postponed, err = s.need(ctx, cluster, needed)
	}
	if err != nil {
		return "", err
	}
	if postponed != "" {
		return postponed, s.delete(ctx, listName)
	}
	for _, name := range unused {
		if needed.packs[name] {
			continue
		}
		if err := s.delete(ctx, packFolder(cluster)+name); err != nil {
			return "", err
		}
	}
	for _, o := range lists {
		if o.Name == listName || now.Sub(o.Modified) > deadAfter { // the others are of killed processes
			if err := s.delete(ctx, o.Name); err != nil {
				return "", err
			}
		}
	}
	return "", nil
}

// needs says which packs are needed by which backups. Only their names stay in memory.
type needs struct {
	packs, backups map[string]bool
	encrypted      bool // one of the backups is
}

// needsWithout returns needs that know only that some backups are deleted.
func needsWithout(deleted ...string) *needs {
	n := &needs{packs: map[string]bool{}, backups: map[string]bool{}}
	for _, id := range deleted {
		n.backups[id] = true
	}
	return n
}

func (n *needs) add(id string, m *manifest) {
	n.encrypted = n.encrypted || len(m.Recipients) > 0
	n.backups[id] = true
	for _, p := range m.Packs {
		n.packs[p.Name] = true
	}
}

// need adds the packs that backups refer to. It reads only backups that are not in known yet. If it
// cannot know what one needs, it says why.
func (s storage) need(ctx context.Context, cluster string, known *needs) (problem string, err error) {
	backups, err := s.entries(ctx, cluster)
	if err != nil {
		return "", err
	}
	for _, e := range backups {
		if known.backups[e.id] {
			continue
		}
		m, err := s.load(ctx, e)
		switch {
		case errors.Is(err, ErrNoBackup): // deleted just now, or a gateway answers 404 for what is there
			return fmt.Sprintf("the storage lists backup %s, but does not find it", e.id), nil
		case unusable(err):
			return fmt.Sprintf("it is not known what backup %s needs: %v", e.id, err), nil
		case err != nil:
			return "", err
		}
		known.add(e.id, m)
	}
	return "", nil
}

// running says which backup runs; empty if none does. It forgets those that are dead.
func (s storage) running(ctx context.Context, cluster string, now time.Time) (string, error) {
	marks, err := s.list(ctx, runFolder(cluster))
	if err != nil {
		return "", err
	}
	heard := map[string]time.Time{}
	for _, o := range marks {
		id := path.Base(path.Dir(o.Name))
		if o.Modified.After(heard[id]) {
			heard[id] = o.Modified
		}
	}
	for id, at := range heard {
		if now.Sub(at) < deadAfter {
			return fmt.Sprintf("backup %s is running, or was killed less than %v ago", id, deadAfter), nil
		}
	}
	for id := range heard {
		if err := s.retire(ctx, cluster, id); err != nil {
			return "", err
		}
	}
	return "", nil
}
