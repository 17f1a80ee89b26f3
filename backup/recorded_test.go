//go:build long

package backup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/client"
)

// recordingSource notes for each cut whether it ended as stored, and answers with err.
type recordingSource struct {
	*nodes
	stored []bool
	err    error
}

func (s *recordingSource) EndBackup(ctx context.Context, cut client.Cut) error {
	s.stored = append(s.stored, cut.Stored)
	return errors.Join(s.nodes.EndBackup(ctx, cut), s.err)
}

// noManifests is a store that takes everything but the last object of a backup.
type noManifests struct{ Store }

func (s noManifests) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasPrefix(name, "backups/") {
		return errors.New("the disk is full")
	}
	return s.Store.Put(ctx, name, data)
}

func TestOnlyCompleteBackupsAreRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := &recordingSource{nodes: newNodes(10)}, Dir(t.TempDir())
		if _, err := Create(t.Context(), from, noManifests{to}, Options{Plain: true}); !errors.Is(err, ErrStorage) {
			t.Fatalf("without a manifest: %v", err)
		}
		if r, err := Create(t.Context(), from, to, Options{Plain: true}); err != nil || r.Unrecorded != "" {
			t.Fatalf("%+v, %v", r, err)
		}
		from.err = errors.New("no leader")
		if r, err := Create(t.Context(), from, to, Options{Plain: true}); err != nil || r.Unrecorded != "no leader" {
			t.Errorf("if the cluster cannot record it: %+v, %v", r, err)
		}
		if want := []bool{false, true, true}; !slices.Equal(from.stored, want) {
			t.Errorf("the cuts ended as stored: %v, want %v", from.stored, want)
		}
	})
}
