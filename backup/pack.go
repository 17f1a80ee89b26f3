package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/client"
)

// A pack is an object with pages, because object storage is slow with many small objects. It has:
//
//	8 bytes   packMagic; the last one is the version
//	4 bytes   the number of pages, big endian like all numbers
//	32 bytes  SHA-256 of the list
//	          the list: a [page] for each page
//	          the pages, each compressed with zstd
//
// An encrypted pack has encryptedMagic, and its list begins with its [audience]. Each of its compressed
// pages is a file of age, so that it can be read alone.
const (
	encryptedMagic = "REPRISE\x02"
	packMagic      = "REPRISE\x01"
	packHeader     = len(packMagic) + 4 + sha256.Size
	// packBytes is the size at which a pack is written.
	packBytes = 8 << 20
	// usualList is how much of a pack is read for its list. Few lists are longer.
	usualList = 32 << 10
	// readsAtOnce is how many lists are read at the same time.
	readsAtOnce = 8
)

// page is an entry in the list of a pack.
type page struct {
	Begin  uint64            // see beginOf
	Sum    [sha256.Size]byte // of the rows
	Size   uint32            // of the rows
	Rows   uint32            // their number
	Stored uint32            // the compressed size
}

var pageEntry = binary.Size(page{})

// beginOf stands for the place where a page begins: behind a key of a partition, or of its changes.
func beginOf(p client.CutPartition, after []byte) uint64 {
	return xxhash.Sum64(append(append(binary.BigEndian.AppendUint32(nil, p.ID), p.Since...), after...))
}

// pack is a pack without its pages.
type pack struct {
	name     string
	sum      [sha256.Size]byte // of the list
	pages    []page
	audience audience
}

// listBytes returns the size of the list, if it has so many pages.
func (p *pack) listBytes(pages int) int {
	if p.audience.plain() {
		return pages * pageEntry
	}
	return len(p.audience) + pages*pageEntry
}

// offset returns where a page begins in the pack.
func (p *pack) offset(n int) int64 {
	at := int64(packHeader + p.listBytes(len(p.pages)))
	for _, page := range p.pages[:n] {
		at += int64(page.Stored)
	}
	return at
}

func (p *pack) size() int64 { return p.offset(len(p.pages)) }

// encode returns the pack's object, and sets its checksum. pages are the compressed pages.
func (p *pack) encode(pages []byte) ([]byte, error) {
	magic, list := packMagic, []byte(nil)
	if !p.audience.plain() {
		magic, list = encryptedMagic, append(list, p.audience[:]...)
	}
	list, err := binary.Append(list, binary.BigEndian, p.pages)
	if err != nil {
		return nil, err
	}
	p.sum = sha256.Sum256(list)
	data := make([]byte, 0, packHeader+len(list)+len(pages))
	data = append(data, magic...)
	data = binary.BigEndian.AppendUint32(data, uint32(len(p.pages)))
	data = append(data, p.sum[:]...)
	data = append(data, list...)
	return append(data, pages...), nil
}

// loadPack reads the list of a pack. If that is damaged or missing, the error is [ErrDamaged].
func (s storage) loadPack(ctx context.Context, cluster, name string) (*pack, error) {
	object := packFolder(cluster) + name
	read := func(offset, size int64) ([]byte, error) {
		data, err := s.get(ctx, object, offset, size)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: %s is missing", ErrDamaged, object)
		}
		return data, err
	}
	data, err := read(0, usualList)
	if err != nil {
		return nil, err
	}
	damaged := fmt.Errorf("%w: %s has no valid list of pages", ErrDamaged, object)
	encrypted := bytes.HasPrefix(data, []byte(encryptedMagic))
	if len(data) < packHeader || !encrypted && !bytes.HasPrefix(data, []byte(packMagic)) {
		return nil, damaged
	}
	rest := data[len(packMagic):]
	count, rest := int(binary.BigEndian.Uint32(rest)), rest[4:]
	sum, list := rest[:sha256.Size], rest[sha256.Size:]
	p := &pack{name: name}
	if encrypted && (copy(p.audience[:], list) < len(p.audience) || p.audience.plain()) {
		return nil, damaged
	}
	if missing := p.listBytes(count) - len(list); missing > 0 {
		if missing > packBytes { // a pack has fewer pages
			return nil, damaged
		}
		more, err := read(int64(len(data)), int64(missing))
		if err != nil {
			return nil, err
		}
		if len(more) < missing {
			return nil, damaged
		}
		list = append(list, more...)
	}
	p.pages, list = make([]page, count), list[:p.listBytes(count)]
	if p.sum = sha256.Sum256(list); !bytes.Equal(p.sum[:], sum) {
		return nil, damaged
	}
	if _, err := binary.Decode(list[p.listBytes(0):], binary.BigEndian, p.pages); err != nil {
		return nil, fmt.Errorf("%w: %w", damaged, err)
	}
	return p, nil
}

// loadPacks reads the lists of several packs. If one is damaged, it calls damaged, whose error ends
// everything. Without an error, the pack is nil.
func (s storage) loadPacks(ctx context.Context, cluster string, names []string, damaged func(name string, err error) error) ([]*pack, error) {
	packs := make([]*pack, len(names))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readsAtOnce)
	for i, name := range names {
		group.Go(func() (err error) {
			packs[i], err = s.loadPack(ctx, cluster, name)
			if errors.Is(err, ErrDamaged) {
				return damaged(name, err)
			}
			return err
		})
	}
	return packs, group.Wait()
}
