package backup

import (
	"encoding/hex"
	"slices"
	"sync"
)

// place is where a page is stored.
type place struct {
	pack  *pack
	index int
	page
}

// draft is the manifest of a cut that is being copied. Several goroutines can add layers.
type draft struct {
	manifest

	mu    sync.Mutex     // protects Packs and the maps
	index map[string]int // in Packs, by name
	packs map[int]*pack  // those that complete describes, because they may still grow
}

func newDraft(m manifest) *draft {
	return &draft{manifest: m, index: map[string]int{}, packs: map[int]*pack{}}
}

func (d *draft) indexLocked(p manifestPack) int {
	if _, ok := d.index[p.Name]; !ok {
		d.index[p.Name] = len(d.Packs)
		d.Packs = append(d.Packs, p)
	}
	return d.index[p.Name]
}

// layerOf returns the layer that consists of some pages.
func (d *draft) layerOf(pages []place) layer {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := layer{Pages: []span{}}
	for _, at := range pages {
		i := d.indexLocked(manifestPack{Name: at.pack.name})
		d.packs[i] = at.pack
		l.Rows += uint64(at.Rows)
		l.Bytes += uint64(at.Size)
		if n := len(l.Pages) - 1; n >= 0 && l.Pages[n].pack() == i && l.Pages[n].first()+l.Pages[n].count() == at.index {
			l.Pages[n][2]++
		} else {
			l.Pages = append(l.Pages, span{i, at.index, 1})
		}
	}
	return l
}

// carry returns layers of another backup as layers of this one.
func (d *draft) carry(from *manifest, layers []layer) (own []layer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range layers {
		l.Pages = slices.Clone(l.Pages)
		for i, s := range l.Pages {
			l.Pages[i] = span{d.indexLocked(from.Packs[s.pack()]), s.first(), s.count()}
		}
		own = append(own, l)
	}
	return own
}

// complete returns the manifest. All packs must be stored.
func (d *draft) complete() *manifest {
	for i, p := range d.packs {
		d.Packs[i] = p.describe()
	}
	return &d.manifest
}

func (p *pack) describe() manifestPack {
	return manifestPack{Name: p.name, Sum: hex.EncodeToString(p.sum[:]), Pages: len(p.pages), Size: p.size()}
}
