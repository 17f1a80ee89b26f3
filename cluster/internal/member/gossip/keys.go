package gossip

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/memberlist"

	"github.com/reprise-run/reprise/internal/userfile"
)

// ReadKeys reads the keys in a file: one a line, in base64. The first one encrypts, and all decrypt.
func ReadKeys(file string) ([][]byte, error) {
	text, err := userfile.ReadFile(file, userfile.MaxSettingsBytes)
	if _, binary := errors.AsType[*userfile.EncodingError](err); binary {
		return nil, fmt.Errorf(`gossip key %s: not base64; "openssl rand -base64 32" makes a key`, file)
	}
	if err != nil {
		return nil, fmt.Errorf("read the gossip key: %w", err)
	}
	var keys [][]byte
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil {
			return nil, fmt.Errorf("gossip key %s, line %d: not base64: %w", file, i+1, err)
		}
		if err := CheckKey(key); err != nil {
			return nil, fmt.Errorf("gossip key %s, line %d: %w", file, i+1, err)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("gossip key: %s is empty", file)
	}
	return keys, nil
}

// CheckKey returns an error if a key has a wrong length.
func CheckKey(key []byte) error {
	if memberlist.ValidateKey(key) != nil {
		return fmt.Errorf("the key has %d bytes; it needs 16, 24 or 32", len(key))
	}
	return nil
}

// UseKeys replaces the keys, at least one. Gossip must have been given keys at its start.
func (g *Gossip) UseKeys(keys [][]byte) error {
	ring := g.keyring
	if err := errors.Join(ring.AddKey(keys[0]), ring.UseKey(keys[0])); err != nil {
		return err
	}
	// RemoveKey moves the keys behind the removed one in place, while memberlist may read them. So only
	// the last one is removed. Gossip repeats what it cannot decrypt until the others are back.
	for all := ring.GetKeys(); len(all) > 1; all = ring.GetKeys() {
		if err := ring.RemoveKey(all[len(all)-1]); err != nil {
			return err
		}
	}
	for _, key := range keys[1:] {
		if err := ring.AddKey(key); err != nil {
			return err
		}
	}
	return nil
}
