package hosts

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/ethtool"
)

// A result has all that is needed to repeat it: the description of each host, and for each run of
// a set-up a folder with its files. A job's key is never among them.

// readHardware describes this host and its NIC.
func readHardware(i *nic.Interface) bench.Host {
	machine := bench.ReadMachine()
	h := bench.Host{CPU: machine.CPU, Kernel: machine.Kernel, Governor: machine.Governor,
		Interface: i.Name, Driver: i.Driver, SpeedMbps: i.SpeedMbps, MTU: i.MTU}
	// What a host does not say stays empty.
	_, h.DriverVersion, _ = ethtool.DriverVersion(i.Name)
	h.Firmware, _ = ethtool.Firmware(i.Name)
	commandLine, _ := netdev.ReadText("/proc/cmdline")
	h.CommandLine = withoutSecrets(commandLine)
	files, err := netdev.OpenSysfs(i.Name, i.Index)
	if err != nil {
		return h
	}
	defer files.Close()
	if p := files.PCIe(); p != nil {
		h.PCIID, h.PCIeLink = p.ID, p.String()
	}
	return h
}

// A machine that boots over the network may get credentials as parameters of its kernel.
var (
	secretParameter = regexp.MustCompile(`(?i)(\S*(?:key|pass|secret|token|credential)[^\s=]*=)` +
		`(?:"[^"]*"|\S*)`)
	loginInAddress = regexp.MustCompile(`(://|iscsi:)\S*@`)
)

// withoutSecrets hides the credentials in a kernel's command line, since results get published.
func withoutSecrets(commandLine string) string {
	commandLine = secretParameter.ReplaceAllString(commandLine, "${1}…")
	return loginInAddress.ReplaceAllString(commandLine, "${1}…@")
}

// describe returns the host for the result.
func (h *host) describe() bench.Host {
	about := h.facts.Hardware
	about.Name, about.Role = h.name, h.role()
	about.Mode, about.Tuning = h.mode, h.changes
	if h.core != dataplane.NoCore {
		about.Core = new(h.core)
	}
	return about
}

// record is what a host keeps of a job.
type record struct {
	Log       []byte            // its standard error, also from before a restart
	NIC       state             // while it ran
	Intervals map[string][]byte // the interval logs of a client, by their names
}

// maxLogBytes bounds the log of a job.
const maxLogBytes = 1 << 20

// Write adds to the log, until that is full.
func (r *record) Write(text []byte) (int, error) {
	if len(r.Log) < maxLogBytes {
		r.Log = append(r.Log, text...)
		if len(r.Log) >= maxLogBytes {
			r.Log = append(r.Log, "The log is cut off here.\n"...)
		}
	}
	return len(text), nil
}

// readIntervals reads the interval logs in a job's directory.
func (r *record) readIntervals(dir string) error {
	entries, err := os.ReadDir(dir)
	r.Intervals = map[string][]byte{}
	for _, e := range entries {
		if err == nil && filepath.Ext(e.Name()) == filepath.Ext(intervalsFile) {
			r.Intervals[e.Name()], err = os.ReadFile(filepath.Join(dir, e.Name()))
		}
	}
	return err
}

// files are those of a result beside its suite, by their paths.
type files map[string][]byte

// addRun adds the folder of one run of a set-up. jobs and records are indexed like hosts.
func (f files) addRun(name string, hosts []*host, jobs []*job, records []*record) {
	add := func(file string, data []byte) {
		f[filepath.Join("runs", bench.FileName(name), strings.ReplaceAll(file, "/", "_"))] = data
	}
	var commands []byte
	for i, h := range hosts {
		if jobs[i] == nil {
			continue
		}
		add(clusterFile, jobs[i].Cluster)
		commands = fmt.Appendf(commands, "%s: wirepaxos %s\n", h.name, strings.Join(jobs[i].Args, " "))
		if r := records[i]; r != nil {
			add(h.name+".log", r.Log)
			add(h.name+"-nic.txt", r.NIC.text())
			for file, data := range r.Intervals {
				add(file, data)
			}
		}
	}
	add("commands.txt", commands)
}

// text returns a line for each setting.
func (s state) text() (text []byte) {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		text = fmt.Appendf(text, "%s: %s\n", name, s[name])
	}
	return text
}

// WriteFiles writes the result into a new or old folder: the suite with its histograms, and the
// files of each run.
func (r *Result) WriteFiles(dir string) error {
	if err := r.Suite.WriteFiles(dir); err != nil {
		return err
	}
	for name, data := range r.files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, data, 0o644); err != nil {
			return err
		}
	}
	return nil
}
