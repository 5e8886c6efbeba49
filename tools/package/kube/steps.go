package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"wirepaxos/paxos/control"
)

const (
	service  = "kv-paxoskv.default.svc.cluster.local"
	domain   = ".kv-paxoskv-peers.default.svc.cluster.local"
	objects  = api + "/api/v1/namespaces/default/"
	rollout  = "kubectl rollout status statefulset/kv-paxoskv"
	admin    = "kubectl exec kv-paxoskv-0 -- paxoskv admin "
	chart    = "tools/package/chart"
	clock    = "15:04:05.000"
	pauseAim = 100 * time.Millisecond
)

var (
	// pods are those that the release has now, from node 1 on.
	pods    = allPods[:3]
	allPods = []string{"kv-paxoskv-0", "kv-paxoskv-1", "kv-paxoskv-2", "kv-paxoskv-3",
		"kv-paxoskv-4"}
	// The pods fit on a small machine, and a rollout waits no longer than this DNS needs.
	settings = fmt.Sprintf(" --set stopDelaySeconds=%d,resources.requests.memory=64Mi", dnsSeconds)
	// This release takes the image that was loaded into the node.
	release = " kv " + chart + settings
)

// trial is a release of the chart under clients.
type trial struct {
	clients
	guide     *guide
	addresses map[string]string // by pod
}

func runSteps() error {
	g, err := readGuide(".")
	if err != nil {
		return err
	}
	t := &trial{clients: clients{answered: map[string]int64{}}, guide: g,
		addresses: map[string]string{}}
	for _, part := range []func() error{t.install, t.restarts, loseAllVolumes, t.applyRendered,
		t.installAFXDP} {
		err := part()
		if err != nil {
			state, _ := output("kubectl describe statefulsets,jobs,pods") // err tells more
			status, _ := output(admin + "status")
			return errors.Join(err, write("/var/log/describe.log", state+status))
		}
	}
	say("passed")
	return nil
}

func (t *trial) install() error {
	err := run("kubectl run unrestricted --image localhost/pause:1 --dry-run=server")
	if err == nil || !strings.Contains(err.Error(), `violates PodSecurity "restricted`) {
		return fmt.Errorf("the namespace does not enforce Pod Security: %v", err)
	}
	say(`helm install from a registry, under Pod Security "restricted"`)
	err = run(t.guide.push, t.guide.install+settings, "kubectl get configmap kv-paxoskv-founded")
	if err != nil {
		return err
	}
	// Read the password only once, so that a step that changes the Secret fails.
	t.password, err = output(
		"kubectl get secret kv-paxoskv -o go-template={{.data.password|base64decode}}")
	if err != nil {
		return err
	}
	return eventually(func() error {
		status, err := output(t.guide.status)
		if err == nil && !strings.HasPrefix(status, "well: ") {
			err = fmt.Errorf("the new store is not well:\n%s", status)
		}
		return err
	})
}

// restarts runs the steps that the store must outlast. Each returns the pods that it replaces.
func (t *trial) restarts() error {
	ctx, stop := context.WithCancel(running)
	defer stop()
	t.reset()
	go t.watchMachine(ctx)
	go t.count(ctx, service)
	for _, pod := range allPods {
		go t.count(ctx, pod+domain)
	}
	err := t.settle(pods)
	if err != nil {
		return err
	}
	var longest time.Duration
	for _, step := range []struct {
		name    string
		planned bool
		do      func() ([]string, error)
	}{
		{"no change", false, rest},
		{"delete the leader's pod", true, deleteLeader},
		{"rollout restart", true, restartAll},
		{"delete one volume", false, deleteVolume},
		{"helm upgrade", true, t.upgrade},
		{"grow to five", false, t.grow},
		{"shrink to three", false, t.shrink},
		{"grow over kept volumes", false, t.grow},
	} {
		seen, err := t.step(step.do)
		if err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		pause, net := seen.pauses()
		say("%-24s longest pause %3d ms at %s; %3d ms without the machine's stalls", step.name,
			pause.length().Milliseconds(), pause.from.Format(clock), net.Milliseconds())
		if step.planned {
			longest = max(longest, pause.length())
		}
	}
	say("%d answered writes, none lost or doubled; each new pod had a new address",
		len(t.answeredSoFar()))
	verdict := "met"
	if longest > pauseAim {
		verdict = "MISSED"
	}
	say("longest pause in planned restarts: %d ms; the aim of %d ms is %s", longest.Milliseconds(),
		pauseAim.Milliseconds(), verdict)
	return nil
}

// step makes a change, waits for its end, and checks the clients and the list of each pod.
func (t *trial) step(do func() ([]string, error)) (tally, error) {
	t.reset()
	replaced, err := do()
	if err == nil {
		err = t.settle(replaced)
	}
	seen, answered := t.reset(), t.answeredSoFar()
	if err != nil {
		return seen, err
	}
	for _, pod := range pods {
		list, err := t.ask(pod+domain, "LRANGE", "numbers", "0", "-1")
		if err == nil {
			err = compare(list, answered)
		}
		ends := seen.broken[pod+domain]
		if len(ends) > 1 || len(ends) == 1 && !slices.Contains(replaced, pod) {
			err = errors.Join(err,
				fmt.Errorf("it refused or dropped its client while it ran: %v", ends))
		}
		if err != nil {
			return seen, fmt.Errorf("%s: %w", pod, err)
		}
	}
	return seen, nil
}

func (t *trial) answeredSoFar() map[string]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.answered)
}

// settle waits until all clients write, and checks that just the replaced pods have new addresses.
func (t *trial) settle(replaced []string) error {
	err := eventually(func() error {
		t.mu.Lock()
		defer t.mu.Unlock()
		isSlow := func(pod string) bool { return t.writes[pod+domain] < 100 }
		if t.writes[service] < 100 || slices.ContainsFunc(pods, isSlow) {
			return fmt.Errorf("not all clients get answers: %v", t.writes)
		}
		return nil
	})
	if err == nil {
		err = run(rollout)
	}
	if err != nil {
		return err
	}
	for _, pod := range pods {
		var p struct {
			Status struct {
				PodIP             string
				ContainerStatuses [1]struct{ RestartCount int }
			}
		}
		err := eventually(func() error { return getJSON(objects+"pods/"+pod, &p) })
		old, now := t.addresses[pod], p.Status.PodIP
		switch {
		case err != nil:
			return err
		case p.Status.ContainerStatuses[0].RestartCount > 0:
			return fmt.Errorf("%s has crashed", pod)
		case (now != old) != slices.Contains(replaced, pod):
			return fmt.Errorf("%s went from %s to %s; replaced: %v", pod, old, now, replaced)
		}
		t.addresses[pod] = now
	}
	return nil
}

// rest is the control step: it changes nothing, to show the machine's own pauses.
func rest() ([]string, error) {
	time.Sleep(10 * time.Second)
	return nil, nil
}

func deleteLeader() ([]string, error) {
	var leader string
	err := eventually(func() error {
		var all [1]control.ProcessAnswer
		err := getJSON("http://"+pods[0]+domain+":9464/status", &all)
		if all[0].Status == nil || all[0].Status.Proposers[0].Leader == 0 {
			return errors.Join(err, errors.New("nobody leads"))
		}
		leader = pods[all[0].Status.Proposers[0].Leader-1]
		return nil
	})
	if err != nil {
		return nil, err
	}
	return []string{leader}, recreate("pod/"+leader, leader)
}

// recreate deletes resources, and waits until the StatefulSet has replaced the named pods. The wait
// of kubectl 1.34 can take a new object for the old one, and hang (kubernetes/kubernetes#135562).
func recreate(resources string, names ...string) error {
	identify := "kubectl get pod -o jsonpath={..metadata.uid} " + strings.Join(names, " ")
	old, err := output(identify)
	if err != nil {
		return err
	}
	if err := run("kubectl delete --wait=false " + resources); err != nil {
		return err
	}
	return eventually(func() error {
		now, err := output(identify)
		for uid := range strings.FieldsSeq(old) {
			if strings.Contains(now, uid) {
				return fmt.Errorf("the pod %s still exists", uid)
			}
		}
		return err
	})
}

func restartAll() ([]string, error) {
	return pods, run("kubectl rollout restart statefulset/kv-paxoskv", rollout)
}

// deleteVolume wipes the pod that a rollout restarts last, so the next rollout needs its vote.
func deleteVolume() ([]string, error) {
	return pods[:1], recreate("pvc/data-"+pods[0]+" pod/"+pods[0], pods[0])
}

func (t *trial) upgrade() ([]string, error) {
	err := run("helm upgrade"+release+",resources.limits.memory=1G", rollout)
	if err != nil {
		return nil, err
	}
	setting, err := t.ask(service, "CONFIG", "GET", "maxmemory")
	if err == nil && !slices.Contains(setting, "330000000") {
		err = fmt.Errorf("%v is not 33%% of the new memory limit", setting)
	}
	return pods, err
}

func (t *trial) grow() ([]string, error) { return allPods[3:], scale(5, t.guide.grow) }

// shrink keeps the volumes.
func (t *trial) shrink() ([]string, error) {
	err := scale(3, t.guide.shrink...)
	if err != nil {
		return nil, err
	}
	return nil, run("kubectl wait --timeout 1h --for delete pod " + strings.Join(allPods[3:], " "))
}

// scale runs lines that change the replica count, and nothing else.
func scale(replicas int, lines ...string) error {
	pods = allPods[:replicas]
	err := run(lines...)
	if err != nil {
		return err
	}
	return awaitVoters(replicas)
}

// awaitVoters waits until the cluster has so many members, and all vote.
func awaitVoters(replicas int) error {
	return eventually(func() error {
		var m control.MembersAnswer
		list, err := output(admin + "members list --json")
		if err == nil {
			err = json.Unmarshal([]byte(list), &m)
		}
		hasNoVote := func(a control.MemberStatus) bool { return !a.Votes }
		if err == nil && (len(m.Acceptors) != replicas || m.Changing ||
			slices.ContainsFunc(m.Acceptors, hasNoVote)) {
			err = fmt.Errorf("want %d voters:\n%s", replicas, list)
		}
		return err
	})
}

// loseAllVolumes checks that pods do not bootstrap an empty store: the chart must forbid it.
func loseAllVolumes() error {
	say("delete all volumes: no empty store may begin")
	err := recreate("pvc,pods --all", pods...)
	if err != nil {
		return err
	}
	return awaitWaiting()
}

// awaitWaiting waits until the first pod asks for an operator's permission to bootstrap.
func awaitWaiting() error {
	return eventually(func() error {
		log, err := output("kubectl logs " + pods[0])
		if err == nil && !strings.Contains(log, "admin bootstrap") {
			err = fmt.Errorf("%s does not say that it may not bootstrap a store:\n%s", pods[0], log)
		}
		return err
	})
}

// applyRendered founds a store without Helm's hooks, and lets it grow from one replica to three.
func (t *trial) applyRendered() error {
	say("helm uninstall, and helm template | kubectl apply: one replica, then three")
	err := run("helm uninstall kv", "kubectl delete pvc,configmap -l app.kubernetes.io/instance=kv")
	if err == nil && run("kubectl get configmap kv-paxoskv-founded") == nil {
		err = errors.New("the next installation may not bootstrap a store")
	}
	if err != nil {
		return err
	}
	for _, replicas := range []int{1, 3} {
		objects, err := output(fmt.Sprint("helm template", release,
			",existingSecret=kv-paxoskv,replicas=", replicas)) // Helm has kept this Secret
		err = errors.Join(err, write("/run/rendered.yaml", objects))
		if err == nil {
			err = run("kubectl apply -f /run/rendered.yaml")
		}
		if err == nil && replicas == 1 {
			err = errors.Join(awaitWaiting(), run(t.guide.bootstrap))
		}
		if err == nil {
			err = run(rollout)
		}
		if err == nil {
			err = awaitVoters(replicas)
		}
		if err != nil {
			return err
		}
	}
	return run("kubectl delete --cascade=foreground -f /run/rendered.yaml")
}

// installAFXDP bootstraps a new store under the old name. Only one AF_XDP replica fits on a node.
func (t *trial) installAFXDP() error {
	say("helm install one replica with values-afxdp.yaml")
	nic := netlink.NewVeth(netlink.NewLinkAttrs())
	nic.Name, nic.PeerName, nic.HardwareAddr = "eth1", "switch", net.HardwareAddr{2, 0, 0, 0, 0, 1}
	err := errors.Join(netlink.LinkAdd(nic), netlink.LinkSetUp(nic),
		netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: nic.PeerName}}))
	if err != nil {
		return err
	}
	err = run("kubectl delete pvc --all", "kubectl label node node1 wirepaxos/nic=true",
		"kubectl label namespace default --overwrite pod-security.kubernetes.io/enforce=privileged",
		"helm install"+release+",resources.requests.cpu=0,replicas=1,afxdp.macs={"+
			nic.HardwareAddr.String()+"} -f "+chart+"/values-afxdp.yaml")
	if err != nil {
		return err
	}
	link, err := netlink.LinkByName(nic.Name)
	if err != nil || link.Attrs().Xdp == nil || !link.Attrs().Xdp.Attached {
		return errors.Join(err, errors.New("the NIC has no XDP program"))
	}
	_, err = t.ask(service, "SET", "over", "afxdp")
	return err
}
