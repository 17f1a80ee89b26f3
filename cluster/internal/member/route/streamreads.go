package route

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// The requests that read streams.
var (
	ReadStream = declareUnstored(request[api.StreamRequest, api.StreamPage]{
		method:   "stream/read",
		instance: func(q api.StreamRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).ReadStream,
	})
	Streams = declareUnstored(request[api.StreamsRequest, []history.StreamInfo]{
		method:   "stream/list",
		instance: func(q api.StreamsRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Streams,
	})
)
