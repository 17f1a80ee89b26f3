package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// Confirmation is the consent that a command needs before it deletes or repeats more than the runs
// that it names. A person gives it on a terminal, and a script with --yes.
type Confirmation struct {
	// Yes is set by --yes.
	Yes bool
}

// Flag adds --yes to a command.
func (c *Confirmation) Flag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.Yes, "yes", false, "do not ask; a script needs this")
}

// Ask returns nil if the command may go on. The text says what it would do, such as "purge 12
// orchestrations". Call it after all checks and before the first change, and only if something is at stake.
func (c Confirmation) Ask(ctx context.Context, p *Program, format string, args ...any) error {
	if c.Yes {
		return nil
	}
	what := fmt.Sprintf(format, args...)
	if !IsTerminal(p.Stdin) || !ShowsOnTerminal(p.Stderr) {
		return &AnswerError{Text: fmt.Sprintf("this would %s; nothing was changed, add --yes to do it", what)}
	}
	Printf(p.Stderr, "This will %s. Go on? [y/N] ", what)
	answered := make(chan error, 1)
	go func() { // nothing can interrupt the read, so after Ctrl-C it ends with the process
		line, err := bufio.NewReader(p.Stdin).ReadString('\n')
		switch word := strings.ToLower(strings.TrimSpace(line)); {
		case err != nil && !errors.Is(err, io.EOF):
			answered <- fmt.Errorf("read the answer: %w", err)
		case word == "y", word == "yes":
			answered <- nil
		default:
			answered <- &AnswerError{Text: "nothing was changed"}
		}
	}()
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
