package main

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"embed"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

//go:embed config
var config embed.FS

const (
	timeout = 3 * time.Minute // of each command and each wait
	volumes = 20              // none is used twice
	api     = "http://127.0.0.1:8001"
)

// running ends when a daemon does.
var running, abort = context.WithCancelCause(context.Background())

// startKubernetes returns when the node is ready, and has DNS, a registry, images and volumes.
func startKubernetes() error {
	say("starting Kubernetes %s", version)
	err := errors.Join(os.CopyFS("/run", config), writeCredentials(), writeVolumes(), startDNS(),
		startRegistry())
	if err != nil {
		return err
	}
	const kubeconfig = " --kubeconfig /run/config/kubeconfig"
	go daemon("containerd --config /run/config/containerd.toml")
	go daemon("etcd --data-dir /var/lib/etcd")
	go daemon(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir /run/certs
		--service-cluster-ip-range 10.96.0.0/24 --token-auth-file /run/tokens.csv
		--authorization-mode RBAC --kubelet-preferred-address-types InternalIP
		--service-account-key-file /run/accounts.key --service-account-issuer https://node1:6443
		--service-account-signing-key-file /run/accounts.key
		--bind-address ` + nodeIP + " --advertise-address " + nodeIP)
	err = eventually(func() error { return run("kubectl get --raw /readyz") })
	if err != nil {
		return err
	}
	go daemon("kubectl proxy") // at api
	go daemon(`kube-controller-manager --leader-elect=false --secure-port 0
		--root-ca-file /run/certs/apiserver.crt --flex-volume-plugin-dir /run/flex` + kubeconfig)
	go daemon("kube-scheduler --leader-elect=false --secure-port 0" + kubeconfig)
	go daemon("kubelet --config /run/config/kubelet.yaml --node-ip " + nodeIP + kubeconfig)
	go daemon("kube-proxy --config /run/config/proxy.yaml")
	return run("ctr -n k8s.io images import /run/scratch/pause.tar",
		"ctr -n k8s.io images import out/image/wirepaxos.tar",
		"kubectl apply --server-side -f /run/config/objects.yaml -f /run/volumes.yaml",
		"kubectl wait --timeout 1h --for create serviceaccount/default",
		"kubectl wait --timeout 1h --for create node/node1",
		"kubectl wait --timeout 1h --for condition=Ready node/node1")
}

func writeCredentials() error {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return err
	}
	block := &pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}
	token := rand.Text()
	return errors.Join(write("/run/accounts.key", string(pem.EncodeToMemory(block))),
		write("/run/token", token), write("/run/tokens.csv", token+",admin,1,system:masters\n"))
}

// writeVolumes makes folders that look like new file systems, and their manifest.
func writeVolumes() error {
	one, err := config.ReadFile("config/volume.yaml")
	all := ""
	for i := range volumes {
		all += strings.ReplaceAll(string(one), "NUMBER", strconv.Itoa(i))
		err = errors.Join(err,
			os.MkdirAll(fmt.Sprintf("/run/scratch/volume-%d/lost+found", i), 0o755))
	}
	return errors.Join(err, write("/run/volumes.yaml", all))
}

// command splits a line at spaces. Programs other than containerd and its pods are reniced to the
// caller's priority: a real cluster keeps them off the pods' cores, by cgroups or other machines.
func command(ctx context.Context, line string) *exec.Cmd {
	if !strings.HasPrefix(line, "containerd ") {
		line = "nice -n 10 " + line
	}
	words := strings.Fields(line)
	return exec.CommandContext(ctx, words[0], words[1:]...)
}

// daemon runs a program that should never end, with a log of its own.
func daemon(line string) {
	name := strings.Fields(line)[0]
	log, err := os.Create("/var/log/" + name + ".log")
	if err == nil {
		defer log.Close()
		cmd := command(running, line)
		cmd.Stdout, cmd.Stderr = log, log
		err = cmd.Run()
	}
	abort(fmt.Errorf("%s has ended: %v", name, err))
}

// output runs a line and returns its standard output.
func output(line string) (string, error) {
	ctx, cancel := context.WithTimeout(running, timeout)
	defer cancel()
	var complaint strings.Builder
	cmd := command(ctx, line)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", line, errors.Join(err, context.Cause(ctx)), &complaint)
	}
	return string(out), err
}

// run runs lines until one fails.
func run(lines ...string) error {
	for _, line := range lines {
		_, err := output(line)
		if err != nil {
			return err
		}
	}
	return nil
}

// eventually calls try until it succeeds. After the timeout it returns the last error.
func eventually(try func() error) error {
	for begun := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		err := try()
		if err == nil || running.Err() != nil || time.Since(begun) > timeout {
			return err
		}
	}
}

// get returns a page, or an error unless its status is 200.
func get(url string) ([]byte, error) {
	client := http.Client{Timeout: 2 * time.Second,
		Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get(url)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", url, answer.Status, page)
	}
	return page, err
}

func getJSON(url string, into any) error {
	page, err := get(url)
	if err != nil {
		return err
	}
	return json.Unmarshal(page, into)
}
