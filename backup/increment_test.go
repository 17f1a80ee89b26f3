//go:build long

package backup

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/rowpage"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// journaling is a [Source] that knows the changes between its cuts.
type journaling struct {
	*nodes
	past map[string]map[string]string // by position
}

func newJournaling(rows int) journaling {
	return journaling{newNodes(rows), map[string]map[string]string{}}
}

func (n journaling) BeginBackup(ctx context.Context) (client.Cut, error) {
	cut, err := n.nodes.BeginBackup(ctx)
	n.past[fmt.Sprint(cut.Number)] = maps.Clone(n.live)
	for i := range cut.Partitions {
		cut.Partitions[i].Position = fmt.Append(nil, cut.Number)
	}
	return cut, err
}

func (n journaling) ReadBackup(ctx context.Context, cut client.Cut, p client.CutPartition, after, known []byte) (client.BackupPage, error) {
	page, err := n.nodes.ReadBackup(ctx, cut, p, after, known)
	old, now := n.past[string(p.Since)], n.past[string(p.Position)]
	if err != nil || old == nil {
		return page, err
	}
	both := maps.Clone(old)
	maps.Copy(both, now)
	maps.DeleteFunc(both, func(k, _ string) bool { return uint32(k[3]) != p.ID })
	keys := slices.Sorted(maps.Keys(both))
	page = client.BackupPage{Changes: true}
	end := ""
	for i, k := range keys {
		c := rowpage.Change{Key: []byte(k)}
		value, is := now[k]
		before, was := old[k]
		if is {
			c.Value = []byte(value)
		}
		if k < end && !is || k >= end && is == was && value == before {
			continue
		}
		if !is && k[len(k)-1]%4 == 0 { // as if a range was deleted, and its other rows written again
			end = keys[min(i+4, len(keys)-1)]
			c.End = []byte(end)
		}
		if k <= string(after) {
			continue
		}
		if page.More = page.Last != nil && len(page.Rows)+len(value) > 300; page.More {
			break
		}
		page.Rows, page.Last = rowpage.AppendChange(page.Rows, c), c.Key
	}
	page.Size, page.Sum = len(page.Rows), sha256.Sum256(page.Rows)
	return page, nil
}

// stir adds rows, deletes some neighbors, and replaces a value.
func (n journaling) stir(value string) {
	n.change(10)
	keys := slices.Sorted(maps.Keys(n.live))
	for _, k := range keys[n.random.IntN(len(keys)-3):][:3] {
		delete(n.live, k)
	}
	n.live[keys[n.random.IntN(20)]] = value
}

// Each backup has the rows of its cut, also when the earlier ones are deleted, and reads and writes fail.
func TestRandomIncrements(t *testing.T) {
	key := newKeyPair(t)
	synctest.Test(t, func(t *testing.T) {
		n, s := newJournaling(3000), &memory{}
		var operations atomic.Int64
		n.read = func() error {
			if operations.Add(1)%37 == 0 {
				return client.ErrCutGone
			}
			return nil
		}
		process := &memory{before: func(string, string) error {
			if operations.Add(1)%211 == 0 {
				return errBroken
			}
			return nil
		}}
		most := 0
		for round := range dose.Of(40, dose.Hunt(60, 300)) {
			if n.stir(strings.Repeat("v", round%3)); round%35 == 34 {
				clear(n.past)
			}
			r, err := create(t.Context(), n, through{process, s}, Options{Keep: 1, parallel: 3, EncryptTo: []string{key.public}}, smallPack)
			if errors.Is(err, errBroken) {
				continue
			} else if err != nil {
				t.Fatal(err)
			}
			mustHave(t, key.unlock(t, s), r.ID, n.live)
			most = max(most, r.Increments)
		}
		if most < 10 || reveals(t, s, "instance-") {
			t.Errorf("at most %d increments, or one is plain", most)
		}
	})
}

// With little memory, increments wait without their large rows, and read them again.
func TestLargeRowsOfIncrements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newJournaling(3000), &memory{}
		n.live["\x00\x00\x00\x01\x03"] = strings.Repeat("b", 3<<20)
		for i := range 6 {
			n.live[fmt.Sprint("\x00\x00\x00\x01\x02z", i%3)] = strings.Repeat(fmt.Sprint(i), 2*rowpage.ChangeBytes)
			n.stir("")
			mustCreate(t, n, s, Options{})
		}
		e, _, _ := storage{s}.find(t.Context(), "")
		a, err := storage{s}.open(t.Context(), e)
		if err != nil || len(a.Partitions[0].Increments) != 5 {
			t.Fatal("no five increments:", err)
		}
		a.budget = 1 << 20
		got := map[string]string{}
		for _, p := range a.Partitions {
			err = errors.Join(err, a.rows(t.Context(), p.ID, a.tracker(nil), func(key, value []byte) error {
				got[string(key)] = string(value)
				return nil
			}))
		}
		if err != nil || !maps.Equal(got, n.live) {
			t.Errorf("wrong rows: %v", err)
		}
	})
}

// A chain of increments ends, and then the store loses what the cluster has deleted.
func TestIncrementsEnd(t *testing.T) {
	const secretKey, secret = "\x00\x00\x00\x01\x02secret", "purged payload"
	for name, cause := range map[string]func(*testing.T, journaling, *memory){
		"a week": func(*testing.T, journaling, *memory) {
			time.Sleep(maxPackAge) // simulated, until the packs are too old to refer to
		},
		"a large purge": func(_ *testing.T, n journaling, _ *memory) {
			maps.DeleteFunc(n.live, func(k, _ string) bool { return k[len(k)-1] > '2' })
		},
		"growth": func(t *testing.T, n journaling, s *memory) {
			n.change(300)
			mustCreate(t, n, s, Options{})
		},
		"many backups": func(t *testing.T, n journaling, s *memory) {
			for range maxIncrements - 1 {
				mustCreate(t, n, s, Options{Keep: 1})
			}
		},
		"a gap": func(_ *testing.T, n journaling, _ *memory) { clear(n.past) },
		"a lost pack": func(_ *testing.T, _ journaling, s *memory) {
			packs := slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(name string) bool { return !strings.HasPrefix(name, "data/") })
			delete(s.objects, packs[len(packs)-1])
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, s := newJournaling(450), &memory{}
				backUp := func() Report {
					r, err := create(t.Context(), n, s, Options{Keep: 1}, 1) // a pack for each page
					if err != nil {
						t.Fatal(err)
					}
					mustHave(t, s, r.ID, n.live)
					return r
				}
				n.live[secretKey] = secret
				backUp()
				delete(n.live, secretKey)
				if r := backUp(); r.Increments != 1 || !reveals(t, s, secret) {
					t.Fatalf("no increment: %+v", r)
				}
				cause(t, n, s)
				if r := backUp(); reveals(t, s, secret) {
					t.Errorf("the deleted row is still stored: %+v", r)
				}
			})
		})
	}
}

// A file that has lost its content but not its size must not spoil the later backups.
func TestNoIncrementOnADamagedBase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for damaged := range 2 { // the whole copy, then an increment
			n, s := newJournaling(450), &memory{}
			first := mustCreate(t, n, s, Options{})
			n.stir("")
			ids := []string{first.ID, mustCreate(t, n, s, Options{}).ID}
			clear(s.objects[packFolder(first.Cluster)+packName(ids[damaged], 0)].data)
			mustHave(t, s, mustCreate(t, n, s, Options{Keep: 1}).ID, n.live)
		}
	})
}

// Purged data also leaves a store whose owner deletes the old backups without a rule.
func TestIncrementsEndAfterDelete(t *testing.T) {
	const secretKey, secret = "\x00\x00\x00\x01\x02secret", "purged payload"
	synctest.Test(t, func(t *testing.T) {
		n, s := newJournaling(450), &memory{}
		n.live[secretKey] = secret
		last := mustCreate(t, n, s, Options{})
		delete(n.live, secretKey)
		for range 7 {
			time.Sleep(24 * time.Hour) // simulated: one backup a day
			next := mustCreate(t, n, s, Options{})
			if _, err := Delete(t.Context(), s, last.ID); err != nil {
				t.Fatal(err)
			}
			last = next
		}
		if mustHave(t, s, last.ID, n.live); reveals(t, s, secret) {
			t.Errorf("the deleted row is still stored: %+v", last)
		}
	})
}

var addIncrements = flag.Bool("write-increments", false, "make the backup in testdata/checked")

// Increments stay readable. Release 0.4 knows versions up to 2, so it refuses them and deletes no pack.
func TestStoredIncrements(t *testing.T) {
	const dir = Dir("testdata/increments")
	synctest.Test(t, func(t *testing.T) {
		n, s := newJournaling(600), &memory{}
		for _, want := range []int{1, 3, 3} {
			n.stir("")
			var file manifestFile
			r := mustCreate(t, n, s, Options{})
			if err := json.Unmarshal(s.objects[manifestName("c1", r.ID)].data, &file); err != nil || file.Version != want {
				t.Errorf("version %d, want %d: %v", file.Version, want, err)
			}
			if *addIncrements {
				mustCreate(t, n, Dir("testdata/checked"), Options{Keep: 1})
			}
		}
		mustHave(t, dir, "", n.live)
	})
}

func TestParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNodes(30)
		n.read = func() error {
			time.Sleep(5 * time.Second) // each partition has one page
			return nil
		}
		expect := func(parallel int, want time.Duration) {
			t.Helper()
			s, began := &memory{}, time.Now()
			mustHave(t, s, mustCreate(t, n, s, Options{parallel: parallel}).ID, n.live)
			if took := time.Since(began); took != want {
				t.Errorf("%d at a time took %v, want %v", parallel, took, want)
			}
		}
		expect(1, 16*time.Second)
		expect(3, 6*time.Second)
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(4 * partitionBytes))
		expect(3, 11*time.Second)
	})
}

func TestKeepByAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newJournaling(30), &memory{}
		for range 4*24*3 + 8 {
			mustCreate(t, n, s, Options{Keep: 2, KeepAllFor: 70 * time.Minute, KeepHourlyFor: 4 * time.Hour, KeepDailyFor: 72 * time.Hour})
			time.Sleep(20*time.Minute - time.Second) // a backup takes the other second
		}
		expect := func(want string) {
			t.Helper()
			all, err := List(t.Context(), s)
			var got []string
			for _, b := range all {
				got = append(got, b.Time.Format("2/15:04"))
				mustHave(t, s, b.ID, n.live)
			}
			if err != nil || strings.Join(got, " ") != want {
				t.Errorf("kept %v, want %s: %v", got, want, err)
			}
		}
		expect("5/02:20 5/02:00 5/01:40 5/01:20 5/00:40 4/23:40 4/22:40 3/23:40 2/23:40")
		time.Sleep(240 * time.Hour) // the job was off
		mustCreate(t, n, s, Options{Keep: 2, KeepDailyFor: 72 * time.Hour})
		expect("15/02:40 5/02:20")
	})
}

// Options that are out of range write and delete nothing.
func TestCheckOfOptions(t *testing.T) {
	const day = 24 * time.Hour
	for _, o := range []Options{{}, {Keep: 1, KeepAllFor: time.Minute, KeepHourlyFor: time.Hour, KeepDailyFor: day}} {
		if err := o.Check(); err != nil {
			t.Errorf("%+v: %v", o, err)
		}
	}
	for _, o := range []Options{
		{Keep: -1}, {KeepAllFor: -1}, {KeepHourlyFor: -1}, {KeepDailyFor: -1, KeepAllFor: day},
		{KeepHourlyFor: time.Hour - 1}, {KeepDailyFor: day - 1},
	} {
		s := &memory{}
		if _, err := create(t.Context(), newNodes(3), s, o, smallPack); o.Check() == nil || err == nil || len(s.objects) > 0 {
			t.Errorf("%+v: %v, and %d objects", o, err, len(s.objects))
		}
	}
}
