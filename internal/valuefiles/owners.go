package valuefiles

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Owners returns the keys of a file's owner rows.
func Owners(store pebble.Reader, id File) (owners [][]byte, err error) {
	it, err := store.NewIter(&pebble.IterOptions{LowerBound: ownerPrefix(id), UpperBound: ownersEnd(id)})
	if err != nil {
		return nil, err
	}
	for it.First(); it.Valid(); it.Next() {
		owners = append(owners, slices.Clone(it.Key()))
	}
	return owners, it.Close()
}

// owned returns the row that an owner row names, and its reference. The row is nil if it no longer refers to that file.
func owned(store pebble.Reader, owner []byte) (key, row []byte, r Ref, err error) {
	id, key := parseOwnerKey(owner)
	row, err = get(store, key)
	if r, ok := RefIn(row); ok && r.Number == id.Number {
		return key, row, r, err
	}
	return key, nil, Ref{}, err
}

// LiveBytes returns how much of a file the rows still refer to.
func LiveBytes(store pebble.Reader, owners [][]byte) (sum int64, _ error) {
	counted := make(map[Ref]bool)
	for _, owner := range owners {
		_, _, r, err := owned(store, owner)
		if err != nil {
			return 0, err
		}
		if !counted[r] {
			counted[r], sum = true, sum+int64(r.Size)
		}
	}
	return sum, nil
}

// Load returns the value that an owner row names, or nil if that is no longer in the file.
func (f *Files) Load(store pebble.Reader, owner []byte) (key, value []byte, err error) {
	defer f.Hold()()
	key, row, _, err := owned(store, owner)
	if err == nil {
		value, err = f.resolve(key, row)
	}
	return key, value, err
}

// Absorb deletes an owner row, and moves its value from the file into the store. It returns the size of that value.
// Nobody else may write the rows of the group meanwhile.
func (f *Files) Absorb(store *pebble.DB, owner []byte) (bytes int, err error) {
	key, value, err := f.Load(store, owner)
	if err != nil {
		return 0, err
	}
	b := store.NewBatch()
	defer b.Close()
	if value != nil {
		err = b.Set(key, value, nil)
	}
	if err := errors.Join(err, b.Delete(owner, nil)); err != nil {
		return 0, err
	}
	return len(value), b.Commit(pebble.NoSync)
}

// Missing returns the files that owner rows of a group name, and that were not in the directory.
func (f *Files) Missing(store pebble.Reader, group uint32) (missing []File, _ error) {
	it, err := store.NewIter(&pebble.IterOptions{LowerBound: ownerPrefix(File{group, 0}), UpperBound: ownersEnd(File{group, MaxNumber})})
	if err != nil {
		return nil, err
	}
	for it.First(); it.Valid(); {
		id, _ := parseOwnerKey(it.Key())
		if !f.Has(id) {
			missing = append(missing, id)
		}
		it.SeekGE(ownersEnd(id))
	}
	return missing, it.Close()
}
