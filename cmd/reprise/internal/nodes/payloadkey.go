package nodes

import (
	"fmt"
	"os"
	"path/filepath"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/userfile"
)

// PayloadKeyCommand returns "reprise payload-key".
func PayloadKeyCommand(p *cli.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "payload-key",
		Short: "Make and change the file with the keys that encrypt payloads",
		Long: `Make and change the file with the keys that encrypt payloads. One key encrypts, and all decrypt.

To change the key of a running cluster, "add" a key and deploy the file everywhere. Then
"use" that key, and deploy the file again. Keep the old keys: stored payloads need them.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	var decryptOnly bool
	create := &cobra.Command{
		Use:   "create FILE",
		Short: "Write a new file with a random key, which only you can read",
		Args:  cobra.ExactArgs(1),
		RunE:  func(_ *cobra.Command, args []string) error { return createKeyFile(p, args[0], decryptOnly) },
	}
	create.Flags().BoolVar(&decryptOnly, "decrypt-only", false, "encrypt nothing yet: the first step for a cluster that is in use")
	cmd.AddCommand(create, &cobra.Command{
		Use:   "add FILE",
		Short: "Add a random key that only decrypts",
		Args:  cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return changeKeyFile(p, args[0], func(k *envelope.Keys) (string, error) { return k.WithNewKey(), nil })
		},
	}, &cobra.Command{
		Use:   "use FILE ID",
		Short: "Encrypt with a key that all nodes and clients already have",
		Args:  cobra.ExactArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			return changeKeyFile(p, args[0], func(k *envelope.Keys) (string, error) { return k.Using(args[1]) })
		},
	}, &cobra.Command{
		Use:   "list FILE",
		Short: "Check a file, and show the IDs of its keys",
		Args:  cobra.ExactArgs(1),
		RunE:  func(_ *cobra.Command, args []string) error { return listKeys(p, args[0]) },
	})
	return cmd
}

func createKeyFile(p *cli.Program, file string, decryptOnly bool) error {
	text := "# Keys for the payloads of Reprise. Without them, nobody can read the data: keep a copy.\n"
	if decryptOnly {
		text += fmt.Sprintln(envelope.Encrypt, envelope.Nothing) + fmt.Sprintln(envelope.Decrypt, envelope.NewKey())
	} else {
		text += fmt.Sprintln(envelope.Encrypt, envelope.NewKey())
	}
	if err := writeNew(file, text); err != nil {
		return cli.Usage("write the payload key: %w", err)
	}
	return listKeys(p, file)
}

func changeKeyFile(p *cli.Program, file string, change func(*envelope.Keys) (string, error)) error {
	keys, err := readKeyFile(file)
	if err != nil {
		return err
	}
	text, err := change(keys)
	if err == nil {
		err = replaceKeyFile(file, text)
	}
	if err != nil {
		return cli.Usage("change %s: %w", file, err)
	}
	return listKeys(p, file)
}

// replaceKeyFile replaces a file in one step, so that a crash loses no key. The file keeps its permissions.
func replaceKeyFile(file, text string) error {
	file, err := filepath.EvalSymlinks(file)
	if err != nil {
		return err
	}
	old, err := os.Stat(file)
	if err != nil {
		return err
	}
	return userfile.Replace(file, []byte(text), old.Mode().Perm())
}

func readKeyFile(file string) (*envelope.Keys, error) {
	text, err := userfile.ReadFile(file, envelope.MaxFileBytes)
	if err != nil {
		return nil, cli.Usage("read the payload keys: %w", err)
	}
	keys, err := envelope.Parse(string(text))
	if err != nil {
		return nil, cli.Usage("read the payload keys: %s: %w", file, err)
	}
	return keys, nil
}

func listKeys(p *cli.Program, file string) error {
	keys, err := readKeyFile(file)
	if err != nil {
		return err
	}
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	cli.Printf(w, "ID\tUSE\n")
	for _, id := range keys.IDs() {
		use := envelope.Decrypt
		if id == keys.Encrypting() {
			use = envelope.Encrypt
		}
		cli.Printf(w, "%s\t%s\n", id, use)
	}
	if keys.Encrypting() == "" {
		p.Note(`no key encrypts; when all nodes and clients have this file, continue with "reprise payload-key use"`)
	}
	return w.Flush()
}
