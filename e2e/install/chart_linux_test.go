//go:build long

package install

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/settings"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestChartRenders(t *testing.T) {
	dose.ProofOnly(t, "runs helm, and builds a program with the types of Kubernetes")
	c := openChart(t)

	t.Run("lint and decode", func(t *testing.T) {
		for _, values := range []string{"server", "embedded", "trial"} {
			c.helm.run(t, "helm", "lint", "--strict", chartDir, "-f", "testdata/chart/"+values+".yaml")
			c.render(t, values)
		}
		c.render(t, "server", "--set=backup.volumeClaim=,backup.to=azblob://backups/orders")
		contains(t, "Chart.yaml", read(t, chartDir+"/Chart.yaml"), `appVersion: "`+layout.Release+`"`)
		typo := strings.Replace(c.helm.run(t, "helm", template("trial")...), "maxUnavailable", "maxUnavailble", 1)
		if out, err := c.decode(t, typo); err == nil || !strings.Contains(string(out), `unknown field "spec.maxUnavailble"`) {
			t.Errorf("the decoder did not refuse a typo: %v, %.200s", err, out)
		}
	})
	t.Run("documented values", func(t *testing.T) {
		var flags []string
		pages := read(t, checkout+"/docs/deploy/kubernetes.md") + read(t, checkout+"/docs/reference/helm-chart.md")
		for _, block := range strings.Split(pages, "```yaml\n")[1:] {
			block, _, _ = strings.Cut(block, "```")
			flags = append(flags, "-f", tempFile(t, strings.ReplaceAll(block, "…", strings.Repeat("q", 58))))
			c.render(t, "trial", append(flags, "--set=insecure=false")...).one(t, "CronJob")
		}
		if len(flags) == 0 {
			t.Error("the page has no values")
		}
	})
	t.Run("selectors", func(t *testing.T) {
		release := c.render(t, "server")
		for _, o := range append(release.of("Service"), release.one(t, "PodDisruptionBudget")) {
			if !o.selects(release.one(t, "StatefulSet").Spec.Template.Metadata.Labels) ||
				o.selects(release.one(t, "Job").Spec.Template.Metadata.Labels) ||
				o.selects(release.one(t, "CronJob").Spec.JobTemplate.Spec.Template.Metadata.Labels) {
				t.Errorf("%s %s must select the nodes, and no job", o.Kind, o.Metadata.Name)
			}
			o.Metadata.Labels["app.kubernetes.io/instance"] = "an-application" // as Argo CD does
			if release.one(t, "ServiceMonitor").selects(o.Metadata.Labels) != (o.Metadata.Name == "orders-nodes") {
				t.Errorf("the ServiceMonitor is wrong about %s %s", o.Kind, o.Metadata.Name)
			}
		}
	})
	t.Run("scaling restarts no pod", func(t *testing.T) {
		three, five := c.render(t, "server"), c.render(t, "server", "--set", "replicas=5")
		if !reflect.DeepEqual(three.one(t, "StatefulSet").Spec.Template, five.one(t, "StatefulSet").Spec.Template) {
			t.Error("the template of the pods has changed")
		}
		if job := five.one(t, "Job"); job.Metadata.Name == three.one(t, "Job").Metadata.Name {
			t.Errorf("the job %s has changed, which Kubernetes refuses", job.Metadata.Name)
		}
	})
	t.Run("a pod has time to stop", func(t *testing.T) {
		for set, want := range map[string]int{"workerActivityGraceSeconds=1": 45, "workerActivityGraceSeconds=90": 105, "stopGraceSeconds=60": 75} {
			if got := c.render(t, "server", "--set", set).one(t, "StatefulSet").Spec.Template.Spec.TerminationGracePeriodSeconds; got != want {
				t.Errorf("with %s, a pod has %d seconds, want %d", set, got, want)
			}
		}
	})
	t.Run("only an installation creates a cluster", func(t *testing.T) {
		for _, flag := range []string{"--is-upgrade", "--set=createCluster=false", "--set=createCluster=null", "--set=replicas=0"} { // null: as in Argo CD
			if len(c.render(t, "server", flag).of("Job")) > 0 {
				t.Errorf("with %s, there is a job", flag)
			}
		}
	})
	t.Run("listed clients make a policy", func(t *testing.T) {
		for set, want := range map[string]int{"null": 1, "false": 0} {
			release := c.render(t, "trial", "--set=networkPolicy.clients[0].podSelector.matchLabels.a=b,networkPolicy.enabled="+set)
			if got := len(release.of("NetworkPolicy")); got != want {
				t.Errorf("with %s, there are %d", set, got)
			}
		}
	})
	t.Run("alerts", func(t *testing.T) {
		// Rules that join on job and instance fail if two namespaces have the same values.
		relabelings := c.render(t, "server").one(t, "ServiceMonitor").Spec.Endpoints[0].Relabelings
		if len(relabelings) != 1 || relabelings[0].TargetLabel != "instance" || !slices.Contains(relabelings[0].SourceLabels, "__meta_kubernetes_namespace") {
			t.Errorf("the label instance lacks the namespace: %+v", relabelings)
		}

		const file = checkout + "/deploy/prometheus/alerts.yaml"
		alerts := 0
		for _, group := range c.render(t, "server", "--set-file", "monitoring.rules="+file).one(t, "PrometheusRule").Spec.Groups {
			for _, rule := range group.Rules {
				if rule.Alert != "" {
					alerts++
				}
			}
		}
		if want := strings.Count(read(t, file), "- alert: "); alerts != want {
			t.Errorf("the PrometheusRule has %d alerts, want %d", alerts, want)
		}
	})
	t.Run("files beside the access file", func(t *testing.T) {
		for files, want := range map[string]string{"null": "access.yaml", "{id.crt,console.secret,token}": "access.yaml id.crt console.secret token"} {
			var got []string
			for _, v := range c.render(t, "server", "--set=accessSecret=access,accessFiles="+files).one(t, "StatefulSet").Spec.Template.Spec.Volumes {
				for _, source := range v.Projected.Sources {
					for _, item := range source.Secret.Items {
						if v.Name == "secrets" && source.Secret.Name == "access" && item.Key == item.Path {
							got = append(got, item.Path)
						}
					}
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("with %s, nodes get %q; want %s", files, got, want)
			}
		}
	})
	t.Run("workers", c.checkWorkers)
	t.Run("governed", c.checkGoverned)
	t.Run("settings are flags", checkChartSettings)
	t.Run("bad values", c.checkRefusals)
}

// A node ignores a variable that it does not know.
func checkChartSettings(t *testing.T) {
	var schema struct {
		Properties struct {
			Settings struct{ Properties map[string]any }
		}
	}
	if err := json.Unmarshal([]byte(read(t, chartDir+"/values.schema.json")), &schema); err != nil || len(schema.Properties.Settings.Properties) == 0 {
		t.Fatalf("the schema has no settings: %v", err)
	}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	new(settings.Node).Flags(flags)
	for name := range schema.Properties.Settings.Properties {
		if flags.Lookup(name) == nil {
			t.Errorf("the server has no flag --%s", name)
		}
	}
}

func (c chart) checkRefusals(t *testing.T) {
	for _, row := range []struct{ values, set, want string }{
		{"trial", "replica=3", "replica"},
		{"trial", "settings.bootstrap-expect=3", "bootstrap-expect"},
		{"trial", "settings.recommended=true", "removed: the chart has no such setting"},
		{"trial", `settings.label.disk=fast\,gpu=true`, "label"}, // in the variable, that would be two labels
		{"trial", "memory=1GB", "memory"},
		{"trial", "memory=128Mi", "at least 256Mi"},
		{"trial", "image=", "set image"},
		{"trial", "fullnameOverride=1.orders", "does not fit a Service"},
		{"trial", "insecure=false", "either tls.issuer or tls.secret"},
		{"trial", "accessSecret=keys", "has no identity"},
		{"trial", "restore.enabled=true", "either backup.to or backup.volumeClaim"},
		{"trial", "embedded.ports.shop=80", "need embedded.image"},
		{"server", "insecure=true", "would ignore tls"},
		{"server", "tls.secret=certificates", "either tls.issuer or tls.secret"},
		{"server", "gossipKeySecret=", "set gossipKeySecret"},
		{"server", "accessSecret=", "set accessSecret"},
		{"trial", "accessFiles={id.crt}", "set accessSecret"},
		{"server", "accessFiles={ca.crt}", "another name"},
		{"server", "accessFiles={orders-1.key}", "another name"},
		{"server", "accessFiles={sso/secret}", "accessFiles"},
		{"server", "backup.enabled=null", "set backup.enabled"},
		{"server", "backup.tokenSecret=", "the role backup"},
		{"server", "backup.to=/backups", "backup"},
		{"server", "backup.plain=true", "either backup.encryptTo"},
		{"embedded", "backup.plain=false", "either backup.encryptTo"},
		{"server", "backup.encryptTo={backup.key}", "encryptTo"},
		{"server", "monitoring.rules=alerts.yaml", "--set-file"},
		{"server", "workers.image=shop:1", "the role work"},
		{"server", "workers.autoscaling.enabled=true", "needs workers.image"},
		{"server", scaledWorkers + ",workers.autoscaling.minReplicas=21", "more than maxReplicas"},
		{"server", scaledWorkers + ",workers.autoscaling.names=(a", "missing closing )"},
		{"server", "monitoring.tokenSecret=", "the role metrics"},
		{"server", "backup.tokenAudience=reprise", "no tokenSecret"},
		{"server", "cpuLimit=400m", "request 500m"},
		{"server", "common.labels.reprise-nodes=x", "sets itself"},
		{"server", "networkPolicy.enabled=true", "would block Prometheus"},
		{"server", "ingress.api.host=example.org,ingress.console.host=example.org", "different hosts"},
		{"trial", "ingress.console.host=example.org", "set accessSecret"},
		{"trial", "workers.image=shop:1,workers.goMemLimitPercent=75,workers.resources.limits=null", "needs workers.resources.limits.memory"},
		{"embedded", "settings.samples=true", "only in the server"},
		{"embedded", "embedded.ports.shop=4004", "a port of the node"},
	} {
		out, err := c.helm.command(t, "helm", template(row.values, "--set", row.set)...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), row.want) {
			t.Errorf("with %s: %v, want an error with %q:\n%.500s", row.set, err, row.want, out)
		}
	}
}
