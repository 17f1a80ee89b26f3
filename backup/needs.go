package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sort"
	"time"
)

// needs says which packs are needed by which backups. Only their names stay in memory.
type needs struct {
	packs, backups map[string]bool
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
	n.backups[id] = true
	for _, p := range m.Packs {
		n.packs[p.Name] = true
	}
}

// unusedPacks returns the packs that no backup needs, or says why that is not known. It takes all manifests to
// show that a pack is unused, but only one to show the opposite. So it reads the likely ones first.
func (c *cleanup) unusedPacks(ctx context.Context) (unused []Object, problem string, err error) {
	packs, err := c.list(ctx, packFolder(c.cluster))
	if err != nil {
		return nil, "", err
	}
	backups, err := c.entries(ctx, c.cluster)
	if err != nil {
		return nil, "", err
	}
	unchecked := slices.DeleteFunc(slices.Clone(backups), func(e entry) bool { return unchanged(e.modified, c.checked) })
	if problem, err := c.need(ctx, unchecked...); err != nil || problem != "" {
		return nil, problem, err
	}
	slices.SortFunc(packs, func(a, b Object) int { return b.Modified.Compare(a.Modified) }) // the end of a chain needs all of it
	for _, o := range packs {
		writer := path.Dir(c.packOf(o))
		// The backup that wrote the pack, or else the next one.
		next := sort.Search(len(backups), func(i int) bool { return backups[i].id < writer }) - 1
		if c.isNeeded(o) || next >= 0 && backups[next].id == writer && !c.needed.backups[writer] {
			continue
		}
		if next >= 0 {
			if problem, err := c.need(ctx, backups[next]); err != nil || problem != "" {
				return nil, problem, err
			}
		}
		switch {
		case c.isNeeded(o):
		case c.protected(o):
			c.leftData = true
		default:
			unused = append(unused, o)
		}
	}
	if len(unused) > 0 {
		if problem, err := c.need(ctx, backups...); err != nil || problem != "" {
			return nil, problem, err
		}
	}
	return slices.DeleteFunc(unused, c.isNeeded), "", nil
}

func (c *cleanup) packOf(o Object) string { return o.Name[len(packFolder(c.cluster)):] }
func (c *cleanup) isNeeded(o Object) bool { return c.needed.packs[c.packOf(o)] }

// need adds the packs that some backups refer to. It reads only those that are not known yet. If it
// cannot know what one needs, it says why.
func (c *cleanup) need(ctx context.Context, backups ...entry) (problem string, err error) {
	for _, e := range backups {
		if c.needed.backups[e.id] {
			continue
		}
		m, err := c.load(ctx, e)
		switch {
		case errors.Is(err, ErrNoBackup): // deleted just now, or a gateway answers 404 for what is there
			return fmt.Sprintf("the storage lists backup %s, but does not find it", e.id), nil
		case unusable(err):
			c.checked = time.Time{}
			return fmt.Sprintf("it is not known what backup %s needs: %v", e.id, err), nil
		case err != nil:
			return "", err
		}
		c.needed.add(e.id, m)
	}
	return "", nil
}
