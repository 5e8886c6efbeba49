package statedir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"wirepaxos/paxos/internal/shell/bootstrap"
)

// A directory can have the pins of several clusters. A disaster recovery leaves the old cluster's.
// A node's state may also have been copied or mounted beside the pin of a node that had waited, or
// that had even bootstrapped. Releases up to 0.10.0 then voided the real pin as a recovery does.
// paxos/wal/FORMAT.md, "Identity and pin", has the rule.

// candidate is the pin of one cluster.
type candidate struct {
	bootstrap.Status
	text   []byte // as founded.pin has it
	hasRun bool   // the node has voted there, or the cluster has had a leader
}

// parsePin parses a pin with its line for the checksum.
func parsePin(data []byte) (bootstrap.Status, error) {
	text := data[:max(0, bytes.LastIndex(data, []byte("crc32c=")))]
	if !bytes.Equal(data, withSum(text)) {
		return bootstrap.Status{}, errors.New("checksum mismatch")
	}
	return bootstrap.Parse(text)
}

// choosePin returns the pin that counts, or nil if there is none. file is the content of
// founded.pin. A pin that cannot be parsed is returned, for its reader to report.
func (s *State) choosePin(file []byte, all map[string]*record) ([]byte, error) {
	own, err := parsePin(file)
	isDecided := err != nil || own.IsRecovered() || s.Lost()
	if len(file) > 0 && isDecided {
		return file, nil
	}
	candidates, err := s.recordedPins(all)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(candidates, func(c candidate) bool { return c.Cluster == own.Cluster })
	switch {
	case len(file) > 0 && len(candidates) == 0:
		return file, nil
	case len(file) > 0 && i >= 0:
		candidates[i].text = file
	case len(candidates) == 0:
		return nil, nil
	}
	ran := slices.DeleteFunc(slices.Clone(candidates),
		func(c candidate) bool { return !c.hasRun })
	switch len(ran) {
	case 0:
		return candidates[0].text, nil
	case 1:
		return ran[0].text, nil
	}
	older, newer := ran[0].Cluster, ran[len(ran)-1].Cluster
	return nil, fmt.Errorf("it has the state of two clusters, as after a copy or a late mount: "+
		"0x%016x is the older one, and 0x%016x the newer one. On every node, move the files of the "+
		"one that you give up out of the directory: c%016[1]x-* or c%016[2]x-*", older, newer)
}

// recordedPins returns the pins in the records that no disaster recovery has ended, oldest first.
func (s *State) recordedPins(all map[string]*record) ([]candidate, error) {
	var live, voided []candidate
	for _, base := range slices.Sorted(maps.Keys(all)) {
		values := all[base].values
		if values[keyPin] == "" {
			continue
		}
		c := candidate{text: withSum([]byte(values[keyPin]))}
		c.Status, _ = parsePin(c.text)
		c.hasRun = values[keyMarker] != "" || c.Roster.Version != 0
		_, err := s.sibling(base).readFile(unpinnedEnding)
		switch {
		case err == nil:
			voided = append(voided, c)
		case errors.Is(err, fs.ErrNotExist):
			live = append(live, c)
		default:
			return nil, err
		}
	}
	byAge := func(a, b candidate) int { return a.CompareAge(b.Charter) }
	isRecovered := func(c candidate) bool { return c.IsRecovered() }
	if len(voided) > 0 && !s.Lost() && !slices.ContainsFunc(live, isRecovered) {
		latest := slices.MaxFunc(voided, byAge)
		ended, err := s.wasRecovered(latest.Cluster)
		if err != nil {
			return nil, err
		}
		if !ended {
			live = append(live, latest)
		}
	}
	slices.SortStableFunc(live, byAge)
	return live, nil
}

// wasRecovered reports whether the last disaster recovery in the directory was that of a cluster.
func (s *State) wasRecovered(cluster uint64) (bool, error) {
	file, err := s.readFile("old.toml")
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	head, _, _ := bytes.Cut(file, []byte("\n"))
	return bytes.Contains(head, fmt.Appendf(nil, "0x%016x", cluster)), err
}
