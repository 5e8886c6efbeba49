package main

import (
	"io"
	"log"
	"net"
	"net/http"

	"github.com/google/go-containerregistry/pkg/registry"
)

// registryAddress is on the loopback of the namespace, where containerd needs no TLS.
const registryAddress = "localhost:5000"

// startRegistry starts an empty registry of images, in memory.
func startRegistry() error {
	listener, err := net.Listen("tcp", registryAddress)
	if err != nil {
		return err
	}
	handler := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	go func() { abort(http.Serve(listener, handler)) }()
	return nil
}
