//go:build long

package install

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/testing/certtest"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var threePods = []string{"orders-0", "orders-1", "orders-2"}

// TestChartRuns runs the pods and jobs that the Helm chart renders.
func TestChartRuns(t *testing.T) {
	dose.ProofOnly(t, "builds programs, and runs clusters of processes")
	c, programs := openChart(t), t.TempDir()
	build(t, checkout, "./cmd/reprise", filepath.Join(programs, "reprise"))
	build(t, ".", "./testdata/shop", filepath.Join(programs, "shop"))

	t.Run("server", func(t *testing.T) {
		t.Parallel()
		k, authority := newKubelet(t, programs), certtest.New(t)
		k.addSecrets()
		k.release = c.render(t, "server")
		k.issueCertificates(authority)
		id := k.install()

		// A pod loses its volume. A GitOps tool runs the job again, which asks that very pod.
		k.stop("orders-0")
		delete(k.claims, "data-orders-0")
		k.startNodes()
		contains(t, "the output of the job", k.runJob(k.release.one(t, "Job").Spec.Template), "Cluster "+id+" exists")
		k.awaitReady()

		// A fourth pod joins, and the others get renewed certificates with a new name.
		k.release = c.render(t, "server", "--is-upgrade", "--set", "replicas=4,tls.dnsNames={orders.example.org}")
		k.issueCertificates(authority)
		k.startNodes()
		scrape := k.release.one(t, "ServiceMonitor").Spec.Endpoints[0]
		scrape.TLSConfig.ServerName = "orders.example.org"
		k.await(scrape, http.StatusOK)
		k.awaitReady() // a node that has not joined yet has no cluster to name
		contains(t, "the metrics", k.await(scrape, http.StatusOK), "reprise_node_info")
		contains(t, "the list", k.output(k.command(k.pods["orders-3"], "/usr/bin/reprise", "list", "--timeout=2m")), "Tokyo") // kubectl exec
	})
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		k := newKubelet(t, programs)
		k.addSecrets()
		//lint:ignore SA1019 most users have keys of this kind
		key, err := age.GenerateX25519Identity()
		k.must(err)
		k.secrets[secretKey{"backup-key", "identity"}] = key.String()
		k.release = c.render(t, "embedded", "--set", "backup.plain=false,backup.encryptTo={"+key.Recipient().String()+"}")
		k.install()
		k.runJob(k.release.one(t, "CronJob").Spec.JobTemplate.Spec.Template)
		k.stop(threePods...)

		// All volumes are lost, and the backup is restored.
		for _, name := range threePods {
			delete(k.claims, "data-"+name)
		}
		k.release = c.render(t, "embedded", "--set", "restore.enabled=true,restore.identitySecret=backup-key,restore.partitions=4")
		if k.startNodes(); len(k.pods) > 0 || len(k.release.of("CronJob")) > 0 {
			t.Fatal("nodes or backups run during the restore")
		}
		k.runJob(k.release.one(t, "Job").Spec.Template)
		if claim := k.release.one(t, "PersistentVolumeClaim").Metadata.Name; k.claims[claim] == "" {
			t.Fatalf("the job did not use the claim %s", claim)
		}
		k.release = c.render(t, "embedded", "--is-upgrade", "--set=tls.ownKeyOnly=true")
		k.startNodes()
		k.awaitReady()
		if keys, err := filepath.Glob(k.pods["orders-1"].root + "/run/*/*.key"); err != nil || len(keys) != 2 {
			t.Errorf("a pod has %v, want only its own key and that for gossip: %v", keys, err)
		}
		contains(t, "the restored instance", k.call("status", "Tokyo"), "Hello, Tokyo!")
		if d := k.cluster(); !d.Paused || len(d.Partitions) != 1+4 {
			t.Errorf("the restored cluster: %+v", d)
		}
	})
	t.Run("one pod without TLS", func(t *testing.T) {
		t.Parallel()
		k := newKubelet(t, programs)
		k.release = c.render(t, "trial", "--set", "replicas=1,settings.samples=true,settings.partitions=1,backup.enabled=true,backup.plain=true,backup.volumeClaim=backups")
		k.install()
		k.runJob(k.release.one(t, "CronJob").Spec.JobTemplate.Spec.Template)
		if k.cluster().LastBackup.IsZero() {
			t.Error("the cluster knows no backup")
		}
	})
}

// install starts the nodes and the job, runs the orchestration Tokyo, and returns the ID of the cluster.
func (k *kubelet) install() string {
	k.startNodes()
	probes := k.release.one(k.t, "StatefulSet").Spec.Template.Spec.Containers[0]
	k.await(probes.StartupProbe.HTTPGet, http.StatusOK) // or Kubernetes would kill a pod that waits for the job
	k.await(probes.LivenessProbe.HTTPGet, http.StatusOK)
	k.await(probes.ReadinessProbe.HTTPGet, http.StatusServiceUnavailable)
	contains(k.t, "the output of the job", k.runJob(k.release.one(k.t, "Job").Spec.Template), "Created cluster")
	k.awaitReady()
	contains(k.t, "the result", k.call("start", "hello", "--id", "Tokyo", "--input", `["Tokyo"]`, "--wait"), "Hello, Tokyo!")

	state := k.cluster()
	for i, name := range threePods[:len(k.pods)] {
		if !slices.ContainsFunc(state.Nodes, func(n client.Node) bool {
			return n.Name == name && n.Zone == "abc"[i:i+1] && n.APIAddress == name+".orders-nodes.shop.svc:4001"
		}) {
			k.t.Errorf("%s is missing, or has a wrong zone or address: %+v", name, state.Nodes)
		}
	}
	return state.ID
}

func (k *kubelet) awaitReady() {
	k.t.Helper()
	k.await(k.release.one(k.t, "StatefulSet").Spec.Template.Spec.Containers[0].ReadinessProbe.HTTPGet, http.StatusOK)
}

// call runs the command in a pod of its own, as a client of the Service.
func (k *kubelet) call(args ...string) string {
	k.t.Helper()
	var template podTemplate
	template.Spec.SecurityContext.RunAsUser = 1000
	p := k.create(template, "client", "")
	args = append(args, "--address=orders.shop.svc:4001", "--timeout=2m")
	if authority := k.secrets[secretKey{"client", "ca.crt"}]; authority != "" {
		k.write(p.root+"/ca.crt", authority, 0o644)
		k.write(p.root+"/token", k.secrets[secretKey{"client", "admin.token"}], 0o644)
		args = append(args, "--tls-ca=/ca.crt", "--token-file=/token")
	}
	return k.output(k.command(p, append([]string{"/usr/bin/reprise"}, args...)...))
}

func (k *kubelet) cluster() (state client.Cluster) {
	k.t.Helper()
	k.must(json.Unmarshal([]byte(k.call("cluster", "-o", "json")), &state))
	return state
}

// issueCertificates does what cert-manager does, and renews the files of the pods that run.
func (k *kubelet) issueCertificates(authority *certtest.Authority) {
	for _, c := range k.release.of("Certificate") {
		node, ok := strings.CutPrefix(c.Spec.URIs[0], certs.NodeURI(""))
		if !ok {
			k.t.Fatalf("%s is not the URI of a node", c.Spec.URIs[0])
		}
		files := authority.Node(node, c.Spec.DNSNames...)
		for key, file := range map[string]string{"tls.crt": files.Cert, "tls.key": files.Key, "ca.crt": files.CA} {
			k.secrets[secretKey{c.Spec.SecretName, key}] = read(k.t, file)
		}
	}
	k.secrets[secretKey{"client", "ca.crt"}] = read(k.t, authority.CA())
	for _, p := range k.pods {
		k.mountVolumes(p)
	}
}

// addSecrets runs the commands of docs/deploy/kubernetes.md, with a kubectl that only prints its arguments.
func (k *kubelet) addSecrets() {
	_, steps, _ := strings.Cut(read(k.t, checkout+"/docs/deploy/kubernetes.md"), "```sh\n")
	steps, _, _ = strings.Cut(steps, "```")
	user := shell{k.t.TempDir(), []string{"PATH=" + k.programs + ":" + os.Getenv("PATH")}}
	for line := range strings.Lines(user.run(k.t, "sh", "-ec", `kubectl() { echo kubectl "$@"; }; `+steps)) {
		args, ok := strings.CutPrefix(line, "kubectl -n "+namespace+" create secret generic ")
		if !ok {
			continue
		}
		words := strings.Fields(strings.ReplaceAll(args, "--from-file=", ""))
		for _, word := range words[1:] {
			key, file, named := strings.Cut(word, "=")
			if !named {
				key, file = filepath.Base(word), word
			}
			k.secrets[secretKey{words[0], key}] = read(k.t, filepath.Join(user.dir, file))
		}
	}
	for _, file := range []string{"ca.crt", "admin.token"} {
		k.secrets[secretKey{"client", file}] = read(k.t, filepath.Join(user.dir, "reprise-cluster/admin", file))
	}
}
