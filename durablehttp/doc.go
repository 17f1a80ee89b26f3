// Package durablehttp calls HTTP endpoints from orchestrators.
//
//	resp, err := durablehttp.Call(o, durablehttp.Request{
//		Method: "POST", URL: "https://jobs.example.com/v1/jobs", Body: job, TokenSource: "jobs",
//	})
//
// A node sends requests only to the hosts that it allows:
//
//	err := durablehttp.Bind(registry, durablehttp.Config{
//		AllowedHosts: []string{"jobs.example.com"},
//		TokenSources: map[string]durablehttp.TokenSource{"jobs": durablehttp.Bearer(jobsToken, "jobs.example.com")},
//	})
//
// The request is an activity: it is sent at least once, and its response is recorded exactly
// once. The call repeats the request after a status such as 503. After the status 202 with a
// Location, it polls the Location until the operation has ended, even if that takes days. The
// waits are durable timers.
//
// A [Request] belongs to the orchestrator and is kept in the history, except secrets. A
// [Config] belongs to a node: allowed hosts and addresses, certificates and credentials. The
// node checks the address of each connection, so redirects and DNS cannot bypass the rules.
//
// docs/develop/durable-http.md has all rules.
package durablehttp
