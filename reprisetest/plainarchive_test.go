//go:build long

package reprisetest_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"filippo.io/age"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func TestArchiveNeedsKeysOrAChoice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		//lint:ignore SA1019 most users have keys of this kind
		key, err := age.GenerateX25519Identity()
		wantKinds(t, err, nil)
		c := reprisetest.Start(t, reprise.NewRegistry()).Client()
		place, keys := []history.HubField{history.HubArchive}, []history.HubField{history.HubEncryptTo}
		for i, step := range []struct {
			settings history.HubSettings
			fields   []history.HubField
			want     error
		}{
			{history.HubSettings{Archive: "/a"}, nil, client.ErrInvalid},
			{history.HubSettings{Archive: "/a"}, place, client.ErrInvalid},
			{history.HubSettings{Archive: "/a", EncryptTo: key.Recipient().String()}, place, client.ErrInvalid},
			{history.HubSettings{Archive: "/a", EncryptTo: key.Recipient().String()}, nil, nil},
			{history.HubSettings{Archive: "/b"}, place, nil},
			{history.HubSettings{Archive: "/b"}, nil, client.ErrInvalid},
			{history.HubSettings{}, keys, client.ErrInvalid},
			{history.HubSettings{PlainArchive: true}, keys, nil},
			{history.HubSettings{Archive: "/b", KeepExecutions: 1}, nil, nil}, // a plain archive goes on
			{history.HubSettings{Archive: "/c"}, place, client.ErrInvalid},
			{history.HubSettings{}, nil, nil},
		} {
			if err := c.SetTaskHub(t.Context(), "orders", &step.settings, step.fields...); !errors.Is(err, step.want) {
				t.Errorf("step %d: got %v, want %v", i, err, step.want)
			}
		}
	})
}
