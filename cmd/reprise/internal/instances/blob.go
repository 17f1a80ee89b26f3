package instances

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/blobs"
)

// BlobCommand returns "reprise blob".
func BlobCommand(p *cli.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "blob",
		Short: "Upload and download files that orchestrations pass on by name",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf(`unknown command %q for "reprise blob"; "put" uploads a file, "get" downloads one`, args[0])
			}
			return nil
		},
		// Otherwise cobra complains about the flags of an unknown command, and not about the command.
		FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true},
		RunE:               func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(blobPutCommand(p), blobGetCommand(p))
	return cmd
}

// blobJSON has the fields that an upload over HTTP returns.
type blobJSON struct {
	Blob reprise.Blob `json:"blob"`
	Size int64        `json:"size"`
}

func blobPutCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "put FILE",
		Short: "Store a file as a blob, and print its name",
		Long: `Store a file of up to 1 GiB as a blob, and print its name. With - as FILE, it reads standard input.

Put the name into an input, an event or a signal within a day. Otherwise the blob is deleted.`,
		Example: `  reprise start compress --input "\"$(reprise blob put scan.pdf)\""
  tar c reports | reprise blob put -`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("want one file, or - for standard input; got %q", args)
			}
			return nil
		},
		RunE: t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
			from := p.Stdin
			if args[0] != "-" {
				file, err := os.Open(args[0])
				if err != nil {
					return cli.Usage("%w", err)
				}
				defer file.Close()
				if info, err := file.Stat(); err == nil && info.Size() > history.MaxBlobBytes {
					return blobError(fmt.Errorf("%s has %d bytes: %w", args[0], info.Size(), blobs.ErrTooLarge))
				}
				from = file
			}
			b, err := writeBlob(ctx, c, from)
			switch {
			case err != nil:
				return blobError(err)
			case t.Output == "json":
				return p.PrintJSON(blobJSON{b, b.Size()})
			}
			return cli.Printf(p.Stdout, "%s\n", b)
		}),
	}
	t.Flags(cmd)
	return cmd
}

// writeBlob also ends with ctx while a pipe is silent. The goroutine that reads it then ends with the process.
func writeBlob(ctx context.Context, c *client.Client, from io.Reader) (reprise.Blob, error) {
	r, w := io.Pipe()
	defer r.Close()
	defer context.AfterFunc(ctx, func() { w.CloseWithError(context.Cause(ctx)) })()
	go func() {
		_, err := io.Copy(w, from)
		if err != nil {
			err = cli.Usage("%w", err)
		}
		w.CloseWithError(err)
	}()
	return c.WriteBlob(ctx, r)
}

func blobGetCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	cmd := &cobra.Command{
		Use:   "get NAME [FILE]",
		Short: "Download a blob",
		Long: `Download a blob. FILE is replaced only when all of the blob has arrived, and only you can read it.

Without FILE, or with -, the content goes to standard output, which must not be a terminal. Check the exit code then: after a failure, the output is not whole.`,
		Example: `  reprise blob get reprise-blob-07d1c9e0b5a8f3427e6d01aa94c35b7f-1048576 scan.pdf
  reprise blob get "$name" | tar x`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) < 1 || len(args) > 2 {
				return fmt.Errorf("want the name of a blob, and perhaps a file; got %q", args)
			}
			if err := cli.CheckOutput(t.Output); err != nil {
				return fmt.Errorf("%w; to write a file, name it after the blob, without -o", err)
			}
			_, _, err := history.ParseBlobName(args[0])
			return err
		},
		RunE: t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
			if err := t.NeedPayloads("a download"); err != nil {
				return err
			}
			b := reprise.Blob(args[0])
			download := func(to io.Writer) error {
				content, err := c.OpenBlob(ctx, b)
				if err == nil {
					defer content.Close()
					_, err = io.Copy(to, content)
				}
				return blobError(err)
			}
			if len(args) == 1 || args[1] == "-" {
				if cli.ShowsOnTerminal(p.Stdout) {
					return cli.Usage("a blob may have any bytes, so it is not printed on a terminal; name a file after it, or use a pipe")
				}
				return download(cli.Unguarded(p.Stdout))
			}
			file, err := p.Path(args[1])
			if err != nil {
				return cli.Usage("%w", err)
			}
			if err := writeWhole(file, "scan.pdf", download); err != nil || t.Output != "json" {
				return err
			}
			return p.PrintJSON(blobJSON{b, b.Size()})
		}),
	}
	t.Flags(cmd)
	return cmd
}

// blobError gives an error its exit code.
func blobError(err error) error {
	switch {
	case errors.Is(err, reprise.ErrNoBlob), errors.Is(err, blobs.ErrMissing):
		return &api.Error{Code: api.CodeNotFound, Message: err.Error(), Err: reprise.ErrNoBlob}
	case errors.Is(err, reprise.ErrTooLarge), errors.Is(err, blobs.ErrTooLarge):
		return &api.Error{Code: api.CodeTooLarge, Message: err.Error(), Err: client.ErrTooLarge}
	case errors.Is(err, encryption.ErrNoKey):
		return cli.Usage("%w; give a file with that key as --payload-key", err)
	}
	return err
}
