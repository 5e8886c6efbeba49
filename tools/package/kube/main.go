// Command kube is `make kube`: it tests the Helm chart on a real Kubernetes of one node.
//
// It fetches the programs into a cache folder, builds the image, and runs itself again in new
// network, mount, PID, UTS and IPC namespaces. There it starts Kubernetes and takes the chart
// through the steps of steps.go, which include the commands of docs/kubernetes.md. Arguments name a
// command to run in their place, such as bash.
//
// The cluster has no uplink, and changes no sysctl or cgroup of the machine. Its processes, mounts
// and links end with the PID namespace. On a machine that cannot run it, kube prints "skipped: "
// and the reason, and succeeds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"wirepaxos/internal/debian"
)

// insideName is the name by which this program runs in the namespaces.
const insideName = "kube-inside"

var errCannot = errors.New("this machine cannot run Kubernetes")

func say(format string, args ...any) { fmt.Printf(format+"\n", args...) }

func main() {
	root := flag.String("root", "../..", "folder of the repository")
	flag.Parse()
	var err error
	if filepath.Base(os.Args[0]) == insideName && os.Getppid() == 1 {
		err = inside(flag.Args())
	} else {
		err = outside(*root, flag.Args())
	}
	if errors.Is(err, errCannot) || errors.Is(err, debian.ErrMissing) {
		say("skipped: %v", err)
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "kube:", err)
		os.Exit(1)
	}
}

// outside prepares a work folder, and re-executes this program there in new namespaces.
func outside(root string, command []string) error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("%w: it needs root", errCannot)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM,
		syscall.SIGHUP)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	root, err := filepath.Abs(root)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "wirepaxos-kube-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	logs := filepath.Join(root, "out", "kube")
	err = prepare(ctx, root, work, logs)
	if err != nil {
		return err
	}
	// The first process must reap orphans, such as containerd's shims. Pods and clients get the
	// priority that the systemd units allow, so that other work causes fewer pauses.
	cmd := exec.CommandContext(ctx, filepath.Join(work, "debian", catatonit),
		append([]string{"--", "nice", "-n", "-10", "./" + insideName, "--"}, command...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = work, os.Stdout, os.Stderr
	if len(command) > 0 {
		cmd.Stdin = os.Stdin
	}
	cmd.Env = []string{"PATH=/run/bin:/run/conda/bin:/usr/sbin:/usr/bin:/sbin:/bin",
		"HOME=/run/home", "KUBECONFIG=/run/config/kubeconfig", "TERM=" + os.Getenv("TERM")}
	runtime.LockOSThread() // Pdeathsig follows the thread
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: len(command) == 0,
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID |
			syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC}
	err = cmd.Run()
	if errors.Is(err, syscall.EPERM) {
		return fmt.Errorf("%w: namespaces need CAP_SYS_ADMIN", errCannot)
	}
	if err != nil {
		return fmt.Errorf("%w: the logs are in %s", err, logs)
	}
	return nil
}

func inside(command []string) error {
	err := isolate()
	if err == nil {
		err = startKubernetes()
	}
	if err != nil {
		return err
	}
	if len(command) == 0 {
		return runSteps()
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	return cmd.Run()
}
