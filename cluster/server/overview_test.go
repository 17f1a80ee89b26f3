//go:build long

package server

import (
	"context"

	"github.com/reprise-run/reprise/history"
)

// The tests of permissions send empty requests. These two are valid, so they reach the backend.

func (*fake) Overview(context.Context, history.TaskHub) (history.Overview, error) {
	return history.Overview{}, nil
}

func (*fake) Workers(context.Context, history.TaskHub) ([]history.Worker, error) { return nil, nil }

func (*fake) CodeInUse(context.Context, history.TaskHub) ([]history.CodeUse, error) { return nil, nil }
