package main

import (
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// nodeIP is the address of the API server and of the DNS. The files in config have it too.
const nodeIP = "10.88.0.1"

// kubeletSysctls has the values that kubelet would set for the whole machine. To prevent that,
// kubelet is shown private files that already hold these values.
var kubeletSysctls = map[string]string{"vm/overcommit_memory": "1", "vm/panic_on_oom": "0",
	"kernel/panic": "10", "kernel/panic_on_oops": "1", "kernel/keys/root_maxkeys": "1000000",
	"kernel/keys/root_maxbytes": "25000000"}

// isolate turns the new namespaces into a machine for Kubernetes. It stops at the first error,
// since a later step would then write to the real machine.
func isolate() error {
	var m mounts
	m.mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	m.mount("proc", "/proc", "proc", 0, "")
	// Pods stay in the cgroups of this process.
	trees := map[string]int{"/sys/fs/cgroup": m.clone("/sys/fs/cgroup", unix.MOUNT_ATTR_RDONLY)}
	for _, name := range []string{"conda", "debian", "skopeo", "source", "scratch"} {
		trees["/run/"+name] = m.clone(name, 0)
	}
	trees["/var/log"] = m.clone("logs", 0)
	m.mount("sysfs", "/sys", "sysfs", unix.MS_RDONLY, "")
	m.mount("tmpfs", "/run", "tmpfs", 0, "mode=755")
	// A container's exit syncs its root file system, so keep the roots off the volumes' disk.
	m.mount("tmpfs", "/var/lib", "tmpfs", 0, "mode=755")
	for path, tree := range trees {
		m.attach(tree, path)
	}
	m.write("/run/etc/resolv.conf", "nameserver "+nodeIP)
	m.write("/run/etc/hosts", "127.0.0.1 localhost\n"+nodeIP+" node1")
	m.write("/run/etc/machine-id", "0123456789abcdef0123456789abcdef")
	m.write("/run/etc/containers/policy.json", `{"default": [{"type": "insecureAcceptAnything"}]}`)
	m.write("/run/etc/containers/registries.conf",
		fmt.Sprintf("[[registry]]\nlocation = %q\ninsecure = true", registryAddress))
	m.mount("overlay", "/etc", "overlay", 0, "lowerdir=/run/etc:/etc")
	m.mount("overlay", "/usr", "overlay", 0, "lowerdir=/run/debian/usr:/usr")
	for name, value := range kubeletSysctls {
		m.write("/run/sysctl/"+name, value)
		m.mount("/run/sysctl/"+name, "/proc/sys/"+name, "", unix.MS_BIND, "")
	}
	// Only a rootless runc goes on if it cannot make a cgroup.
	m.write("/run/bin/runc", "#!/bin/sh\nPATH=/usr/sbin:/usr/bin exec runc --rootless=true \"$@\"")
	for _, name := range []string{"iptables", "iptables-save", "iptables-restore"} {
		m.write("/run/bin/"+name, "#!/bin/sh\nexec xtables-nft-multi "+name+` "$@"`)
	}
	m.write("/run/bin/skopeo", `#!/bin/sh
export LD_LIBRARY_PATH=$(printf %s: /run/skopeo/lib/*-gnu /run/skopeo/usr/lib/*-gnu)/usr/lib
exec /run/skopeo/usr/bin/skopeo --tmpdir /run/scratch "$@"`)
	m.mount("", "/", "", unix.MS_REC|unix.MS_SHARED, "") // propagate to pods, not to the host
	if errors.Is(m.err, os.ErrPermission) || errors.Is(m.err, unix.ENODEV) {
		return fmt.Errorf("%w: %w", errCannot, m.err)
	}
	if m.err != nil {
		return m.err
	}
	return errors.Join(unix.Sethostname([]byte("node1")), os.Chdir("/run/source"),
		addBridge())
}

// mounts changes the mount namespace. After an error it does nothing.
type mounts struct{ err error }

func (m *mounts) do(path string, f func() error) {
	if m.err == nil {
		m.err = os.NewSyscallError("mount "+path, f())
	}
}

func (m *mounts) mount(source, path, kind string, flags uintptr, options string) {
	m.do(path, func() error { return unix.Mount(source, path, kind, flags, options) })
}

func (m *mounts) write(path, text string) {
	m.do(path, func() error { return write(path, text+"\n") })
}

// clone returns a detached copy of the mounts at path, which later mounts cannot hide.
func (m *mounts) clone(path string, attributes uint64) (tree int) {
	m.do(path, func() (err error) {
		tree, err = unix.OpenTree(unix.AT_FDCWD, path,
			unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
		if err != nil {
			return err
		}
		return unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE,
			&unix.MountAttr{Attr_set: attributes})
	})
	return tree
}

func (m *mounts) attach(tree int, path string) {
	m.do(path, func() error {
		defer unix.Close(tree)
		return errors.Join(os.MkdirAll(path, 0o755),
			unix.MoveMount(tree, "", unix.AT_FDCWD, path, unix.MOVE_MOUNT_F_EMPTY_PATH))
	})
}

// addBridge makes the network of the pods, with a route for Services and no default route.
func addBridge() error {
	subnet := func(ip string) *net.IPNet {
		return &net.IPNet{IP: net.ParseIP(ip), Mask: net.CIDRMask(24, 32)}
	}
	// Without a MAC of its own a bridge takes that of a pod, and changes it when that pod ends.
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "cni0", Flags: net.FlagUp,
		HardwareAddr: net.HardwareAddr{2, 0, 10, 88, 0, 1}}}
	err := netlink.LinkAdd(bridge)
	if err != nil {
		return fmt.Errorf("%w: add a bridge: %w", errCannot, err)
	}
	return errors.Join(netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}),
		netlink.AddrAdd(bridge, &netlink.Addr{IPNet: subnet(nodeIP)}),
		netlink.RouteAdd(&netlink.Route{LinkIndex: bridge.Index, Dst: subnet("10.96.0.0")}))
}
