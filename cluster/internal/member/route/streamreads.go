package route

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// The requests that read streams.
var (
	ReadStream = declare(request[api.StreamRequest, api.StreamPage]{
		method:   "stream/read",
		instance: func(q api.StreamRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).ReadStream,
	})
	Streams = declare(request[api.StreamsRequest, []history.StreamInfo]{
		method:   "stream/list",
		instance: func(q api.StreamsRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Streams,
	})
)
