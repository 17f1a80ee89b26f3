//go:build long

package backup

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// Whatever is damaged, nobody restores it unnoticed, and the user learns of an intact backup.
func TestDamage(t *testing.T) {
	dose.FullOnly(t, "makes a backup for each kind of damage to each object")
	synctest.Test(t, func(t *testing.T) {
		n, intact := newNodes(20_000), &memory{}
		first := mustCreate(t, n, intact, Options{})
		state := maps.Clone(n.live)
		n.change(5_000)
		second := mustCreate(t, n, intact, Options{})
		for _, name := range slices.Sorted(maps.Keys(intact.objects)) {
			if name == titleName || !strings.Contains(name, second.ID) {
				continue
			}
			data := intact.objects[name].data
			for what, damaged := range map[string][]byte{"missing": nil, "cut": data[:len(data)-1], "its begin changed": flip(data, 50), "its end changed": flip(data, len(data)-3)} {
				s := &memory{objects: maps.Clone(intact.objects)}
				if s.objects[name] = (object{data: damaged}); damaged == nil {
					delete(s.objects, name)
				}
				if strings.HasPrefix(name, "backups/") && damaged == nil {
					continue // then there is no such backup
				}
				var damage *DamagedError
				_, err := Verify(t.Context(), s, "", nil)
				if !errors.Is(err, ErrDamaged) || !errors.As(err, &damage) || damage.Backup != second.ID || damage.Intact != first.ID {
					t.Errorf("%s is %s, and Verify says: %v", name, what, err)
				}
				if inPack := strings.HasPrefix(name, "data/"); inPack && (damage == nil || damage.Partition == 0) {
					t.Errorf("%s is %s, and Verify names no partition: %v", name, what, err)
				}
				if _, err := content(t.Context(), s, ""); !errors.Is(err, ErrDamaged) || !strings.HasSuffix(err.Error(), "the older backup "+first.ID+" is intact") {
					t.Errorf("%s is %s, and a restore says: %v", name, what, err)
				}
				mustHave(t, s, first.ID, state)
				// The way out that docs/operate/backup.md describes.
				repaired := mustCreate(t, n, s, Options{Full: true})
				mustHave(t, s, repaired.ID, n.live)
			}
		}
	})
}

func flip(data []byte, at int) []byte {
	data = slices.Clone(data)
	data[at] ^= 4
	return data
}

// If the list of pages in a pack is damaged or the pack is missing, the next backup notices that by
// itself.
func TestDamagedPackIsNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNodes(20_000), &memory{}
		mustCreate(t, n, s, Options{})
		changes := []func(data []byte) []byte{
			func(data []byte) []byte { return flip(data, 50) },
			func(data []byte) []byte { return data[:len(data)/2] },
			func([]byte) []byte { return nil },
		}
		for name, o := range s.objects {
			if strings.HasPrefix(name, "data/") && len(changes) > 0 {
				s.objects[name] = object{data: changes[0](o.data)}
				changes = changes[1:]
			}
		}
		if len(changes) > 0 {
			t.Fatal("there are too few packs")
		}
		r := mustCreate(t, n, s, Options{})
		mustHave(t, s, r.ID, n.live)
	})
}
