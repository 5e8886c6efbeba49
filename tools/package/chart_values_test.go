package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A value takes effect as it was written, or the chart refuses it by name.
func TestChartRefusesWhatItWouldMisread(t *testing.T) {
	for values, refused := range map[string]string{
		`image: {tag: "0.10"}`:                       "",
		`{global: {a: 1}, enabled: true}`:            "", // as a subchart
		`resources: {requests: {cpu: 0.5}}`:          "",
		`resources: null`:                            "",
		`image: {tag: 0.10}`:                         "tag",
		`replicaCount: 5`:                            "replicaCount",
		`storage: {storageClassName: ssd}`:           "storageClassName",
		`storage: {size: 100}`:                       "size",
		`resources: {limit: {memory: 8Gi}}`:          "limit",
		`alerts: {enabled: "false"}`:                 "enabled",
		`podAnnotations: {prometheus.io/port: 9464}`: "port",
	} {
		path := filepath.Join(t.TempDir(), "values.yaml")
		must(t, os.WriteFile(path, []byte(values), 0o600))
		_, err := helm(t, "template kv chart -f "+path)
		if refused == "" {
			must(t, err)
		} else if err == nil || !strings.Contains(err.Error(), refused) {
			t.Errorf("%s: want an error that names %s, got %v", values, refused, err)
		}
	}
}
