//go:build long

package temporal

// The functions of the page, for the tests of package patterns.
var (
	ApproveFunc          = approve
	CollectFunc          = collect
	PlaceAllFunc         = placeAll
	DownloadFunc         = download
	PublishFunc          = publish
	PublishSomewhereFunc = publishSomewhere
	SubscribeFunc        = subscribe
	ScheduleExportFunc   = scheduleExport
	BindScriptsFunc      = bindScripts
	InterpretFunc        = interpret
)

// Host returns the label of this process.
func Host() string { return host }
