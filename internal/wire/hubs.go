package wire

import (
	"reflect"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/hubsettings"
)

// HubSettings reads the settings of a task hub. Whether it is being deleted is not part of m.
func HubSettings(m *reprisev1.TaskHubSettings) history.HubSettings {
	var s history.HubSettings
	for _, row := range hubsettings.Table {
		value := m.ProtoReflect().Get(fieldOfSetting(m, row)).Interface()
		if d, ok := value.(protoreflect.Message); ok {
			value = d.Interface().(*durationpb.Duration).AsDuration()
		}
		to := row.In(&s)
		to.Set(reflect.ValueOf(value).Convert(to.Type()))
	}
	return s
}

// FromHubSettings writes the settings of a task hub.
func FromHubSettings(s history.HubSettings) *reprisev1.TaskHubSettings {
	m := new(reprisev1.TaskHubSettings)
	for _, row := range hubsettings.Table {
		value := row.In(&s).Interface()
		switch v := value.(type) {
		case time.Duration:
			value = durationpb.New(v).ProtoReflect()
		case int:
			value = int64(v)
		}
		if !row.In(&s).IsZero() {
			m.ProtoReflect().Set(fieldOfSetting(m, row), protoreflect.ValueOf(value))
		}
	}
	protectHub(m)
	return m
}

func fieldOfSetting(m *reprisev1.TaskHubSettings, row hubsettings.Setting) protoreflect.FieldDescriptor {
	return m.ProtoReflect().Descriptor().Fields().ByTextName(row.Name)
}

// Canary reads a canary.
func Canary(m *reprisev1.Canary) history.Canary {
	return history.Canary{
		Release: m.GetRelease(), Percent: m.GetPercent(), AutoStop: m.GetAutoStop(), Since: Time(m.GetSince()), Stopped: Time(m.GetStopped()), Why: m.GetWhy(),
	}
}

// FromCanary writes a canary; nil for the zero value.
func FromCanary(c history.Canary) *reprisev1.Canary {
	if c == (history.Canary{}) {
		return nil
	}
	return &reprisev1.Canary{Release: c.Release, Percent: c.Percent, AutoStop: c.AutoStop, Since: FromTime(c.Since), Stopped: FromTime(c.Stopped), Why: c.Why}
}

// Releases reads the releases of a task hub.
func Releases(m *reprisev1.ListReleasesResponse) history.Releases {
	r := history.Releases{Canary: Canary(m.GetCanary()), AtLeast: m.GetAtLeast(), All: []history.ReleaseUse{}}
	for _, u := range m.GetReleases() {
		r.All = append(r.All, history.ReleaseUse{
			Release: u.GetRelease(), Workers: int(u.GetWorkers()), Open: u.GetOpen(), Recent: u.GetRecent(), Failed: u.GetFailed(), Needed: u.GetNeeded(),
			Withdrawn: u.GetWithdrawn(),
		})
	}
	return r
}

// FromReleases writes the releases of a task hub.
func FromReleases(r history.Releases) *reprisev1.ListReleasesResponse {
	m := &reprisev1.ListReleasesResponse{Canary: FromCanary(r.Canary), AtLeast: r.AtLeast}
	for _, u := range r.All {
		m.Releases = append(m.Releases, &reprisev1.ReleaseUse{
			Release: u.Release, Workers: int64(u.Workers), Open: u.Open, Recent: u.Recent, Failed: u.Failed, Needed: u.Needed, Withdrawn: u.Withdrawn,
		})
	}
	return m
}
