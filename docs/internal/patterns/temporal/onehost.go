//go:build long

package temporal

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/reprise-run/reprise"
)

var host = rand.Text() // new in each process, because a restart may lose the files

type File struct{ Host, Path string }

var (
	Publish  = reprise.NewOrchestrator[string, string]("video.publish")
	Download = reprise.NewActivity[string, File]("video.download")
	Encode   = reprise.NewActivity[File, File]("video.encode", reprise.Timeout(time.Hour)) // above the default
	Upload   = reprise.NewActivity[File, string]("video.upload")
)

func download(ctx context.Context, url string) (File, error) {
	path := "/tmp/" + rand.Text() // fetch the URL into this file
	return File{host, path}, nil
}

func publish(o *reprise.Orchestration, url string) (string, error) {
	file, err := Download.Call(o, url) // on any host
	if err != nil {
		return "", err
	}
	there := []reprise.ActivityOption{reprise.OnNodes("host=" + file.Host), reprise.ScheduleToStart(time.Minute)}
	if file, err = Encode.Call(o, file, there...); err != nil {
		return "", err
	}
	return Upload.Call(o, file, there...)
}

func publishSomewhere(o *reprise.Orchestration, url string) (string, error) {
	return Publish.Call(o, url, reprise.Retry(3, time.Second)) // begins again with the download
}
