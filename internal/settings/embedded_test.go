package settings

import (
	"errors"
	"io"
	"log/slog"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/cluster"
)

// A new flag fails here if it has a default that programs lack, or if a program would ignore it.
func TestProgramsFollowEachSettingOrRefuseIt(t *testing.T) {
	t.Setenv("REPRISE_NAME", "n1")
	t.Setenv("REPRISE_DATA_DIR", "data")
	t.Setenv("REPRISE_API_ADDR", "127.0.0.1:4001") // otherwise a program protects the port
	t.Setenv("REPRISE_HTTP", "127.0.0.1:4004")
	var s Node
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	s.Flags(flags)
	if err := Read(flags, t.Logf); err != nil {
		t.Fatal(err)
	}
	server, serverErr := s.Config(io.Discard)
	plain, err := ForProgram(cluster.Config{}, io.Discard)
	if server.Logger = plain.Logger; errors.Join(serverErr, err) != nil || !reflect.DeepEqual(server, plain) {
		t.Fatalf("the server has %+v, %v\na program has %+v, %v", server, serverErr, plain, err)
	}
	values := map[string]string{"bool": "yes", "int": "3", "duration": "1d", "time": "1d", "size": "1Gi", "stringToString": "a=b"}
	flags.VisitAll(func(f *pflag.Flag) {
		t.Run(f.Name, func(t *testing.T) {
			value, typed := values[f.Value.Type()]
			if words := Choices(f); words != nil {
				value = words[len(words)-1]
			} else if !typed {
				value = "other"
			}
			t.Setenv(VariableName(f.Name), value)
			if got, err := ForProgram(cluster.Config{}, io.Discard); err == nil && reflect.DeepEqual(got, plain) {
				t.Errorf("%s has no effect; add the flag to serverOnly", value)
			}
		})
	})
}

func TestJSONLogger(t *testing.T) {
	var out strings.Builder
	JSONLogger(&out, slog.LevelInfo).Warn("two\nlines", "after", 1500*time.Millisecond, "level", 5, "error", io.EOF, "url", (*url.URL)(nil), "nodes", []string{"a"})
	const want = `"level":"WARN","msg":"two\nlines","after":"1.5s","level_":5,"error":"EOF","url":"<nil>","nodes":["a"]}` + "\n"
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("got  %swant %s", &out, want)
	}
}
