package cli

import (
	"errors"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/settings"
)

// AsksForJSON reports whether a command that has failed was to print JSON. It reads the arguments itself, because the
// parser stops at the first mistake.
func (p *Program) AsksForJSON(cmd *cobra.Command, args []string) bool {
	if p.Began {
		f := cmd.Flags().Lookup("output")
		return f != nil && f.Value.String() == "json"
	}
	var form string
	if cmd.Flags().Lookup("address") != nil { // only client commands read variables
		form = os.Getenv(settings.VariableName("output"))
	}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.StringVarP(&form, "output", "o", form, "")
	_ = flags.Parse(args) // the caller reports the mistake
	return strings.EqualFold(strings.TrimSpace(form), "json")
}

// codeOfExit has the code for an error that has none of its own. Two of them are only the command's.
var codeOfExit = map[int]api.Code{
	ExitNotFound: api.CodeNotFound, ExitUnreachable: api.CodeUnavailable, ExitRefused: api.CodeRefused,
	ExitStore: "storage", ExitDecision: "needs-decision",
}

// PrintJSONError prints why the command has failed, as one line of JSON on standard error.
func (p *Program) PrintJSONError(err error, exit int) {
	e := api.ErrorOf(err)
	_, ended := errors.AsType[*client.EndedError](err)
	switch code := codeOfExit[exit]; {
	case ended: // it may wrap any error of the orchestrator
		e.Code = api.CodeFailed
	case exit == ExitUsage:
		e.Code = api.CodeInvalid
	case code != "" && e.Code == api.CodeInternal:
		e.Code = code
	}
	_ = WriteJSON(p.Stderr, e, false) // there is no other place to report to
}
