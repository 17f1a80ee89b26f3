package cluster

import (
	"errors"
	"testing"
)

func TestConfig(t *testing.T) {
	good := Config{Name: "a", DataDir: "d", PeerAddr: "127.0.0.1:1", GossipAddr: "localhost:2", APIAddr: "[::1]:3"}
	cases := []struct {
		name   string
		change func(*Config)
		ok     bool
	}{
		{"loopback", func(*Config) {}, true},
		{"no name", func(c *Config) { c.Name = "" }, false},
		{"strange name", func(c *Config) { c.Name = "a@b" }, false},
		{"no directory", func(c *Config) { c.DataDir = "" }, false},
		{"no peer address", func(c *Config) { c.PeerAddr = "" }, false},
		{"alone", func(c *Config) { c.PeerAddr, c.GossipAddr = "", "" }, true},
		{"joins without addresses", func(c *Config) { c.PeerAddr, c.GossipAddr, c.Join = "", "", []string{"127.0.0.1:1"} }, false},
		{"no port", func(c *Config) { c.GossipAddr = "127.0.0.1" }, false},
		{"open", func(c *Config) { c.PeerAddr = "0.0.0.0:1" }, false},
		{"open API", func(c *Config) { c.APIAddr = ":1" }, false},
		{"open and insecure", func(c *Config) { c.PeerAddr, c.Insecure = "0.0.0.0:1", true }, true},
		{"open, only TLS", func(c *Config) { c.PeerAddr, c.TLSCert, c.TLSKey, c.TLSCA = "10.0.0.1:1", "c", "k", "a" }, false},
		{"open and safe", func(c *Config) {
			c.PeerAddr, c.TLSCert, c.TLSKey, c.TLSCA, c.GossipKey = "10.0.0.1:1", "c", "k", "a", make([]byte, 32)
		}, true},
		{"half of TLS", func(c *Config) { c.TLSCert = "c" }, false},
		{"short gossip key", func(c *Config) { c.GossipKey = make([]byte, 5) }, false},
		{"labels", func(c *Config) { c.Labels = map[string]string{"gpu": "true", "zone": ""} }, true},
		{"a label with a comma", func(c *Config) { c.Labels = map[string]string{"gpu": "a,b"} }, false},
		{"a rate without a unit", func(c *Config) { c.SnapshotRate = 50 }, false},
		{"a negative disk budget", func(c *Config) { c.CatchUpDisk = -1 }, false},
		{"the previous format level", func(c *Config) { c.FormatLevel = FormatLevel - 1 }, true},
		{"an old format level", func(c *Config) { c.FormatLevel = 6 }, false},
		{"too many partitions", func(c *Config) { c.Partitions = MaxPartitions + 1 }, false},
	}
	for _, c := range cases {
		cfg := good
		c.change(&cfg)
		if _, err := cfg.withDefaults(); (err == nil) != c.ok || err != nil && !errors.Is(err, ErrConfig) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestSpaceAroundAJoinAddressDoesNotCount(t *testing.T) {
	join := []string{"a:1", " b:2\n"}
	cfg, err := Config{Name: "n1", DataDir: "data", PeerAddr: "127.0.0.1:4002", GossipAddr: "127.0.0.1:4003", Join: join}.withDefaults()
	if err != nil || cfg.Join[1] != "b:2" || join[1] != " b:2\n" {
		t.Errorf("got %q, %v; the caller has %q", cfg.Join, err, join)
	}
}
