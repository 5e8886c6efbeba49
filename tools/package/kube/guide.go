package main

import (
	"errors"
	"path/filepath"
	"strings"

	"wirepaxos/tools/package/internal/manual"
)

// A guide has the commands of docs/kubernetes.md. They run in the repository's folder.
type guide struct {
	build, push, install string
	status               string
	grow                 string   // to five replicas
	shrink               []string // to three
	bootstrap            string
}

func readGuide(root string) (*guide, error) {
	var failed error
	below := func(heading string, want int) []string {
		lines, err := manual.Commands(filepath.Join(root, "docs/kubernetes.md"), heading, want)
		failed = errors.Join(failed, err)
		return lines
	}
	install := below("## Installing the chart", 3)
	operation := below("## Operation", 1)
	sizes := below("## Growing and shrinking", 4)
	rendered := below("## Without `helm install`", 1)
	if failed != nil {
		return nil, failed
	}
	return &guide{
		build:     install[0],
		push:      strings.ReplaceAll(install[1], "REGISTRY", registryAddress),
		install:   strings.ReplaceAll(install[2], "REGISTRY", registryAddress),
		status:    operation[0],
		grow:      sizes[0],
		shrink:    sizes[1:],
		bootstrap: rendered[0],
	}, nil
}
