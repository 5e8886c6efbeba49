package sim

import (
	"slices"

	"wirepaxos/paxos/sim/internal/guarantee"
)

// A volume that is missing at a start leaves an empty directory in its place. It comes later: it is
// mounted on that directory, or its files are copied into it.
const (
	unmountVolume verb = "unmount the volume of {at}"
	mountVolume   verb = "mount the volume of {at}"
	copyVolume    verb = "stop the process on {at}, and copy the volume into its directory"
)

// volume is the state directory of a machine while it is not mounted.
type volume struct {
	disk      *disk
	directory *guarantee.Directory
}

// changeVolume takes a step that concerns a volume, and reports whether it has happened.
func (o *ordinary) changeVolume(st step) bool {
	v := o.places[st.at]
	switch {
	case st.verb == unmountVolume && v.process == nil && v.directory != nil && v.volume == nil:
		v.volume = &volume{v.disk, v.directory}
		v.install(v.member, v.line)
	case st.verb == mountVolume && v.volume != nil:
		o.bringVolume(v, nil)
	case st.verb == copyVolume && v.volume != nil && v.founding != nil:
		o.bringVolume(v, v.disk)
	default:
		return false
	}
	return true
}

// bringVolume gives a machine its volume back, with the further files of another disk, which may be
// nil. The process ends, as it does when its lock file is gone, and its supervisor restarts it.
func (o *ordinary) bringVolume(v *place, beside *disk) {
	if v.process != nil {
		o.end(v, v.kill)
		v.isWanted = true
	}
	v.disk, v.directory = v.volume.disk, v.volume.directory
	v.volume = nil
	if beside == nil {
		return
	}
	for _, n := range beside.synced {
		if !slices.ContainsFunc(v.disk.names, func(own name) bool { return own.path == n.path }) {
			v.disk.names = append(v.disk.names, n)
			v.disk.synced = append(v.disk.synced, n)
		}
	}
}

// lateVolume restarts a machine, whose volume comes after its process.
func (c *composer) lateVolume(v *place) {
	c.then(c.ending(v))
	c.then(step{verb: unmountVolume, at: v.index})
	c.later(step{verb: startProcess, at: v.index})
	c.maybe(40, step{verb: copyVolume, at: v.index})
	c.later(step{verb: mountVolume, at: v.index})
}

// lateVolumes is lateVolume on all hosts at once, as after a power cut of the storage.
func (c *composer) lateVolumes(*place) {
	at, timing := c.at, c.timing
	for _, v := range c.running() {
		c.at, c.timing = at, timing
		c.lateVolume(v)
	}
}
