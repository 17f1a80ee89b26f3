package instances

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// ReproCommand returns "reprise repro".
func ReproCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var dir, registry string
	cmd := &cobra.Command{
		Use:   "repro ID",
		Short: "Write a Go test that fails where an instance has failed or is parked",
		Long: `Write a Go test that fails where an instance has failed or is parked.

Run it in the Go package with the orchestrator. The test replays the history with its
recorded results. It needs no cluster and runs no activity, so you can use a debugger.
The history goes to testdata/repro, with all inputs and results.`,
		Example: "  reprise repro order-42 --dir ./orders\n  reprise repro order-42 --registry 'newRegistry(fakeBank)'",
		Args:    cli.OneID,
	}
	t.Flags(cmd)
	cmd.Flags().StringVar(&dir, "dir", ".", "`directory` of the Go package")
	cmd.Flags().StringVar(&registry, "registry", "", "Go `expression` for your *reprise.Registry (default: call the function of the package that makes or fills one)")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if err := t.NeedPayloads("the test"); err != nil {
			return err
		}
		in, err := c.Status(ctx, history.InstanceID(args[0]))
		if err != nil {
			return err
		}
		if in.OnWorker {
			return fmt.Errorf("%w: %q runs on a worker, so a Go test cannot replay it; \"reprise history\" shows its steps", client.ErrRefused, in.ID)
		}
		test, err := newReproTest(in, dir, registry)
		if err != nil {
			return cli.Usage("%w", err)
		}
		source, err := test.source()
		if err != nil {
			return cli.Usage("--registry %q is not a Go expression: %w", registry, err)
		}
		testFile, historyFile := filepath.Join(dir, test.Stem+"_repro_test.go"), filepath.Join(dir, test.HistoryFile())
		if _, err := os.Lstat(testFile); err == nil {
			return cli.Usage("%s exists; delete it to write it again", testFile)
		}
		if err := exportHistory(ctx, c, in.ID, in.Execution, historyFile); err != nil {
			return err
		}
		if err := os.WriteFile(testFile, source, 0o644); err != nil {
			return errors.Join(err, os.Remove(historyFile))
		}
		noteRepro(p, in, test, testFile)
		if t.Output == "json" {
			return p.PrintJSON(map[string]string{"test": test.Function(), "testFile": testFile, "historyFile": historyFile})
		}
		run := []string{"go", "test", "-run", test.Function() + "$"}
		if filepath.Clean(dir) != "." {
			run = slices.Insert(run, 2, "-C", dir)
		}
		err = cli.Printf(p.Stdout, "Wrote %s and %s. Run the test:\n    %s\n", testFile, historyFile, shell.Join(run))
		return err
	})
	return cmd
}

// noteRepro says what keeps a test from failing as the instance does.
func noteRepro(p *cli.Program, in client.Instance, test reproTest, testFile string) {
	if test.Registry == "" && test.Fill == "" {
		p.Note("found no way to get your registry; bind %q in %s, or delete that file and use --registry", in.Name, testFile)
	}
	if in.Input.Encrypted() {
		p.Note("the history is encrypted, so the registry of the test needs your codec; or delete %s and use --payload-key", testFile)
	}
	mismatch := slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.State == history.CodeMismatch })
	if in.Status != history.Failed && !mismatch {
		p.Note("the history of %q has no failure, so the test only checks that the code fits it", in.ID)
	}
}
