package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/agekeys"
)

// Errors about keys. Test for them with errors.Is.
var (
	// ErrEncrypted: the backup is encrypted, and none of its private keys was given. See [WithIdentities].
	ErrEncrypted = errors.New("backup is encrypted")
	// ErrInvalidKey: a public or private key is not one of age.
	ErrInvalidKey = errors.New("invalid key")
	// ErrPlain: the backup is plain, and the store is one for encrypted backups.
	ErrPlain = errors.New("only encrypted backups are allowed")
)

const (
	encryptedOnlyName = "ENCRYPTED-ONLY.txt"
	encryptedOnlyText = "While this file is here, \"reprise backup\" refuses to make a backup without --encrypt-to.\n"
)

// guard marks the store of an encrypted backup, and refuses a plain backup in such a store.
func (s storage) guard(ctx context.Context, plain bool) error {
	refusal := fmt.Errorf("%w in this location; give a public key with --encrypt-to, or choose another location", ErrPlain)
	switch _, err := s.get(ctx, encryptedOnlyName, 0, whole); {
	case err == nil && plain:
		return refusal
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case !plain:
		return s.put(ctx, encryptedOnlyName, []byte(encryptedOnlyText))
	}
	// Releases up to 0.6 write no mark, and a lifecycle rule may delete it.
	all, err := s.entries(ctx, "")
	for _, e := range newestOfEach(all) {
		switch m, err := s.load(ctx, e); {
		case unusable(err) || errors.Is(err, ErrNoBackup): // it shows nothing
		case err != nil:
			return err
		case len(m.Recipients) > 0:
			return refusal
		}
	}
	return err
}

// WithIdentities returns a store from which [Verify] and [Restore] can read encrypted backups, as well as
// plain ones. identities is the text of a file that age-keygen has made: private keys, one on each line.
// Error: [ErrInvalidKey].
func WithIdentities(s Store, identities string) (Store, error) {
	ids, err := agekeys.ParseIdentities(identities)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidKey, err)
	}
	return storeWithKeys{s, ids}, nil
}

type storeWithKeys struct {
	Store
	identities agekeys.Identities
}

// identitiesFor returns the private keys that read a backup. Error: [ErrEncrypted].
func (s storage) identitiesFor(m *manifest) (agekeys.Identities, error) {
	with, _ := s.Store.(storeWithKeys)
	if len(m.Recipients) == 0 || with.identities.Match(m.Recipients) {
		return with.identities, nil
	}
	problem := "the identity does not fit"
	if with.identities.Empty() {
		problem = "no identity was given"
	}
	return agekeys.Identities{}, fmt.Errorf("%w, and %s: %s needs the private key for one of %s", ErrEncrypted, problem, m.ID, agekeys.Abbreviate(m.Recipients))
}

// audience identifies the set of public keys for which a pack is encrypted. It is zero for a plain one.
// All packs of a backup have the same.
type audience [sha256.Size]byte

// audienceOf takes sorted public keys.
func audienceOf(recipients []string) audience {
	if len(recipients) == 0 {
		return audience{}
	}
	return sha256.Sum256([]byte(strings.Join(recipients, "\n")))
}

func (a audience) plain() bool { return a == audience{} }

// appendPage appends the stored form of a page to data: compressed, and then encrypted if the backup is.
func (r *run) appendPage(data, rows []byte) ([]byte, error) {
	if len(r.recipients.Names) == 0 {
		return r.encoder.EncodeAll(rows, data), nil
	}
	out := bytes.NewBuffer(data)
	w, err := r.recipients.Encrypt(out)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(r.encoder.EncodeAll(rows, nil))
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// sealSettings encrypts the settings of an encrypted backup, if they have a secret.
func (r *run) sealSettings(m *manifest) (err error) {
	public := cluster.Cut{Settings: m.Settings}.PublicSettings()
	if len(r.recipients.Names) == 0 || bytes.Equal(public, m.Settings) {
		return nil
	}
	if m.Sealed, err = r.appendPage(nil, m.Settings); err != nil {
		return fmt.Errorf("encrypt the settings: %w", err)
	}
	m.Settings = public
	return nil
}

// unsealSettings undoes [run.sealSettings] in memory.
func (a *archive) unsealSettings() error {
	if a.Sealed == nil {
		return nil
	}
	compressed, err := a.decrypt(a.Sealed)
	if err == nil {
		a.Settings, err = a.decoder.DecodeAll(compressed, nil)
	}
	if err != nil {
		return &DamagedError{Backup: a.ID, Err: fmt.Errorf("%w: decrypt its settings: %w", ErrDamaged, err)}
	}
	return nil
}

// decrypt returns the compressed rows of a stored page.
func (a *archive) decrypt(stored []byte) ([]byte, error) {
	if len(a.Recipients) == 0 {
		return stored, nil
	}
	r, err := a.identities.Decrypt(bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
