package store

// From feature level 7 on, a script that only EVAL has brought is evictable. Such scripts never
// make the store full. Above maxmemory they are dropped after each request, the least recently used
// first. Only uses that go through the log count, so all replicas drop the same.

// maxSpared is how many bytes of evictable scripts stay even in a full store, up to a sixteenth of
// maxmemory. Clients that drain it call their scripts by hash, some without a retry.
const maxSpared = 1 << 20

// noteUse makes a script the newest of the evictable ones.
func (s *scripts) noteUse(script *knownScript) {
	newest, _, _ := s.evictable.Max()
	if script.used != 0 && script.used == newest {
		return
	}
	s.pin(script)
	script.used = newest + 1
	s.evictable.Set(script.used, script.hash)
	s.evictableBytes += script.size()
}

// pin keeps a script until SCRIPT FLUSH.
func (s *scripts) pin(script *knownScript) {
	if script.used != 0 {
		s.evictable.Delete(script.used)
		s.evictableBytes -= script.size()
		script.used = 0
	}
}

// evictScripts drops evictable scripts while the store is above maxmemory.
func (s *dataset) evictScripts() {
	limit, all := s.settings.MaxMemory(s.request.MaxMemory), &s.scripts
	spared := int(min(maxSpared, limit/16))
	for limit != 0 && all.evictableBytes > spared && uint64(s.Bytes()) > limit {
		_, hash, _ := all.evictable.Min()
		script, _ := all.known.remove(hash)
		all.pin(script)
		all.bytes -= script.size()
	}
}
