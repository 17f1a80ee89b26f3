package schedule

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"
	"time"

	"github.com/reprise-run/reprise/history"
)

const templateExample = `write text and simple values, such as {"day": "{{.Time.Format "2006-01-02"}}"}`

// moment is what a template knows.
type moment struct {
	Time time.Time // the scheduled time, in the zone of the schedule
	Name string    // of the schedule
}

// InputAt returns the input for a scheduled time of the schedule with that name.
func (t *Target) InputAt(name string, at time.Time, zone *time.Location) (history.Payload, error) {
	if t.Template == "" {
		return t.Input, nil
	}
	parsed, err := parseTemplate(t.Template)
	if err != nil {
		return nil, fmt.Errorf("template: %w; %s", err, templateExample)
	}
	at = at.In(zone)
	var out bytes.Buffer
	if err := parsed.Execute(&out, moment{at, name}); err != nil {
		return nil, fmt.Errorf("%w; a template knows .Time and .Name; %s", err, templateExample)
	}
	if !json.Valid(out.Bytes()) {
		return nil, fmt.Errorf("template: for %s, it makes %.200q, which is not JSON; %s", at.Format(time.RFC3339), out.Bytes(), templateExample)
	}
	return out.Bytes(), nil
}

// NamesTime reports whether the input depends on the scheduled time. Then no run does the work of another.
func (t *Target) NamesTime() bool {
	if !strings.Contains(t.Template, ".Time") {
		return false
	}
	parsed, err := parseTemplate(t.Template)
	return err == nil && parsed.Tree != nil && slices.ContainsFunc(parsed.Root.Nodes, func(n parse.Node) bool {
		return n.Type() != parse.NodeText && strings.Contains(n.String(), ".Time")
	})
}

func parseTemplate(text string) (*template.Template, error) {
	parsed, err := template.New("input").Parse(text)
	if err != nil {
		return nil, err
	}
	if len(parsed.Templates()) > 1 {
		return nil, errors.New("it defines another template")
	}
	if parsed.Tree == nil {
		return parsed, nil
	}
	return parsed, checkNode(parsed.Root)
}

// comparisons are the functions that a template may call. Others, such as printf, could make a short
// template fill the memory.
var comparisons = map[string]bool{
	"eq": true, "ne": true, "lt": true, "le": true, "gt": true, "ge": true, "and": true, "or": true, "not": true,
}

// checkNode reports what a template has beyond text, values of the time, and "if". What is left needs little
// time and memory, because no value can be built from another.
func checkNode(node parse.Node) error {
	switch n := node.(type) {
	case *parse.ListNode:
		if n == nil {
			return nil // an "if" without "else"
		}
		for _, child := range n.Nodes {
			if err := checkNode(child); err != nil {
				return err
			}
		}
		return nil
	case *parse.IfNode:
		return cmp.Or(checkNode(n.Pipe), checkNode(n.List), checkNode(n.ElseList))
	case *parse.ActionNode:
		return checkNode(n.Pipe)
	case *parse.PipeNode:
		if len(n.Decl) > 0 || len(n.Cmds) != 1 {
			return fmt.Errorf("%.100q has a variable or a pipe, which is not allowed", n)
		}
		return checkCommand(n.Cmds[0])
	case *parse.ChainNode:
		return checkNode(n.Node)
	case *parse.TextNode, *parse.FieldNode, *parse.StringNode, *parse.NumberNode, *parse.BoolNode:
		return nil
	}
	return fmt.Errorf("%.100q is not allowed", node)
}

func checkCommand(c *parse.CommandNode) error {
	args := c.Args
	function, calls := args[0].(*parse.IdentifierNode)
	if calls {
		if !comparisons[function.Ident] {
			return fmt.Errorf("the function %s is not allowed", function.Ident)
		}
		args = args[1:]
	}
	for i, arg := range args {
		if err := checkNode(arg); err != nil {
			return err
		}
		// .Time.Format could format its own result again and again, and double it each time.
		if _, computed := arg.(*parse.PipeNode); computed && i > 0 && !calls {
			return fmt.Errorf("%.100q computes an argument, which is not allowed", c)
		}
	}
	return nil
}
