package reprise

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/schedule"
)

// Registry has the functions that a node runs. Fill it with [Bind] before you start the
// node. [Registry.Err] returns all errors of the bindings, and a node with such errors
// does not start. It is safe for concurrent use.
type Registry struct {
	registryOptions
	// Interceptors, the outermost first.
	aroundOrchestrators []OrchestratorInterceptor
	aroundActivities    []ActivityInterceptor
	aroundEntities      []EntityInterceptor

	mu            sync.Mutex // guards the fields below
	orchestrators map[string]engine.Program
	versions      map[string][]bound        // of orchestrators, by name; oldest first
	builtIn       map[string]engine.Program // orchestrators that Reprise binds by itself; the user's of the same name win
	setups        map[binding]*internalapi.Setup
	// aroundSetups is that of [internalapi.AroundSetups], or nil.
	aroundSetups func(o any, input string, compute func())
	activities   map[string]ActivityFunc
	limits       map[string]ActivityLimits
	timeLimits   map[string]timeLimits       // of the bound descriptors of activities
	promises     map[string]history.Promises // likewise
	inputs       history.Inputs
	entities     map[string]*EntityCode // by name in lower case
	schedules    []schedule.Spec
	queues       []Queue
	errs         []error
}

// registryOptions are the options that [Registry.With] passes on.
type registryOptions struct {
	codec     Codec
	logger    *slog.Logger
	matching  Matching
	edition   int           // what new runs record; see oldrules.go
	grace     time.Duration // see [WithGrace]
	defaults  activityDefaults
	inherited []string // see [InheritTags]
}

// ActivityFunc is a bound activity with encoded input and output. It panics if the user's
// function does.
type ActivityFunc func(ctx context.Context, input history.Payload) (history.Payload, *history.Failure)

// RegistryOption configures a [Registry].
type RegistryOption func(*Registry)

// WithCodec sets the codec; the default is [JSON]. All nodes and clients of a task hub
// must use the same codec.
func WithCodec(c Codec) RegistryOption { return func(r *Registry) { r.codec = c } }

// WithLogger sets the logger for [Orchestration.Log] and [EntityContext.Log]. The default
// is slog.Default.
func WithLogger(l *slog.Logger) RegistryOption { return func(r *Registry) { r.logger = l } }

// NewRegistry returns an empty registry.
func NewRegistry(opts ...RegistryOption) *Registry {
	r := &Registry{registryOptions: registryOptions{codec: JSON, edition: patches.NewestEdition}, orchestrators: map[string]engine.Program{}, versions: map[string][]bound{}, activities: map[string]ActivityFunc{}, limits: map[string]ActivityLimits{}, entities: map[string]*EntityCode{}}
	r.timeLimits, r.promises = map[string]timeLimits{}, map[string]history.Promises{}
	r.builtIn, r.setups = map[string]engine.Program{}, map[binding]*internalapi.Setup{}
	r.inputs = history.Inputs{Activities: map[string]string{}, Orchestrators: map[string]string{}}
	for _, opt := range opts {
		opt(r)
	}
	r.codec = markingOutages(r.codec)
	return r
}

// With returns a registry with the functions of two registries. The functions of more keep their own
// codec, and are not intercepted. A node adds its own functions to those of the user in this way.
func (r *Registry) With(more *Registry) *Registry {
	r.mu.Lock()
	defer r.mu.Unlock()
	more.mu.Lock()
	defer more.mu.Unlock()
	both := NewRegistry()
	both.errs, both.schedules = slices.Concat(r.errs, more.errs), slices.Concat(r.schedules, more.schedules)
	both.queues, both.registryOptions = slices.Concat(r.queues, more.queues), r.registryOptions
	for _, from := range []*Registry{r, more} {
		both.errs = append(both.errs, takenTwice("orchestration", both.orchestrators, from.orchestrators)...)
		both.errs = append(both.errs, takenTwice("activity", both.activities, from.activities)...)
		both.errs = append(both.errs, takenTwice("entity", both.entities, from.entities)...)
		maps.Copy(both.orchestrators, from.orchestrators)
		maps.Copy(both.versions, from.versions)
		maps.Copy(both.builtIn, from.builtIn)
		maps.Copy(both.setups, from.setups)
		maps.Copy(both.activities, from.activities)
		maps.Copy(both.limits, from.limits)
		maps.Copy(both.timeLimits, from.timeLimits)
		maps.Copy(both.promises, from.promises)
		maps.Copy(both.inputs.Activities, from.inputs.Activities)
		maps.Copy(both.inputs.Orchestrators, from.inputs.Orchestrators)
		maps.Copy(both.entities, from.entities)
	}
	return both
}

// WrapActivities returns a copy of the registry in which wrap has replaced each bound activity,
// together with its interceptors. Package reprisetest injects faults in this way. Programs use
// [WithActivityInterceptor].
func (r *Registry) WrapActivities(wrap func(ActivityFunc) ActivityFunc) *Registry {
	wrapped := r.With(NewRegistry())
	for name, fn := range wrapped.activities {
		wrapped.activities[name] = wrap(fn)
	}
	return wrapped
}

func takenTwice[F any](kind string, bound, more map[string]F) (errs []error) {
	for name := range more {
		if _, twice := bound[name]; twice {
			errs = append(errs, fmt.Errorf("bind %s %q: the name belongs to Reprise", kind, name))
		}
	}
	return errs
}

// Descriptor is a typed name to which a function of type F can be bound: [Activity],
// [Orchestrator] or [Operation].
type Descriptor[F any] interface {
	Name() string
	bind(r *Registry, fn F) error
}

// Bind binds a function to the name of an activity, an orchestrator or an operation. A
// function of the wrong type does not compile.
//
//	reprise.Bind(registry, Charge, func(ctx context.Context, in Order) (Receipt, error) { … })
//
// Other mistakes are errors that [Registry.Err] returns: a nil function, a name that is
// bound already, an invalid name or version, and types that the codec cannot encode.
//
// With [JSON], a type is refused if its values cannot survive: it has only unexported fields, or a method MarshalJSON or
// MarshalText but none to decode, or fields that hide each other. That includes the states of entities.
func Bind[F any](r *Registry, d Descriptor[F], fn F) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := d.bind(r, fn); err != nil {
		r.errs = append(r.errs, err)
	}
}

// Err returns all errors of the bindings, or nil.
func (r *Registry) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.errs...)
}

// Codec returns the codec of the registry.
func (r *Registry) Codec() Codec { return r.codec }

// Activity returns the function bound to the name.
func (r *Registry) Activity(name string) (ActivityFunc, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn, ok := r.activities[name]
	return fn, ok
}

func (r *Registry) promisesOf(activity string) history.Promises {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.promises[activity]
}

// Entity returns the code of a kind of entity. Bind all operations before it runs.
func (r *Registry) Entity(name string) (*EntityCode, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	code, ok := r.entities[strings.ToLower(name)]
	return code, ok
}

// Orchestrators returns the names of the orchestrators that you have bound, sorted. A name with several
// versions appears once.
func (r *Registry) Orchestrators() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	names := slices.AppendSeq(slices.Collect(maps.Keys(r.orchestrators)), maps.Keys(r.versions))
	slices.Sort(names)
	return slices.Compact(names)
}

// Runnable returns the names of all orchestrators that the registry can run, sorted: those of [Registry.Orchestrators],
// and those that Reprise binds by itself, such as each [Activity.Job].
func (r *Registry) Runnable() []string {
	names := r.Orchestrators()
	r.mu.Lock()
	defer r.mu.Unlock()
	names = slices.AppendSeq(names, maps.Keys(r.builtIn))
	slices.Sort(names)
	return slices.Compact(names)
}

// Runs reports whether a name is among those of [Registry.Runnable].
func (r *Registry) Runs(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.orchestrators[name] != nil || len(r.versions[name]) > 0 || r.builtIn[name] != nil
}

// Activities returns the names of bound activities, sorted.
func (r *Registry) Activities() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.activities))
}

// Entities returns the names of entities with a bound operation, in lower case and sorted.
func (r *Registry) Entities() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.entities))
}

// ActivityLimits limit how many attempts of an activity run, and how fast new ones start.
// Set them with [LimitActivity] on the nodes that run the activity. An attempt counts until its
// function returns, even if it has timed out. A zero field means no limit.
type ActivityLimits struct {
	// AtOnce limits how many attempts run on this node at the same time, Rate how many
	// start on it.
	AtOnce int
	Rate   Rate
	// AtOncePerCluster limits how many attempts run at the same time on all nodes that
	// bind the activity, RatePerCluster how many start on them. Each node gets a share.
	AtOncePerCluster int
	RatePerCluster   Rate
}

// Rate limits how often something may start: at most Count at once, and on average at most
// Count in each period Per.
type Rate struct {
	Count int
	Per   time.Duration
}

// LimitActivity sets the limits of an activity. Set the same ones on all nodes that bind
// the activity.
//
//	reprise.LimitActivity(registry, Charge, reprise.ActivityLimits{
//		AtOnce:         10,
//		RatePerCluster: reprise.Rate{Count: 100, Per: time.Second},
//	})
func LimitActivity[In, Out any](r *Registry, a Activity[In, Out], l ActivityLimits) {
	r.limitActivity(a.Name(), l)
}

func (r *Registry) limitActivity(name string, l ActivityLimits) {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := l.problem()
	if _, twice := r.limits[name]; twice {
		err = errors.New("its limits are set already")
	}
	if err != nil {
		r.errs = append(r.errs, fmt.Errorf("limit activity %q: %w", name, err))
	}
	r.limits[name] = l
}

func (l ActivityLimits) problem() error {
	for _, n := range []int{l.AtOnce, l.AtOncePerCluster, l.Rate.Count, l.RatePerCluster.Count} {
		if n < 0 {
			return fmt.Errorf("the limit %d is negative", n)
		}
	}
	for _, rate := range []Rate{l.Rate, l.RatePerCluster} {
		if rate.Count > 0 != (rate.Per > 0) {
			return fmt.Errorf("a rate of %d per %v; Count and Per must both be above 0, or both be 0", rate.Count, rate.Per)
		}
	}
	return nil
}

// Limits returns the limits of an activity.
func (r *Registry) Limits(activity string) ActivityLimits {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.limits[activity]
}

// checkBinding returns what is wrong with a binding, or nil. kind is what is bound.
func checkBinding[By any](r *Registry, kind, name string, fn function[By], taken bool) error {
	switch {
	case fn.call == nil:
		return fmt.Errorf("bind %s %q: the function is nil", kind, name)
	case taken:
		return fmt.Errorf("bind %s %q: the name is bound already; remove one of the two bindings, or rename one", kind, name)
	}
	if err := errors.Join(checkName(name), encodable(r, fn.in), encodable(r, fn.out)); err != nil {
		return fmt.Errorf("bind %s %q: %w", kind, name, err)
	}
	return nil
}

// checkName returns what is wrong with a durable name, or nil.
func checkName(name string) error {
	if name == "" {
		return errors.New("the name is empty")
	}
	return history.ValidateName(name)
}

// encodable returns why the codec cannot encode values of a type, or nil.
func encodable(r *Registry, t reflect.Type) error {
	var err error
	// A panic says nothing about the type: the program may never encode the zero value.
	guard.Run(func() { _, err = EncodePayload(r.codec, "", reflect.Zero(t).Interface()) }, nil)
	var unsupported *json.UnsupportedTypeError
	var hidden *hiddenError
	switch {
	case errors.As(err, &unsupported):
		return unsupported
	case errors.As(err, &hidden):
		return hidden
	case isCustom(r.codec):
		return nil
	}
	return fields.PlanOf(t).Problem()
}
