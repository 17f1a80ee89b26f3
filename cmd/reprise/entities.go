package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/internal/settings"
)

func (p *program) signalCommand() *cobra.Command {
	var t target
	var at string
	cmd := &cobra.Command{
		Use:   "signal ENTITY OPERATION",
		Short: "Send an operation to an entity, without waiting for it",
		Long: `Send an operation to an entity. The command returns when the signal is stored; the
operation runs exactly once after that. The ID of an entity is @NAME@KEY. Its first
operation creates the entity, and the operation "delete" deletes it.

If the operation fails, "reprise now" and "reprise entity" say so. To get its result or
its error, use "reprise call". If no node or worker has code for it, the operation waits.`,
		Args: idAndName(oneEntity, "the ID of an entity (@NAME@KEY) and the name of an operation"),
	}
	t.flags(cmd)
	input := p.inputFlag(cmd, "data", "input of the operation")
	cmd.Flags().StringVar(&at, "at", "", "earliest `time` for the operation: such as 2027-01-31 or \"2027-01-31 08:00\", or a duration from now (90s, 7d)")
	sender := messageIDFlag(cmd)
	cmd.RunE = t.asks(func(ctx context.Context, c *client.Client, args []string) error {
		payload, err := input()
		if err != nil {
			return err
		}
		var options []client.SignalOption
		if cmd.Flags().Changed("at") {
			due, err := parse.Future(at, time.Now())
			if err != nil {
				return usage("--at %w", err)
			}
			options = append(options, client.WithSignalAt(due))
		}
		return sender(c).SignalEntity(ctx, entityID(args[0]), args[1], payload, options...)
	})
	return cmd
}

func (p *program) entityCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "entity ENTITY",
		Short: "Show an entity, its state and what waits for it",
		Long: `Show an entity: its newest committed state, who has locked it, the first 50 operations
that wait or are scheduled, and the signals that have failed. The ID of an entity is
@NAME@KEY. An entity without a state does not exist (exit code 3), but the rest is shown.`,
		Args: oneEntity,
	}
	t.flags(cmd)
	cmd.RunE = t.asks(func(ctx context.Context, c *client.Client, args []string) error {
		e, err := c.DescribeEntity(ctx, entityID(args[0]))
		if err != nil {
			return err
		}
		switch {
		case !e.Exists && e.LockedBy == "" && e.QueueLength+e.ScheduledCount+e.FailedCount == 0: // there is nothing to show
		case t.output == "json":
			err = p.printJSON(entityDetailJSON(e))
		default:
			err = p.printEntity(e)
		}
		if err == nil && !e.Exists {
			return fmt.Errorf("entity %q has no state%s: %w", e.ID, entityWaits(e), client.ErrNotFound)
		}
		return err
	})
	return cmd
}

func (p *program) entitiesCommand() *cobra.Command {
	var t target
	var prefix string
	var modified periodFlags
	var count bool
	cmd := &cobra.Command{
		Use:   "entities",
		Short: "List entities",
		Long: `List the entities that have a state, partition by partition. The list is not a snapshot:
entities can change while it is printed. With -o json, each line is an entity.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 0 {
				return fmt.Errorf("want no arguments, got %q; use --prefix to select entities", args)
			}
			return nil
		},
	}
	t.flags(cmd)
	cmd.Flags().StringVar(&prefix, "prefix", "", "list only entities whose ID begins with this `PREFIX`, such as @account@")
	settings.MarkFilters(cmd.Flags(), "prefix")
	modified.flags(cmd.Flags(), "modified")
	cmd.Flags().BoolVar(&count, "count", false, "only count them")
	cmd.RunE = t.asks(func(ctx context.Context, c *client.Client, _ []string) error {
		period, err := modified.period("modified", time.Now())
		if err != nil {
			return err
		}
		options := []client.EntitiesOption{client.WithEntityPrefix(history.InstanceID(prefix)), client.WithModified(period.From, period.To)}
		if count {
			return p.countEntities(t.output, c.Entities(ctx, options...))
		}
		all := c.Entities(ctx, append(options, client.WithStates())...)
		if t.output == "json" {
			for e, err := range all {
				if err != nil {
					return err
				}
				if err := p.printJSONLine(entityJSON(e)); err != nil {
					return err
				}
			}
			return nil
		}
		w := tabwriter.NewWriter(p.stdout, 0, 0, 2, ' ', 0)
		printf(w, "ID\tMODIFIED\tLOCKED BY\tSTATE\n")
		rows := 0
		for e, err := range all {
			if err != nil {
				return errors.Join(w.Flush(), err)
			}
			if rows++; rows%1000 == 0 { // show the beginning of a long list early
				if err := w.Flush(); err != nil {
					return err
				}
			}
			printf(w, "%s\t%s\t%s\t%s\n", e.ID, shownTime(e.Modified), orDash(string(e.LockedBy)), shown(e.State))
		}
		return w.Flush()
	})
	return cmd
}

func (p *program) countEntities(output string, all iter.Seq2[client.Entity, error]) error {
	total := int64(0)
	for _, err := range all {
		if err != nil {
			return err
		}
		total++
	}
	return p.printCounts(output, map[string]int64{"total": total})
}

// entityWaits says what is known about an entity without a state.
func entityWaits(e history.EntityDetail) string {
	var all []string
	if e.LockedBy != "" {
		all = append(all, fmt.Sprintf("is locked by %q", e.LockedBy))
	}
	if e.QueueLength > 0 {
		all = append(all, fmt.Sprintf("%d waiting operations", e.QueueLength))
		if e.LockedBy == "" && e.Parked == "" { // the row "Parked" has the true reason
			all = append(all, "perhaps because no node or worker has code for the entity")
		}
	}
	if e.FailedCount > 0 {
		all = append(all, fmt.Sprintf("%d failed signals", e.FailedCount))
	}
	if all == nil {
		return ""
	}
	return " (" + strings.Join(all, ", ") + ")"
}

// entityForm is an entity for programs.
type entityForm struct {
	EntityID     string          `json:"entityId"`
	LastModified time.Time       `json:"lastModifiedTime"`
	Backlog      int             `json:"backlogQueueSize"`
	LockedBy     string          `json:"lockedBy,omitempty"`
	State        json.RawMessage `json:"state"`
}

func entityJSON(e client.Entity) entityForm {
	return entityForm{string(e.ID), e.Modified, e.Backlog, string(e.LockedBy), asJSON(e.State)}
}

// oneEntity checks the argument of a command about one entity.
func oneEntity(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("want the ID of one entity (@NAME@KEY), got %d arguments", len(args))
	}
	return history.ValidateEntityID(entityID(args[0]))
}

// entityID returns the entity ID for a text, in which the name can be in any case.
func entityID(text string) history.InstanceID {
	id := history.InstanceID(text)
	if strings.HasPrefix(text, "@") && strings.Count(text, "@") > 1 {
		id = history.EntityID(id.Entity())
	}
	return id
}
