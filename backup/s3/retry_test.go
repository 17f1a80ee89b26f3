//go:build long

package s3_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/backup/s3"
	"github.com/reprise-run/reprise/internal/storeretry"
	"github.com/reprise-run/reprise/internal/testing/silence"
)

// Each refusal lasts until the library has given up, and the store says that it retries.
func TestRefusals(t *testing.T) {
	defer func(usual int) { minio.MaxRetry = usual }(minio.MaxRetry)
	minio.MaxRetry = 1
	for _, c := range []struct {
		status             int
		code               string
		retried, immutable bool
	}{
		{503, "SlowDown", true, false},
		{500, "InternalError", true, false},
		{503, "", false, false}, // a proxy does not find the host
		{403, "InvalidAccessKeyId", false, false},
		{403, "RetentionPolicyNotMet", false, true},
		{403, "ObjectUnderActiveHold", false, true},
		{409, "ObjectLockedByBucketPolicy", false, true},
		{403, "RetentionRuleViolation", false, true},
		{409, "FileImmutable", false, true},
		{400, "ExpiredToken", false, false}, // nothing renews the key in a variable
	} {
		var over atomic.Bool
		serve(t, before(func(w http.ResponseWriter, _ *http.Request) bool {
			switch {
			case over.Load():
				return false
			case c.code == "":
				http.Error(w, "<html></html>", c.status)
			default:
				refuse(w, c.status, c.code)
			}
			return true
		}))
		s := open(t, "s3://b-1")
		for i, request := range []func(context.Context) error{
			func(ctx context.Context) error { return s.Put(ctx, "a", []byte("a")) },
			func(ctx context.Context) error { _, err := s.Get(ctx, "a", 0, 1); return err },
			func(ctx context.Context) error { _, err := list(ctx, s); return err },
			func(ctx context.Context) error { return s.Delete(ctx, "a") },
		} {
			over.Store(false)
			err := request(storeretry.WithListener(t.Context(), func(error) { over.Store(true) }))
			if (err == nil) != c.retried || over.Load() != c.retried || errors.Is(err, backup.ErrImmutable) != c.immutable {
				t.Errorf("%+v, request %d: %v", c, i, err)
			}
		}
	}
}

func TestSilentConnection(t *testing.T) {
	serve(t, asItIs) // only for the variables
	silence.Run(t, func(network *http.Transport) (silence.Store, error) {
		return s3.OpenWith("s3://b-1", func(bool) (*http.Transport, error) { return network, nil })
	})
}
