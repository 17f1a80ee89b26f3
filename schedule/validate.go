package schedule

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
)

// EntityName is the name of the entities that run schedules.
const EntityName = "reprise.schedule"

// EntityID returns the ID of the entity that runs the schedule with that name.
func EntityID(name string) history.InstanceID { return history.EntityID(EntityName, name) }

// The largest texts of a schedule, in bytes. Its entity writes them again with each run.
const (
	MaxNameBytes        = history.MaxEntityIDBytes - len("@"+EntityName+"@")
	MaxDescriptionBytes = 1 << 10
	MaxTemplateBytes    = 16 << 10
	MaxInputBytes       = 256 << 10 // fixed, or made by a template
)

// ValidateName reports why a schedule cannot have that name.
func ValidateName(name string) error {
	const example = `choose one such as "nightly-report"`
	if len(name) > MaxNameBytes {
		return fmt.Errorf("name: %.32q… has %d bytes; at most %d are allowed", name, len(name), MaxNameBytes)
	}
	// The IDs of its orchestrations begin with the name.
	var invalid *history.InvalidIDError
	if err := history.ValidateOrchestrationID(history.InstanceID(name)); errors.As(err, &invalid) {
		return fmt.Errorf("name: %q %s; %s", name, invalid.Reason, example)
	}
	return nil
}

// Validate reports why a schedule cannot run. The error begins with the field, and says what to write.
//
// It accepts a zone that depends on the node, such as localtime, because a stored schedule may have it. Nodes
// refuse such a zone for a new schedule.
func (s *Spec) Validate() error {
	if err := ValidateName(s.Name); err != nil {
		return err
	}
	if len(s.Description) > MaxDescriptionBytes || !utf8.ValidString(s.Description) {
		return fmt.Errorf("description: %d bytes; at most %d in UTF-8 are allowed", len(s.Description), MaxDescriptionBytes)
	}
	if err := history.ValidateTags(s.Tags); err != nil {
		return fmt.Errorf("tags: %w", err)
	}
	calendar, err := s.validateTimes()
	if err != nil {
		return err
	}
	if err := s.validatePolicies(); err != nil {
		return err
	}
	if err := s.Target.validate(); err != nil {
		return err
	}
	return s.tryTemplate(calendar)
}

func (s *Spec) validateTimes() (*Calendar, error) {
	if !s.From.IsZero() && !s.Until.IsZero() && !s.From.Before(s.Until) {
		return nil, fmt.Errorf("until: %s is not after from, %s", s.Until.Format(time.RFC3339), s.From.Format(time.RFC3339))
	}
	calendar, err := NewCalendar(s)
	if err != nil {
		return nil, err
	}
	if calendar.Next(time.Time{}).IsZero() {
		return nil, errors.New("from, until: the schedule has no time between them; move one of them, or leave it out")
	}
	if s.Jitter < 0 {
		return nil, fmt.Errorf(`jitter: %v is negative; use a duration such as "30s"`, s.Jitter)
	}
	if s.Runs < 0 {
		return nil, fmt.Errorf("runs: %d is negative; use a number such as 10, or 0 for no limit", s.Runs)
	}
	return calendar, nil
}

func (s *Spec) validatePolicies() error {
	if _, err := ParseOverlap(string(s.Overlap)); err != nil {
		return err
	}
	if s.Overlap != "" && s.Target.Entity != "" {
		return errors.New("overlap: it is only for orchestrations, because signals do not wait for each other; leave it out")
	}
	if _, err := ParseMissed(string(s.Missed)); err != nil {
		return err
	}
	if s.TooLate < 0 {
		return fmt.Errorf(`tooLate: %v is negative; use a duration such as "6h", or 0 for no limit`, s.TooLate)
	}
	return nil
}

func (t *Target) validate() error {
	switch {
	case t.Orchestration != "" && t.Entity != "":
		return errors.New("target: it has an orchestration and an entity; a schedule has only one of them")
	case t.Orchestration == "" && t.Entity == "":
		return errors.New(`target: nothing to do; name an orchestration to start, such as "Report", or an entity to signal, such as "@counter@visits"`)
	case t.Orchestration != "" && t.Operation != "":
		return errors.New("operation: only entities have operations; leave it out, or name an entity")
	case t.Entity != "" && t.Operation == "":
		return fmt.Errorf(`operation: it says what %.100q shall do; name one, such as "add"`, t.Entity)
	case t.Entity != "" && t.Version != "":
		return errors.New("version: only orchestrations have versions; leave it out")
	case len(t.Input) > 0 && t.Template != "":
		return errors.New("input, template: a schedule has only one of them; remove the other")
	case len(t.Input) > MaxInputBytes:
		return fmt.Errorf("input: %d bytes; at most %d are allowed; pass a reference to large data", len(t.Input), MaxInputBytes)
	case len(t.Template) > MaxTemplateBytes:
		return fmt.Errorf("template: %d bytes; at most %d are allowed", len(t.Template), MaxTemplateBytes)
	}
	if err := history.ValidateName(t.Orchestration); err != nil {
		return fmt.Errorf("orchestration: %w", err)
	}
	if err := history.ValidateName(t.Version); err != nil {
		return fmt.Errorf("version: %w", err)
	}
	if t.Entity == "" {
		return nil
	}
	if err := history.ValidateEntityID(t.Entity); err != nil {
		return fmt.Errorf(`entity: %w; write an ID such as "@counter@visits"`, err)
	}
	if name, _ := t.Entity.Entity(); strings.HasPrefix(name, "reprise.") {
		return fmt.Errorf("entity: %q belongs to Reprise; schedules can signal only your entities", t.Entity)
	}
	if err := history.ValidateOperationName(t.Operation); err != nil {
		return fmt.Errorf("operation: %w", err)
	}
	return nil
}

// tryTemplate makes the inputs of the first times, because an error should appear now and not at night. It
// tries several, as a template may differ between days of the week.
func (s *Spec) tryTemplate(calendar *Calendar) error {
	if s.Target.Template == "" {
		return nil
	}
	var at time.Time
	for range 50 {
		if at = calendar.Next(at); at.IsZero() {
			return nil
		}
		if _, err := s.Target.InputAt(s.Name, at, calendar.Zone()); err != nil {
			return err
		}
	}
	return nil
}
