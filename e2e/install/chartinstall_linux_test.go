//go:build long

package install

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

const (
	serverValues = "--values=testdata/chart/server.yaml"
	strictQuota  = "requests.cpu: 50, limits.cpu: 50, requests.memory: 50Gi, limits.memory: 50Gi, requests.storage: 1Ti"
)

// TestChartInstalls installs and upgrades the chart with the API server and the controllers of Kubernetes.
func TestChartInstalls(t *testing.T) {
	dose.ProofOnly(t, "runs the control plane of Kubernetes")
	s := startKubernetes(t)
	for _, row := range []struct {
		namespace, quota string
		check            func(tenant)
	}{
		{"governed", strictQuota, tenant.checkGoverned},
		{"restored", strictQuota, tenant.checkRestore},
		{"released", "", tenant.checkReleased},
		{"scaled", "", tenant.checkScaling},
		{namespace, "", tenant.checkGrowth},
	} {
		t.Run(row.namespace, func(t *testing.T) {
			t.Parallel()
			row.check(newTenant(t, s, row.namespace, row.quota))
		})
	}
}

func (n tenant) checkGoverned() {
	n.upgrade(serverValues, governedValues)
	n.kubectl("create", "job", "now", "--from=cronjob/orders-backup")
	n.awaitPods("backup node node node create declare worker")

	// KEDA has removed all workers. An upgrade runs one, even if no value changes.
	n.kubectl("scale", "deployment/orders-workers", "--replicas=0")
	declares := func() string {
		return n.kubectl("get", "jobs", "-l=app.kubernetes.io/component=declare", "-o=jsonpath={.items[*].metadata.name}")
	}
	first := declares()
	n.upgrade()
	if declares() == first {
		n.t.Errorf("the upgrade has kept the job %s", first)
	}
	n.await(declares(), "pods")
	n.awaitPods("backup node node node create declare")
	// Only the job is stopped after a time.
	n.await("<120>", "deployments,jobs", "-o=jsonpath=<{..livenessProbe.initialDelaySeconds}>")
	n.refuses("restore.enabled=true", "would stop the running cluster")
}

func (n tenant) checkRestore() {
	n.upgrade("--values=testdata/chart/embedded.yaml", governedValues, "--set=restore.enabled=true,cpuLimit=,storage.size=1Gi",
		"--set=serviceAccountName=,backup.serviceAccountName=,workers.autoscaling.enabled=false")
	n.await("must specify limits.cpu", "events")
	n.upgrade("--set=cpuLimit=2")
	n.awaitPods("restore")
	n.upgrade("--set=restore.enabled=false")
	n.awaitPods("node node node worker worker")
}

// checkReleased upgrades from the chart of the previous release, which must change no object and so restart no pod.
func (n tenant) checkReleased() {
	releases.NeedHistory(n.t)
	dir := n.t.TempDir()
	if err := releases.Checkout(n.t.Context(), releases.Below(n.t, layout.FormatLevel).Commit, dir, "deploy/helm"); err != nil {
		n.t.Fatal(err)
	}
	values := []string{serverValues, "--set=" + scaledWorkers, "--set=podLabels.team=shop,env[0].name=REPRISE_MEMORY,env[0].value=700MiB",
		"--set=workerActivityGraceSeconds=30"} // its default was 1
	if !strings.HasPrefix(n.shell.run(n.t, "helm", "version", "--short"), "v3") {
		values = append(values, "--server-side=false") // as Helm 3, which can set a variable twice
	}
	n.shell.run(n.t, "helm", n.helm(dir+"/deploy/helm/reprise", values...)...)
	specs := func() string {
		return n.kubectl("get", "sts,deploy,cronjob,job,svc,pdb,netpol,ingress,certificate,scaledobject,servicemonitor",
			"-l=app.kubernetes.io/component!=declare", `-o=jsonpath={range .items[*]}{.metadata.name} {.metadata.labels} {.spec}{"\n"}{end}`)
	}
	before := specs()
	for _, flags := range [][]string{nil, append(values, "--reset-values")} { // without the new defaults, and with them
		if n.upgrade(flags...); specs() != before {
			n.t.Fatalf("with %v, the objects have changed from\n%s\nto\n%s", flags, before, specs())
		}
		n.awaitPods("node node node create declare worker")
	}
}

func (n tenant) checkScaling() {
	n.upgrade("--values=testdata/chart/trial.yaml", "--set=replicas=5,createCluster=false")
	n.awaitPods("node node node node node")
	n.refuses("replicas=3", "one node at a time")
	n.upgrade("--set=replicas=0")
	n.refuses("replicas=3", "data-orders-3, data-orders-4")
	n.upgrade("--set=replicas=5")
	n.upgrade("--set=replicas=4")
	n.refuses("replicas=3", "not finished: data-orders-4")
	n.upgrade("--set=memory=2Gi") // a claim that is left prevents nothing else
	n.kubectl("delete", "pvc", "data-orders-4", "--wait=false")
	n.upgrade("--set=replicas=3")
	n.awaitPods("node node node")
}

// checkGrowth runs the commands of "Grow the disks".
func (n tenant) checkGrowth() {
	n.kubectl("create", "-f", tempFile(n.t, "apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: fast}\nprovisioner: example.org/none\nallowVolumeExpansion: true"))
	n.upgrade("--values=testdata/chart/trial.yaml", "--set=createCluster=false,storage.className=fast,storage.size=2048Mi")
	n.awaitPods("node node node")
	n.upgrade() // Kubernetes now says 2Gi
	n.refuses("storage.size=100Gi", "Grow the disks")
	n.refuses("storage.className=slow", `cannot change the "fast"`)
	for _, pod := range threePods {
		n.kubectl("patch", "pvc", "data-"+pod, "--subresource=status", "-p", `{"status": {"phase": "Bound"}}`)
	}
	const identities = "-o=jsonpath={.items[*].metadata.uid}"
	pods := n.kubectl("get", "pods", identities)

	_, steps, _ := strings.Cut(read(n.t, checkout+"/docs/deploy/kubernetes.md"), "## Grow the disks")
	n.shell.run(n.t, "sh", "-ec", strings.TrimPrefix(strings.Split(steps, "```")[1], "sh"))
	n.upgrade("--set=storage.size=100Gi")
	n.await("100Gi 100Gi 100Gi", "pvc", "-o=jsonpath={.items[*].spec.resources.requests.storage}")
	n.await("3", "sts", "orders", "-o=jsonpath={.status.updatedReplicas}")
	if n.kubectl("get", "pods", identities) != pods {
		n.t.Error("pods have been replaced")
	}
}
