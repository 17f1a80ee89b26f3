package archive

import (
	"context"
	"crypto/rand"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/agekeys"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/pieces"
	"github.com/reprise-run/reprise/internal/storeretry"
)

const (
	// filesAtOnce is how many files a node writes to one store at a time. Each holds a piece in memory.
	filesAtOnce = 4
	// putTimeout ends a write to a silent store, so that retention tries again.
	putTimeout = 2 * time.Minute
	// putPatience ends the retries of a write. Other task hubs wait meanwhile, and retention tries again later.
	putPatience = 15 * time.Second
)

// InStore reports whether an archive is in object storage.
func InStore(archive string) bool {
	return !filepath.IsAbs(archive) && strings.Contains(archive, "://")
}

// Put writes a whole object.
type Put = func(ctx context.Context, name string, data []byte) error

// Stores has the object storage that a node has opened, with its connections and tokens. It is safe for concurrent use.
type Stores struct {
	Open func(address string) (Put, error)

	mu     sync.Mutex // protects opened
	opened map[string]store
}

type store struct {
	put   Put
	turns *semaphore.Weighted // its own, because a silent store must not hold up others
}

func (s *Stores) at(address string) (store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known, ok := s.opened[address]; ok {
		return known, nil
	}
	put, err := s.Open(address)
	if err != nil {
		return store{}, err
	}
	if s.opened == nil || len(s.opened) > layout.MaxHubs { // then some are of earlier settings
		s.opened = make(map[string]store)
	}
	s.opened[address] = store{put, semaphore.NewWeighted(filesAtOnce)}
	return s.opened[address], nil
}

// upload writes instances to as many files as their size needs. Only a very large instance makes one of several pieces.
func (a Writer) upload(ctx context.Context, address string, keys agekeys.Recipients, instances []api.InstanceRef) error {
	to, err := a.Stores.at(address)
	if err != nil {
		return err
	}
	if err := to.turns.Acquire(ctx, 1); err != nil {
		return err
	}
	defer to.turns.Release(1)
	put := func(name string, data []byte) error {
		ctx, cancel := context.WithTimeout(storeretry.WithPatience(ctx, putPatience), putTimeout)
		defer cancel()
		return to.put(ctx, name, data)
	}
	for len(instances) > 0 {
		now := time.Now().UTC()
		// A store replaces an object of the same name, so a part of the name is random.
		file := &pieces.Writer{Name: folder(instances[0].Hub, now) + "/" + now.Format(timeOfDay) + "-" + rand.Text()[:12] + a.suffix(keys), Put: put}
		untilLarge := func(yield func(api.InstanceRef) bool) {
			for len(instances) > 0 && !file.Large() && yield(instances[0]) {
				instances = instances[1:]
			}
		}
		if err := a.writeFile(ctx, file, keys, untilLarge); err != nil {
			return err
		}
		if err := file.Finish(); err != nil {
			return err
		}
	}
	return nil
}
