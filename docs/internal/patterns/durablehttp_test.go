//go:build long

package patterns

import (
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/durablehttp"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

func postJob(o *reprise.Orchestration, job []byte) (int, error) {
	resp, err := durablehttp.Call(o, durablehttp.Request{
		Method: "POST", URL: "https://jobs.example.com/v1/jobs", Body: job, TokenSource: "jobs",
	})
	return resp.Status, err
}

func TestDurableHTTP(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		x.World() // answers in memory, whatever the host
		_, ok := exploretest.Execute(x, exploretest.Program(x, postJob), []byte("render"))
		x.Sequence(ok, "/v1/jobs render")
	})
}
