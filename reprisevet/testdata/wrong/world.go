package wrong

import (
	"database/sql"
	"flag"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisevet/testdata/shop"
)

func network(o *reprise.Orchestration, web *http.Client, db *sql.DB, conn net.Conn, c *client.Client) {
	http.Get("/")                // want `uses the network: http.Get; use an activity or package durablehttp`
	fetch()                      // want `network: wrong.fetch -> http.Get`
	web.Do(nil)                  // want `network: http.Client.Do`
	net.LookupHost("shop")       // want `network: net.LookupHost`
	conn.Write(nil)              // want `network: net.Conn.Write`
	db.Exec("commit")            // want `network: sql.DB.Exec`
	c.FailActivity(nil, "", nil) // want `as a client: client.Client.FailActivity; use Orchestrator.Call`
}

func fetch() { http.Get(os.Getenv("URL")) }

func files(o *reprise.Orchestration, f *os.File) {
	os.ReadFile("prices") // want `uses files: os.ReadFile; use an activity`
	f.WriteString("paid") // want `files: os.File.WriteString`
	filepath.Glob("*")    // want `files: filepath.Glob`
}

var (
	dryRun = flag.Bool("n", false, "")
	mode   = sync.OnceValue(func() string { return os.Getenv("MODE") })
)

func environment(o *reprise.Orchestration) {
	os.Getenv("MODE")        // want `depends on the environment: os.Getenv; use an activity, or pass the value in the input`
	os.Hostname()            // want `environment: os.Hostname`
	exec.Command("ls").Run() // want `environment: exec.Cmd.Run`
	_ = os.Args[1]           // want `environment: os.Args`
	_ = shop.Region          // want `environment: shop.Region -> os.Getenv`
	_ = *dryRun              // want `environment: wrong.dryRun -> flag.Bool`
	mode()                   // want `environment: wrong.mode -> os.Getenv`
}
