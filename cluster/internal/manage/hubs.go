package manage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/admission"
	"github.com/reprise-run/reprise/cluster/internal/archive"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/agekeys"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// Hubs reads and changes task hubs: their settings, and which releases of their workers get work.
type Hubs struct {
	runs  *Runs
	flow  *Flow
	admin *Admin

	log         *slog.Logger
	clock       func() time.Time
	layouts     *local.Layouts
	changed     *local.Broadcast
	router      *route.Router
	control     *control.Control
	hosts       *dispatch.Hosts
	directory   *workers.Directory
	goIndex     *rollout.Index
	openArchive func(address string) (archive.Put, error)
}

// ErrHubRefused: of [Hubs.SetTaskHub]: too many task hubs have settings, or this one is being deleted.
var ErrHubRefused = api.Errorf(api.CodeRefused, "settings refused")

// TaskHub returns a task hub. Errors: ErrUnavailable.
func (hs *Hubs) TaskHub(ctx context.Context, name history.TaskHub) (api.TaskHub, error) {
	_ = hs.admin.fetchNewestLayout(ctx) // without a leader, nobody can change settings, and those here must do
	l := hs.layouts.Current()
	if l == nil {
		return api.TaskHub{}, fmt.Errorf("read task hub %q: %w: %w", name, rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	counts, err := hs.router.CountHubs(ctx, l, name)
	return hs.describeHub(l, name, counts[name]), err
}

func (hs *Hubs) describeHub(l *layout.Layout, name history.TaskHub, count api.HubCount) api.TaskHub {
	_, own := l.Hubs[name]
	return api.TaskHub{Name: name, Own: own, Settings: hs.layouts.Hub(name), Open: count.Open, Ended: count.Ended, Bytes: count.Bytes}
}

// TaskHubs returns all task hubs that have orchestrations or settings of their own. The first one has
// no name. Errors: ErrUnavailable.
func (hs *Hubs) TaskHubs(ctx context.Context) ([]api.TaskHub, error) {
	_ = hs.admin.fetchNewestLayout(ctx) // as for TaskHub
	l := hs.layouts.Current()
	if l == nil {
		return nil, fmt.Errorf("list task hubs: %w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	counts, err := hs.router.CountHubs(ctx, l, "")
	if err != nil {
		return nil, err
	}
	for name := range l.Hubs {
		if _, ok := counts[name]; !ok { // also those without orchestrations
			counts[name] = api.HubCount{}
		}
	}
	delete(counts, jobs.Hub) // clients cannot name it
	hubs := []api.TaskHub{{Settings: l.OtherHubs}}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		hubs = append(hubs, hs.describeHub(l, name, counts[name]))
	}
	return hubs, nil
}

// SetTaskHub replaces the settings of a task hub; nil: from now on, it has those of all others. If fields
// are given, only these change. The empty name stands for all task hubs without settings of their own. It
// returns when the change is committed. Errors: ErrHubRefused, [api.ErrInvalid],
// ErrUnavailable.
func (hs *Hubs) SetTaskHub(ctx context.Context, name history.TaskHub, settings *history.HubSettings, fields ...history.HubField) error {
	if name != "" {
		if err := history.ValidateTaskHub(name); err != nil {
			return err
		}
	}
	if name == jobs.Hub {
		return fmt.Errorf("%w: the task hub %q belongs to the cluster", api.ErrInvalid, name)
	}
	if settings == nil && len(fields) > 0 {
		return fmt.Errorf("%w: the request names fields, but has no settings; send empty settings to clear these fields", api.ErrInvalid)
	}
	if settings != nil {
		if err := settings.Check(); err != nil {
			return fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
		if settings.AcceptPlain {
			if err := hs.checkAllKeepAcceptPlain(ctx); err != nil {
				return err
			}
		}
		if err := hs.checkArchive(settings.Archive); err != nil {
			return err
		}
		if err := checkArchiveKeys(settings.EncryptTo); err != nil {
			return err
		}
		if _, err := settings.With(*settings, fields...); err != nil { // so each field exists
			return fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
		if err := hs.checkPlainArchive(ctx, name, *settings, fields); err != nil {
			return err
		}
	}
	return hs.changeHub(ctx, name, func(to peer.NodeID, cluster string) error {
		return hs.control.AskToSetHub(ctx, to, cluster, name, settings, fields)
	})
}

// changeHub asks the leader of the system group for a change of a task hub.
func (hs *Hubs) changeHub(ctx context.Context, name history.TaskHub, ask func(to peer.NodeID, cluster string) error) error {
	return hs.admin.atSystemLeader(ctx, func(to peer.NodeID, d api.Cluster) error {
		if err := ask(to, d.ID); errors.Is(err, api.ErrFrozen) {
			return fmt.Errorf("set task hub %q: %w", name, err)
		} else if err != nil {
			is := ErrHubRefused
			if isTransient(err) || ctx.Err() != nil {
				is = rpc.ErrUnavailable
			}
			return fmt.Errorf("%w: set task hub %q by way of %s: %w", is, name, to, err)
		}
		// Whoever asks this node next sees the new settings.
		if err := hs.control.Joiner.FetchLayout(ctx, to); err != nil {
			return fmt.Errorf("%w: set task hub %q, and could not learn that from %s: %w", rpc.ErrUnavailable, name, to, err)
		}
		return nil
	})
}

// A task hub is deleted in two steps. First its settings say so. Then the leader of each partition ends
// and deletes everything in it, and clients can start nothing there. When nothing is left, the leader of
// the system group drops the settings.

// DeleteTaskHub ends and deletes everything in a task hub. It returns when that is committed, and the
// cluster does it afterwards. [api.TaskHub].Settings.Deleted is set until it is done. Errors: as for
// [Hubs.SetTaskHub].
func (hs *Hubs) DeleteTaskHub(ctx context.Context, name history.TaskHub) error {
	if name == "" {
		return fmt.Errorf("%w: delete a task hub: it has no name", api.ErrInvalid)
	}
	return hs.SetTaskHub(ctx, name, &history.HubSettings{Deleted: true})
}

// deletedPause is how often the leader of the system group looks whether task hubs are empty.
const deletedPause = 2 * time.Second

// ForgetDeletedHubs drops the settings of deleted task hubs that are empty, while this node leads the
// system group. It looks twice, because a message may be on its way from one partition to another.
func (hs *Hubs) ForgetDeletedHubs(ctx context.Context) {
	empty := make(map[history.TaskHub]bool) // at the last look
	for {
		changed := hs.changed.Wait()
		hubs := hs.layouts.DeletedHubs()
		if len(hubs) == 0 {
			select {
			case <-ctx.Done():
				return
			case <-changed:
			}
			continue
		}
		if !chans.Sleep(ctx, deletedPause) {
			return
		}
		if !hs.control.System.Leads() {
			clear(empty)
			continue
		}
		for _, hub := range hubs {
			was := empty[hub]
			if empty[hub] = hs.isEmpty(ctx, hub); !was || !empty[hub] {
				continue
			}
			_, err := hs.control.System.Change(ctx, func(l *layout.Layout) *layout.Layout { return l.WithoutDeletedHub(hub) })
			if err == nil {
				hs.log.Info("deleted a task hub", "hub", hub)
				delete(empty, hub)
			}
		}
	}
}

// isEmpty reports whether nothing is left in a task hub. After an upgrade, it is not known for a while.
func (hs *Hubs) isEmpty(ctx context.Context, hub history.TaskHub) bool {
	ctx, cancel := context.WithTimeout(ctx, admission.Patience)
	defer cancel()
	counts, err := hs.runs.CountInstances(ctx, CountQuery{Hub: hub})
	if err != nil || counts.Incomplete || counts.Groups[""] > 0 {
		return false
	}
	entities, err := hs.runs.Entities(ctx, EntitiesQuery{Hub: hub, Transient: true, Limit: 1})
	if err != nil || len(entities.Entities) > 0 || !hs.flow.hasNoQueues(ctx, hub) || !hs.flow.hasNoLimiters(ctx, hub) {
		return false
	}
	for _, events := range []bool{false, true} {
		failed, err := hs.runs.FailedSignals(ctx, FailedSignalsQuery{Hub: hub, Events: events})
		if err != nil || len(failed.Signals) > 0 {
			return false
		}
	}
	sizes, err := hs.router.CountHubs(ctx, hs.layouts.Current(), hub) // only these tell of the marks of used IDs
	return err == nil && sizes[hub].Bytes == 0
}

const (
	// emptyTimeout is how long a node tries to empty a task hub.
	emptyTimeout = time.Minute
	// emptyRest lets the leaders do other work between two steps.
	emptyRest = 10 * time.Millisecond
	// emptyPause is how long a task hub must stay empty, because a message may be on its way from one
	// partition to another.
	emptyPause = 200 * time.Millisecond
)

// EmptyTaskHub ends and deletes everything in a task hub, and returns when nothing is left. Unlike
// [Hubs.DeleteTaskHub], it leaves the settings alone. So every node accepts new instances at once, and
// nothing more is deleted after the call. Errors: [rpc.ErrUnavailable], and the context's.
func (hs *Hubs) EmptyTaskHub(ctx context.Context, hub history.TaskHub) error {
	ctx, cancel := context.WithTimeout(ctx, emptyTimeout)
	defer cancel()
	for wasEmpty := false; ; {
		done, err := hs.emptySome(ctx, hub)
		if err != nil {
			return err
		}
		empty := done == 0 && hs.isEmpty(ctx, hub)
		if empty && wasEmpty {
			return nil
		}
		wasEmpty = empty
		pause := emptyRest
		if done == 0 {
			pause = emptyPause
		}
		if !chans.Sleep(ctx, pause) {
			return fmt.Errorf("%w: instances are left; stop the clients and try again, or use \"reprise hub delete\"", ctx.Err())
		}
	}
}

// emptySome ends or deletes some instances in each partition, and returns how many.
func (hs *Hubs) emptySome(ctx context.Context, hub history.TaskHub) (int64, error) {
	parts, err := hs.runs.partitions()
	if err != nil {
		return 0, err
	}
	var all atomic.Int64
	err = route.InParallel(len(parts), func(i int) error {
		done, err := route.EmptySome.Read(ctx, hs.router, api.EmptyRequest{Partition: parts[i].ID, Hub: hub})
		if err != nil {
			return fmt.Errorf("delete instances of partition %d: %w", parts[i].ID, err)
		}
		all.Add(done)
		return nil
	})
	return all.Load(), err
}

// checkArchive checks [history.HubSettings].Archive.
func (hs *Hubs) checkArchive(place string) error {
	if !archive.InStore(place) {
		return nil
	}
	if _, err := hs.openArchive(place); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return nil
}

// checkPlainArchive refuses a change that would leave an archive without keys, unless its caller has chosen that.
func (hs *Hubs) checkPlainArchive(ctx context.Context, name history.TaskHub, next history.HubSettings, fields []history.HubField) error {
	named := slices.Contains(fields, history.HubArchive) || slices.Contains(fields, history.HubEncryptTo)
	if next.PlainArchive || !named && (len(fields) > 0 || next.Archive == "") {
		return nil
	}
	_ = hs.admin.fetchNewestLayout(ctx) // as for TaskHub
	before := hs.layouts.Hub(name)
	if named {
		next, _ = before.With(next, fields...) // the fields are checked
	}
	if next.ExposesArchive(before) {
		return fmt.Errorf("%w: whoever can read an archive without keys sees all inputs and results; "+
			"give it a public key of age (EncryptTo, or --encrypt-to), or choose that risk (PlainArchive, or --plain)", api.ErrInvalid)
	}
	return nil
}

// checkHubChange refuses a request that does not say clearly what it changes.
func checkHubChange(r api.SetTaskHubParams) error {
	switch {
	case r.Others == (r.TaskHub != ""):
		return fmt.Errorf("%w: give either taskHub or others", api.ErrInvalid)
	case r.Reset == (r.Settings != nil):
		return fmt.Errorf("%w: give either settings or reset", api.ErrInvalid)
	case !r.Reset && hasUnnamedSettings(r):
		return fmt.Errorf("%w: settings has a value that fields does not name; name it, or leave it out", api.ErrInvalid)
	}
	return nil
}

// settingsAround returns the settings before and after a change that has passed [checkHubChange].
func (hs *Hubs) settingsAround(ctx context.Context, r api.SetTaskHubParams) (before, next history.HubSettings, err error) {
	if err := hs.router.AwaitLayout(ctx); err != nil {
		return before, next, err
	}
	_ = hs.admin.fetchNewestLayout(ctx) // as for TaskHub
	before, next = hs.layouts.Hub(r.TaskHub), hs.layouts.Current().OtherHubs
	switch {
	case r.Reset && r.Others:
		next = history.HubSettings{}
	case r.Reset:
	case len(r.Fields) == 0:
		next = history.HubSettings(*r.Settings)
	default:
		if next, err = before.With(history.HubSettings(*r.Settings), r.Fields...); err != nil {
			return before, next, fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
	}
	return before, next, nil
}

// checkLosses refuses a change after which a task hub keeps less, unless its caller has chosen that.
func (hs *Hubs) checkLosses(ctx context.Context, r api.SetTaskHubParams) error {
	if r.KeepLess {
		return nil
	}
	before, next, err := hs.settingsAround(ctx, r)
	if err != nil {
		return err
	}
	if losses := next.Losses(before); len(losses) > 0 {
		return fmt.Errorf("%w: it would %s; times are nanoseconds, and without fields all settings are replaced; set keepLess if you mean that",
			ErrUnconfirmed, strings.Join(losses, ", and "))
	}
	return nil
}

// checkArchiveKeys checks [history.HubSettings].EncryptTo.
func checkArchiveKeys(encryptTo string) error {
	if encryptTo == "" {
		return nil
	}
	keys, err := agekeys.ParseRecipients(strings.Fields(encryptTo))
	if err == nil && len(keys.Names) == 0 {
		err = errors.New("there are only spaces")
	}
	if err != nil {
		return fmt.Errorf("%w: keys of the archive: %w", api.ErrInvalid, err)
	}
	return nil
}

// hubNames returns the names of [Hubs.TaskHubs].
func (hs *Hubs) hubNames(ctx context.Context) (names []history.TaskHub, err error) {
	hubs, err := hs.TaskHubs(ctx)
	for _, hub := range hubs {
		names = append(names, hub.Name)
	}
	return names, err
}

// checkAllKeepAcceptPlain returns an error if a node would drop that setting. It does not wait for the format level: that
// rises by itself, and webhooks would be refused until somebody notices. The previous release ignores the setting.
func (hs *Hubs) checkAllKeepAcceptPlain(ctx context.Context) error {
	if hs.layouts.FormatLevel() >= dispatch.AcceptPlainLevel {
		return nil
	}
	d, err := hs.admin.Describe(ctx)
	if err == nil && (max(d.FormatLevel, d.NextFormatLevel) < dispatch.AcceptPlainLevel || len(d.UpgradeWaitsFor) > 0) {
		return fmt.Errorf("%w: the setting accept-plain needs all nodes to be up with release 0.7; until then, each task hub accepts plain payloads", local.ErrNeedsUpgrade)
	}
	return err
}
