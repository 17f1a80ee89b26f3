//go:build long

package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
)

// quiet is a store that ends a canceled list without an error, and ignores the context otherwise.
type quiet struct {
	*memory
	listing func(prefix string)
}

func (q quiet) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	if q.listing(prefix); ctx.Err() != nil {
		return func(func(Object, error) bool) {}
	}
	return q.memory.List(ctx, prefix)
}

// Whichever list is canceled, the caller hears of it, and no backup loses its data.
func TestCanceledList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for at := 1; ; at++ {
			n, s := newNodes(30), &memory{}
			mustCreate(t, n, s, Options{})
			ctx, cancel := context.WithCancel(t.Context())
			lists := 0
			_, err := Create(ctx, n, quiet{s, func(string) {
				if lists++; lists == at {
					cancel()
				}
			}}, Options{Plain: true, Keep: 1, Full: true})
			cancel()
			mustHave(t, s, "", n.live)
			if lists < at {
				break
			}
			if !errors.Is(err, context.Canceled) {
				t.Errorf("list %d was canceled, but the error is %v", at, err)
			}
		}
	})
}

// A gateway can answer 404 for a backup that is there. Its data is still needed.
func TestListedBackupIsNotFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(30), &memory{}
		first := mustCreate(t, n, s, Options{})
		s.before = func(what, name string) error {
			if what == "get" && strings.HasPrefix(name, "backups/") {
				return fs.ErrNotExist
			}
			return nil
		}
		second := mustCreate(t, n, s, Options{Keep: 2, Full: true})
		if !strings.Contains(second.Postponed, first.ID) {
			t.Errorf("the clean-up is postponed because of %q", second.Postponed)
		}
		s.before = nil
		mustHave(t, s, first.ID, n.live)
		mustHave(t, s, second.ID, n.live)
	})
}

// lagging is a store that lists the backups of an earlier time.
type lagging struct {
	*memory
	earlier *memory
}

func (l lagging) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	if strings.HasPrefix(prefix, "backups/") {
		return l.earlier.List(ctx, prefix)
	}
	return l.memory.List(ctx, prefix)
}

// The list still has a backup that was just deleted, and lacks the new one.
func TestLaggingList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(30), &memory{}
		mustCreate(t, n, s, Options{})
		mustCreate(t, n, s, Options{})
		r, err := Create(t.Context(), n, lagging{s, &memory{objects: maps.Clone(s.objects)}}, Options{Plain: true, Keep: 1, Full: true})
		if err != nil || r.Postponed != "" || len(r.Deleted) != 1 {
			t.Fatalf("%+v, %v", r, err)
		}
		mustHave(t, s, r.ID, n.live)
	})
}

func FuzzManifestName(f *testing.F) {
	f.Add("c1", "20000101T000000.000Z-b717")
	f.Add("backups", "a.json")
	f.Fuzz(func(t *testing.T, cluster, id string) {
		gotCluster, gotID, ok := parseManifestName(manifestName(cluster, id))
		if !ok || manifestName(gotCluster, gotID) != manifestName(cluster, id) || !strings.Contains(cluster, "/") && gotID != id {
			t.Errorf("%q and %q became %q and %q, %v", cluster, id, gotCluster, gotID, ok)
		}
	})
}

// A pack is damaged, or its list is the one that was written.
func FuzzPack(f *testing.F) {
	written := &pack{name: "p", pages: []page{{Begin: 1, Size: 9, Rows: 1, Stored: 4}, {Begin: 2}}}
	data, err := written.encode([]byte("page"))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add(data[:packHeader+1])
	f.Fuzz(func(t *testing.T, data []byte) {
		s := storage{&memory{objects: map[string]object{"data/c/p": {data: data}}}}
		p, err := s.loadPack(t.Context(), "c", "p")
		if errors.Is(err, ErrDamaged) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if list, err := p.encode(nil); err != nil || !bytes.HasPrefix(data, list) {
			t.Errorf("read %+v from %x, %v", p, data, err)
		}
	})
}

// A manifest with a right checksum is unusable, or the same after it is written and read again.
func FuzzManifest(f *testing.F) {
	f.Add([]byte(`{"id":"a","partitions":[{"id":1,"slots":[{"first":0,"last":1}],"pages":[[0,0,1]]}],"packs":[{"name":"a/0","pages":1}]}`))
	old, err := storage{Dir("testdata/store")}.load(f.Context(), entry{cluster: "c1", id: "20000101T000000.000Z-b717"})
	if err != nil {
		f.Fatal(err)
	}
	inner, err := json.Marshal(old)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(inner)
	f.Fuzz(func(t *testing.T, inner []byte) {
		m, err := decodeManifest(fmt.Appendf(nil, `{"version":1,"sum":%q,"backup":%s}`, sumOf(inner), inner))
		if unusable(err) {
			return
		}
		data, encodeErr := m.encode()
		again, decodeErr := decodeManifest(data)
		if err := errors.Join(err, encodeErr, decodeErr); err != nil {
			t.Fatal(err)
		}
		if twice, err := again.encode(); err != nil || !bytes.Equal(twice, data) || len(m.worthReferring()) != len(m.Packs) {
			t.Errorf("%s became %s, %v", data, twice, err)
		}
	})
}
