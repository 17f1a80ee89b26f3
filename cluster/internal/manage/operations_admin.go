package manage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/certs"
)

func (m *Rooms) bindHubs(h api.Handlers) {
	api.Bind(h, api.GetTaskHub, func(ctx context.Context, c api.Call, _ api.None) (api.TaskHub, error) {
		return m.Hubs.TaskHub(ctx, c.Hub)
	})
	api.Bind(h, api.ListTaskHubs, func(ctx context.Context, _ api.Call, _ api.None) (api.TaskHubList, error) {
		all, err := m.Hubs.TaskHubs(ctx)
		return api.TaskHubList{TaskHubs: all}, err
	})
	bindChange(h, api.SetTaskHub, func(ctx context.Context, _ api.Call, r api.SetTaskHubParams) error {
		if err := checkHubChange(r); err != nil {
			return err
		}
		if err := m.Hubs.checkLosses(ctx, r); err != nil {
			return err
		}
		if r.Reset {
			return m.Hubs.SetTaskHub(ctx, r.TaskHub, nil, r.Fields...)
		}
		settings := history.HubSettings(*r.Settings)
		settings.Deleted, settings.Canary, settings.PlainArchive = false, history.Canary{}, r.PlainArchive
		return m.Hubs.SetTaskHub(ctx, r.TaskHub, &settings, r.Fields...)
	})
	api.Bind(h, api.PreviewTaskHub, func(ctx context.Context, _ api.Call, r api.SetTaskHubParams) (api.TaskHubPreview, error) {
		return m.Hubs.previewChange(ctx, r)
	})
	bindChange(h, api.DeleteTaskHub, func(ctx context.Context, _ api.Call, r api.TaskHubName) error {
		return m.Hubs.DeleteTaskHub(ctx, r.TaskHub)
	})
}

// hasUnnamedSettings reports whether a request has a setting that would not count, because its fields leave it out.
func hasUnnamedSettings(r api.SetTaskHubParams) bool {
	rest, err := history.HubSettings(*r.Settings).With(history.HubSettings{}, r.Fields...) // an unknown field is refused later
	rest.Deleted, rest.Canary = false, history.Canary{}
	return len(r.Fields) > 0 && err == nil && rest != history.HubSettings{}
}

func (m *Rooms) bindReleases(h api.Handlers) {
	api.Bind(h, api.ListReleases, func(ctx context.Context, c api.Call, _ api.None) (history.Releases, error) {
		r, err := m.Hubs.Releases(ctx, c.Hub)
		r.All = notNull(r.All)
		return r, err
	})
	api.Bind(h, api.SetCanary, func(ctx context.Context, c api.Call, r api.CanaryParams) (api.CanaryChange, error) {
		return m.Hubs.changeCanary(ctx, c.Hub, r)
	})
	bindChange(h, api.EndCanary, func(ctx context.Context, c api.Call, _ api.None) error {
		return m.Hubs.SetCanary(ctx, c.Hub, history.Canary{})
	})
	bindChange(h, api.WithdrawRelease, func(ctx context.Context, c api.Call, r api.ReleaseName) error {
		return m.Hubs.WithdrawRelease(ctx, c.Hub, r.Release, false)
	})
	bindChange(h, api.ReadmitRelease, func(ctx context.Context, c api.Call, r api.ReleaseName) error {
		return m.Hubs.WithdrawRelease(ctx, c.Hub, r.Release, true)
	})
	bindChange(h, api.MoveRuns, func(ctx context.Context, c api.Call, r api.ReleaseName) error {
		return m.Hubs.MoveRuns(ctx, c.Hub, r.Release)
	})
}

// createWait is how long [api.CreateCluster] waits for a cluster. Then the caller learns what is missing.
const createWait = 2 * time.Second

func (m *Rooms) bindCluster(h api.Handlers) {
	api.Bind(h, api.DescribeCluster, func(ctx context.Context, _ api.Call, _ api.None) (api.Cluster, error) {
		d, err := m.Admin.Describe(ctx)
		return d.WithLosses(), err
	})
	api.Bind(h, api.SafeToStop, func(ctx context.Context, _ api.Call, q api.SafeToStopParams) (cost api.StopCost, err error) {
		switch {
		case q.Zone == "":
			cost, err = m.Admin.SafeToStopNodes(ctx, q.Nodes...)
		case len(q.Nodes) == 0:
			cost, err = m.Admin.SafeToStopZone(ctx, q.Zone)
		default:
			err = fmt.Errorf("%w: give either nodes or a zone", api.ErrInvalid)
		}
		cost.Partitions, cost.Code = notNull(cost.Partitions), notNull(cost.Code)
		return cost, err
	})
	api.Bind(h, api.CreateCluster, func(ctx context.Context, _ api.Call, r api.CreateClusterParams) (api.Creation, error) {
		ctx, cancel := context.WithTimeout(ctx, createWait)
		defer cancel()
		c, err := m.Admin.CreateCluster(ctx, r.Nodes)
		if errors.Is(err, context.DeadlineExceeded) {
			err = nil
		}
		return c, err
	})
	api.Bind(h, api.UpgradeCluster, func(ctx context.Context, _ api.Call, _ api.None) (api.Upgraded, error) {
		level, err := m.Admin.UpgradeCluster(ctx)
		return api.Upgraded{FormatLevel: level}, err
	})
	api.Bind(h, api.FreezeCluster, func(ctx context.Context, _ api.Call, _ api.None) (api.LayoutVersion, error) {
		return layoutVersion(m.Admin.BeginFreeze(ctx))
	})
	api.Bind(h, api.DescribeFreeze, func(ctx context.Context, _ api.Call, v api.LayoutVersion) (api.FreezeProgress, error) {
		waitsFor, err := m.Admin.FreezeWaitsFor(ctx, v.Layout)
		return api.FreezeProgress{WaitsFor: waitsFor}, err
	})
	bindChange(h, api.ThawCluster, func(ctx context.Context, _ api.Call, _ api.None) error { return m.Admin.ThawCluster(ctx) })
	bindChange(h, api.ResumeCluster, func(ctx context.Context, _ api.Call, _ api.None) error { return m.Admin.ResumeCluster(ctx) })
}

func layoutVersion(version uint64, err error) (api.LayoutVersion, error) {
	return api.LayoutVersion{Layout: version}, err
}

func (m *Rooms) bindNodes(h api.Handlers) {
	api.Bind(h, api.DrainNode, func(ctx context.Context, _ api.Call, r api.NodeName) (api.LayoutVersion, error) {
		return layoutVersion(m.Admin.DrainNode(ctx, r.Node))
	})
	api.Bind(h, api.UndoDrain, func(ctx context.Context, _ api.Call, r api.NodeName) (api.LayoutVersion, error) {
		return layoutVersion(m.Admin.UndoDrain(ctx, r.Node))
	})
	api.Bind(h, api.CompactNode, func(ctx context.Context, _ api.Call, r api.NodeName) (api.Compacted, error) {
		done, err := m.Admin.CompactNode(ctx, r.Node)
		return api.Compacted(done), err // between nodes, the fields have other names
	})
	bindChange(h, api.ReplaceReplicas, func(ctx context.Context, _ api.Call, r api.NodeName) error {
		return m.Admin.ReplaceReplicas(ctx, r.Node)
	})
	bindChange(h, api.RemoveNode, func(ctx context.Context, _ api.Call, r api.RemoveNodeParams) error {
		return m.Admin.RemoveNode(ctx, r.Node, r.Force)
	})
}

func (m *Rooms) bindRevocations(h api.Handlers) {
	api.Bind(h, api.RevokeNode, func(ctx context.Context, _ api.Call, r api.RemoveNodeParams) (done api.Revoked, err error) {
		done.Untold, done.Pending, err = m.Admin.RevokeNode(ctx, r.Node, r.Force)
		return done, err
	})
	for op, undo := range map[api.Op[api.Certificate, api.Revoked]]bool{api.RevokeCertificate: false, api.UndoRevocation: true} {
		api.Bind(h, op, func(ctx context.Context, _ api.Call, c api.Certificate) (done api.Revoked, err error) {
			done.Untold, err = m.Admin.RevokeCertificate(ctx, certs.Target(c), undo)
			return done, err
		})
	}
	api.Bind(h, api.ListRevocations, func(ctx context.Context, _ api.Call, _ api.None) (api.RevocationList, error) {
		r, err := m.Admin.Revocations(ctx)
		all := []api.Revocation{}
		for _, name := range slices.Sorted(maps.Keys(r.Nodes)) {
			all = append(all, api.Revocation{Node: name, Before: r.Nodes[name].Before.UTC(), Time: r.Nodes[name].At.UTC()})
		}
		for _, key := range slices.Sorted(maps.Keys(r.Keys)) {
			all = append(all, api.Revocation{Key: key, Subject: r.Keys[key].Subject, Time: r.Keys[key].At.UTC()})
		}
		return api.RevocationList{Revocations: all}, err
	})
}
