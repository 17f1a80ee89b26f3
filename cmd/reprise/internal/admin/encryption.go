package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/agekeys"
)

// publicKeys returns the keys that the values of --encrypt-to name.
func publicKeys(values []string) ([]string, error) {
	var single []string
	for _, value := range values {
		single = append(single, strings.Split(value, ",")...)
	}
	r, err := agekeys.ReadRecipients(single)
	if err != nil {
		return nil, cli.Usage("--encrypt-to: %w", err)
	}
	return r.Names, nil
}

// wantKeyOrPlain is the error if a command has both --encrypt-to and --plain, or neither.
func wantKeyOrPlain(what string) error {
	return cli.Usage("want either --encrypt-to with a public key of age, or --plain\n"+
		"Whoever can read a plain %s sees all inputs and results. \"age-keygen -o %[1]s.key\" makes a key.", what)
}

// chooseKeys completes a change with --encrypt-to or --plain. A new archive needs one of them, unless the task hub has keys.
func chooseKeys(ctx context.Context, c *client.Client, change api.SetTaskHubParams, encryptTo []string) error {
	if change.Settings == nil {
		return nil
	}
	keys, err := publicKeys(encryptTo)
	change.Settings.EncryptTo = strings.Join(keys, " ")
	switch {
	case err != nil:
		return err
	case slices.Contains(change.Fields, history.HubEncryptTo):
		if change.PlainArchive == (len(keys) > 0) {
			return wantKeyOrPlain("archive")
		}
		return nil
	case change.Settings.Archive == "":
		return nil
	}
	hub, err := hubOf(ctx, c, change.Others)
	if err == nil && hub.Settings.EncryptTo == "" && hub.Settings.Archive != change.Settings.Archive {
		return wantKeyOrPlain("archive")
	}
	return err
}

// identityFiles is the value of --identity.
type identityFiles []string

func (files *identityFiles) flag(f *pflag.FlagSet) {
	f.StringArrayVar((*[]string)(files), "identity", nil, "`file` with a private key of age, to read what is encrypted; can be repeated")
}

// unlock returns a store that reads encrypted backups with the keys.
func (files identityFiles) unlock(store backup.Store) (backup.Store, error) {
	if len(files) == 0 {
		return store, nil
	}
	text, err := agekeys.ReadIdentities(files)
	if err != nil {
		return nil, cli.Usage("--identity: %w", err)
	}
	return backup.WithIdentities(store, text)
}

func (files identityFiles) keys() (agekeys.Identities, error) {
	if len(files) == 0 {
		return agekeys.Identities{}, nil
	}
	text, err := agekeys.ReadIdentities(files)
	if err != nil {
		return agekeys.Identities{}, cli.Usage("--identity: %w", err)
	}
	return agekeys.ParseIdentities(text)
}
