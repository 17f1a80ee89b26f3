package instances

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

// existing holds the flags that say what a start does if an instance has its ID.
type existing struct {
	once    bool
	replace string
}

func (e *existing) flags(f *pflag.FlagSet) {
	f.BoolVar(&e.once, "once", false, "if a run of this orchestrator has the ID, use it and start nothing")
	f.StringVar(&e.replace, "replace", "", "replace an instance that has the ID and one of these `STATUS,...`")
}

// options returns the options for a start with these flags.
func (e *existing) options(f *pflag.FlagSet, id history.InstanceID) ([]client.StartOption, error) {
	var options []client.StartOption
	if e.once {
		if id == "" {
			return nil, cli.Usage("--once needs --id")
		}
		options = append(options, client.StartOnce(id))
	}
	if !f.Changed("replace") {
		return options, nil
	}
	names := parse.List(e.replace)
	if len(names) == 0 {
		names = []string{""} // which is refused
	}
	for _, name := range names {
		s, err := parseFoundStatus(name)
		if err != nil {
			return nil, cli.Usage("--replace %q: %w", e.replace, err)
		}
		options = append(options, client.ReplaceExisting(s))
	}
	return options, nil
}

// foundStatuses are the statuses that an existing instance can have.
var foundStatuses = []history.Status{history.Pending, history.Running, history.Suspended, history.Completed, history.Failed, history.Canceled, history.Terminated}

func parseFoundStatus(name string) (history.Status, error) {
	if s, err := history.ParseStatus(name); err == nil {
		return s, nil
	}
	var known []string
	for _, s := range foundStatuses {
		known = append(known, s.String())
	}
	return 0, fmt.Errorf("there is no status %q; want some of %s", name, strings.Join(known, ", "))
}

// withFlags makes the error of a start whose ID is in use name the flags that help.
func withFlags(err error) error {
	var exists *client.ExistsError
	if !errors.As(err, &exists) || errors.Is(err, client.ErrOtherOrchestrator) || errors.Is(err, client.ErrOtherInput) {
		return err
	}
	in := exists.Instance
	replaces := "to delete it and run all steps again"
	if !in.Status.Ended() {
		replaces = "to terminate it and start a new one"
	}
	return &cli.AnswerError{Text: fmt.Sprintf("start %q: orchestration instance already exists; it is %v\n"+
		"Nothing was started. Choose another --id, or add --once to get the existing run, or --replace %v %s.", in.ID, in.Status, in.Status, replaces)}
}
