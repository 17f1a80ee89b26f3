package manage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
)

// admitted returns the context of a call by ann, who has a role in the task hub shop.
func admitted(t *testing.T, role string) context.Context {
	token, hash := access.NewToken()
	file := filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "callers:\n- {name: ann, token: %q, roles: {shop: %s, other: administer}}\n", hash, role), 0o600); err != nil {
		t.Fatal(err)
	}
	control, err := access.Open(access.Config{File: file, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, admission, err := control.Admit(t.Context(), access.Call{Needs: api.Reader, TaskHub: "shop", Credentials: access.Credentials{Token: token}})
	t.Cleanup(func() { admission.End("ok", api.Subject{}) })
	if err != nil {
		t.Fatal(err)
	}
	return ctx
}

var inShop = api.Call{Hub: "shop", Run: "x1", Identity: api.RequestIdentity{ID: "r1", Sent: time.Unix(5, 0)}}

func TestPreviewsKnowTheRole(t *testing.T) {
	for role, want := range map[string]int{"read": len(history.JobActions()), "operate": 1, "administer": 0} {
		ctx, refused := admitted(t, role), 0
		for _, action := range history.JobActions() {
			if p, _ := forCaller(ctx, inShop, action)(history.Preview{}, nil); strings.Contains(p.Refusal, "role "+api.NeedOf(action).Role.String()) {
				refused++
			}
		}
		if refused != want {
			t.Errorf("%s: %d refusals, want %d", role, refused, want)
		}
	}
	if text := missingRole(t.Context(), inShop, history.Purge); text != "" {
		t.Errorf("without access control: %s", text)
	}
}

// A job remembers who started it. It covers sub-orchestrations by default, and expecting none is an expectation.
func TestJobRequest(t *testing.T) {
	r := jobRequest(admitted(t, "operate"), inShop, api.JobParams{Change: history.Change{Action: history.Terminate}, Expected: new(int64)})
	if r.Caller != "ann" || r.ID != "r1" || r.Hub != "shop" || !r.Change.Recursive || r.Expected != -1 || r.Confirmed {
		t.Errorf("%+v", r)
	}
}

func TestJobsNeedConsent(t *testing.T) {
	for text, want := range map[string]error{
		`{"action":"purge"}`: ErrUnconfirmed,
		`{"action":"purge","filter":{"status":[],"tags":{},"created":{}}}`: ErrUnconfirmed,
		`{"action":"purge","all":true}`:                                    nil,
		`{"action":"purge","filter":{"status":["failed"]}}`:                nil,
	} {
		p, err := api.StartJob.DecodeRequest([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if err := checkConsent(p.(api.JobParams)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", text, err, want)
		}
	}
}

func TestResolveRequest(t *testing.T) {
	of := func(task int32) api.PendingActivity {
		return api.PendingActivity{Instance: inShop.Instance("i"), Run: "x1", TaskID: task}
	}
	for text, want := range map[string]*api.ResolveRequest{
		`{"instanceId":"i","taskId":0,"result":7}`: {Activity: of(0), Result: history.Payload("7"), Identity: inShop.Identity},
		`{"instanceId":"i","failure":{"message":"no"}}`: {
			Activity: of(history.NoID), Failure: &history.Failure{Message: "no"}, Identity: inShop.Identity,
		},
		`{"instanceId":"i","taskId":3,"result":7,"failure":{"message":"no"}}`: nil,
		`{"instanceId":"i","taskId":3,"noResult":true}`:                       {Activity: of(3), Identity: inShop.Identity},
		`{"instanceId":"i","taskId":3,"failure":null}`:                        nil,
		`{"instanceId":"@e@1","taskId":3,"result":7}`:                         nil,
	} {
		p, err := api.ResolveActivity.DecodeRequest([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		got, err := resolveRequest(inShop, p.(api.ResolveParams))
		if want == nil && !errors.Is(err, api.ErrInvalid) || want != nil && (err != nil || !reflect.DeepEqual(got, *want)) {
			t.Errorf("%s: %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestRepeatedRequestGetsTheSameNewID(t *testing.T) {
	other := inShop
	other.Identity.ID = "r2"
	again := inShop
	again.Identity.Sent = time.Unix(9, 0)
	if id := copyID(inShop, "a"); id != copyID(again, "a") || id == copyID(inShop, "b") || id == copyID(other, "a") {
		t.Errorf("%q must depend on the instance and the ID of the request, and on nothing else", id)
	}
}
