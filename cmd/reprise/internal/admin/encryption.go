package admin

import (
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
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

// archiveKeys returns the setting of a task hub for the values of --encrypt-to.
func archiveKeys(values []string) (string, error) {
	if len(values) == 1 && values[0] == "none" {
		return "", nil
	}
	names, err := publicKeys(values)
	return strings.Join(names, " "), err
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

func hubReadArchiveCommand(p *cli.Program) *cobra.Command {
	var files identityFiles
	cmd := &cobra.Command{
		Use:     "read-archive FILE...",
		Short:   "Print files of an archive, plain or encrypted: one line of JSON for each orchestration",
		Example: `  reprise hub read-archive --identity archive.key /mnt/archive/hub-orders/2026-03-01/*.age`,
		Args:    cobra.MinimumNArgs(1),
	}
	files.flag(cmd.Flags())
	cmd.RunE = func(_ *cobra.Command, names []string) error {
		keys, err := files.keys()
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := copyArchive(p.Stdout, name, keys); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}

// copyArchive writes the lines of one file of an archive to w.
func copyArchive(w io.Writer, name string, keys agekeys.Identities) error {
	f, err := os.Open(name)
	if err != nil {
		return cli.Usage("%w", err)
	}
	defer f.Close()
	var compressed io.Reader = f
	if strings.HasSuffix(name, ".age") {
		if keys.Empty() {
			return cli.Usage("%s is encrypted; name the file with its private key in --identity", name)
		}
		if compressed, err = keys.Decrypt(f); err != nil {
			return cli.Usage("decrypt %s: %w", name, err)
		}
	}
	lines, err := gzip.NewReader(compressed)
	if err == nil {
		_, err = io.Copy(w, lines)
	}
	if err != nil {
		return fmt.Errorf("read archive %s: %w", name, err)
	}
	return nil
}
