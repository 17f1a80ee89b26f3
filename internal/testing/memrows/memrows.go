package memrows

import (
	"maps"
	"slices"
)

// Store is a partition.Store that counts no sizes. It is not safe for concurrent use.
type Store map[string][]byte

func (s Store) Get(key []byte) ([]byte, error) { return s[string(key)], nil }
func (s Store) Set(key, value []byte)          { s[string(key)] = value }
func (s Store) WriteAhead(key, value []byte)   { s.Set(key, value) }
func (s Store) Delete(key []byte)              { delete(s, string(key)) }
func (s Store) AddSize([]byte, int64)          { panic("memrows: sizes are not counted") }

func (s Store) DeleteRange(from, to []byte) {
	maps.DeleteFunc(s, func(k string, _ []byte) bool { return k >= string(from) && k < string(to) })
}

func (s Store) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	var keys []string
	for k := range s {
		if k >= string(from) && k < string(to) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	for _, k := range keys {
		if !fn([]byte(k), s[k]) {
			break
		}
	}
	return nil
}
