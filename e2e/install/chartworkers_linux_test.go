//go:build long

package install

import (
	"strings"
	"testing"
)

const scaledWorkers = "workers.image=shop:1,workers.taskHub=shop,workers.tokenSecret=worker-token," +
	"workers.autoscaling.enabled=true,workers.autoscaling.prometheus=http://prometheus:9090"

func (c chart) checkWorkers(t *testing.T) {
	if fixed := c.render(t, "trial", "--set=workers.image=shop:1"); fixed.one(t, "Deployment").Spec.Replicas != 2 || len(fixed.of("ScaledObject")) > 0 {
		t.Errorf("without autoscaling: %+v", fixed)
	}
	release := c.render(t, "server", "--set", scaledWorkers)
	workers, scaled := release.one(t, "Deployment"), release.one(t, "ScaledObject")
	if scaled.Spec.ScaleTargetRef.Name != workers.Metadata.Name || workers.Spec.Replicas != 0 {
		t.Errorf("KEDA scales %s; an upgrade sets %s to %d", scaled.Spec.ScaleTargetRef.Name, workers.Metadata.Name, workers.Spec.Replicas)
	}
	labels := workers.Spec.Template.Metadata.Labels
	if !workers.selects(labels) || workers.selects(release.one(t, "StatefulSet").Spec.Template.Metadata.Labels) {
		t.Errorf("the Deployment selects %v", workers.Spec.Selector)
	}
	for _, o := range append(release.of("Service"), release.one(t, "PodDisruptionBudget")) {
		if o.selects(labels) {
			t.Errorf("%s %s selects workers", o.Kind, o.Metadata.Name)
		}
	}
	for _, source := range workers.Spec.Template.Spec.Volumes[1].Projected.Sources {
		if items := source.Secret.Items; len(items) != 1 || items[0].Key != "ca.crt" && items[0].Key != "token" {
			t.Errorf("workers get %v of the Secret %s", items, source.Secret.Name)
		}
	}

	// TestScalingQueryWithPromtool runs the query of the page on real metrics.
	const nodes = `job="orders-nodes",namespace="shop"`
	query := strings.NewReplacer("{"+nodes+"}", "", nodes+",", "").Replace(scaled.Spec.Triggers[0].Metadata.Query)
	contains(t, "the page", read(t, checkout+"/docs/deploy/autoscaling.md"), "```\n"+query+"\n```")
	some := c.render(t, "server", "--set", scaledWorkers+",workers.autoscaling.names=resize|upload").one(t, "ScaledObject")
	contains(t, "the query", some.Spec.Triggers[0].Metadata.Query, nodes+`,taskhub="shop",name=~"resize|upload",state`)
}
