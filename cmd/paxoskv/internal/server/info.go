package server

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/sys"
)

var infoCommands = []command{
	row("info", -1, 0, info),
	row("lastsave", 1, 0, func(c *conn, _ [][]byte) error {
		c.out.Int(c.server.lastSave())
		return nil
	}),
	row("role", 1, 0, role),
}

func role(c *conn, _ [][]byte) error {
	switch {
	case c.isSentinel():
		c.out.Array(2)
		c.out.Text("sentinel")
		c.out.Array(1)
		c.out.Text(c.server.Primary)
	case c.isReadOnly():
		host, port := c.view().PrimaryAddress()
		number, _ := strconv.ParseInt(port, 10, 64)
		c.out.Array(5)
		c.out.Text("slave")
		c.out.Text(host)
		c.out.Int(number)
		c.out.Text("connected")
		c.out.Int(0)
	default:
		c.out.Array(3)
		c.out.Text("master")
		c.out.Int(0)
		c.out.Array(0)
	}
	return nil
}

// section is a section of INFO, with "name:value" lines. Fields that are not measured are omitted.
type section struct {
	name  string
	write func(c *conn, line func(name string, value any))
}

var sections = []section{
	{"Server", func(c *conn, line func(string, any)) {
		uptime := int(time.Since(c.server.started).Seconds())
		line("redis_version", redisVersion)
		line("paxoskv_version", c.server.Version)
		line("redis_mode", c.mode())
		line("os", "Linux "+sys.KernelRelease()+" "+runtime.GOARCH)
		line("arch_bits", 64)
		line("process_id", os.Getpid())
		line("run_id", c.server.sentinel.RunID)
		line("tcp_port", c.ownPort())
		line("server_time_usec", c.server.wallTime(time.Now()).Microseconds())
		line("uptime_in_seconds", uptime)
		line("uptime_in_days", uptime/86400)
	}},
	{"Clients", func(c *conn, line func(string, any)) {
		line("connected_clients", c.clients.count())
		line("maxclients", c.server.maxClients(c.endpoint))
		line("client_recent_max_input_buffer", c.server.buffers.maxInput.load())
		line("client_recent_max_output_buffer", c.server.buffers.maxOutput.load())
		blocked := c.server.waiters.count.Load()
		if c.isSentinel() {
			blocked = 0
		}
		line("blocked_clients", blocked)
	}},
	{"Memory", func(c *conn, line func(string, any)) {
		resident := residentBytes()
		used, maxBytes := c.server.memory()
		line("used_memory", used)
		line("used_memory_human", human(used))
		line("used_memory_rss", resident)
		line("used_memory_rss_human", human(resident))
		line("used_memory_peak", c.stats.peak.Load())
		line("used_memory_peak_human", human(int(c.stats.peak.Load())))
		line("maxmemory", maxBytes)
		line("maxmemory_human", human(int(maxBytes)))
		line("maxmemory_policy", "noeviction")
		line("maxmemory_clients", c.server.buffers.limit.Load())
		line("mem_clients_normal", c.server.buffers.total())
		line("paxoskv_mem_clients_input", c.server.buffers.input.Load())
		line("paxoskv_mem_clients_output", c.server.buffers.output.Load())
		var level uint32 // it decides how used_memory counts
		c.server.replica.Peek(func() { level = c.server.Store.AppliedLevel() })
		line("paxoskv_level", level)
		ratio := float64(resident) / float64(max(used, 1))
		line("mem_fragmentation_ratio", fmt.Sprintf("%.2f", ratio))
	}},
	{"Persistence", func(c *conn, line func(string, any)) {
		if c.server.loading() {
			line("loading", 1)
		} else {
			line("loading", 0)
		}
		line("rdb_last_save_time", c.server.lastSave())
	}},
	{"Stats", func(c *conn, line func(string, any)) {
		line("total_connections_received", c.stats.connections.Load())
		line("total_commands_processed", c.stats.commands.Load())
		line("paxoskv_commands_on_loop", c.server.onLoop.Load())
		line("instantaneous_ops_per_sec", c.stats.rate.Load())
		line("total_net_input_bytes", c.stats.received.Load())
		line("total_net_output_bytes", c.stats.sent.Load())
		line("rejected_connections", c.stats.refused.Load())
		var counts store.Counts
		c.server.replica.Peek(func() { counts = c.server.Store.Counts })
		line("expired_keys", counts.Expired)
		line("evicted_keys", 0)
		line("evicted_clients", c.stats.evicted[overTotal].Load())
		line("client_query_buffer_limit_disconnections", c.stats.evicted[overQuery].Load())
		line("client_output_buffer_limit_disconnections", c.stats.evicted[overOutput].Load())
		line("keyspace_hits", counts.Hits)
		line("keyspace_misses", counts.Misses)
		line("pubsub_channels", len(c.hub.channels(ordinary, "")))
		line("pubsub_patterns", len(c.hub.channels(pattern, "")))
		line("pubsubshard_channels", len(c.hub.channels(sharded, "")))
	}},
	{"Replication", func(c *conn, line func(string, any)) {
		if c.isReadOnly() {
			host, port := c.view().PrimaryAddress()
			line("role", "slave")
			line("master_host", host)
			line("master_port", port)
			line("master_link_status", "up")
			line("slave_read_only", 1)
		} else {
			line("role", "master")
		}
		line("connected_slaves", 0)
		line("paxoskv_node", c.server.Node)
		line("paxoskv_leads", yesNo(c.server.replica.Leads()))
		line("paxoskv_quorum", yesNo(c.server.quorum.lost() == nil))
		line("paxoskv_master", c.server.sentinel.Agreed())
		line("paxoskv_peers", strings.Join(c.server.sentinel.Addresses(), ","))
	}},
	{"CPU", func(_ *conn, line func(string, any)) {
		var u unix.Rusage
		_ = unix.Getrusage(unix.RUSAGE_SELF, &u)
		line("used_cpu_sys", fmt.Sprintf("%d.%06d", u.Stime.Sec, u.Stime.Usec))
		line("used_cpu_user", fmt.Sprintf("%d.%06d", u.Utime.Sec, u.Utime.Usec))
	}},
	{"Cluster", func(_ *conn, line func(string, any)) { line("cluster_enabled", 0) }},
	{"Keyspace", func(c *conn, line func(string, any)) {
		var all, expiring [store.Databases]int
		c.server.replica.Peek(func() {
			for i := range all {
				all[i], expiring[i] = c.server.Store.Keys(i)
			}
		})
		for i, n := range all {
			if n > 0 {
				line(fmt.Sprintf("db%d", i),
					fmt.Sprintf("keys=%d,expires=%d,avg_ttl=0", n, expiring[i]))
			}
		}
	}},
}

// sentinelSections are those of a Sentinel's port.
var sentinelSections = []section{sections[0], sections[1],
	{"Sentinel", func(c *conn, line func(string, any)) {
		line("sentinel_masters", 1)
		line("sentinel_tilt", 0)
		line("master0", c.view().Summary())
	}},
}

func info(c *conn, args [][]byte) error {
	all := len(args) == 1
	var wanted []string
	for _, arg := range args[1:] {
		w := word(arg)
		all = all || w == "all" || w == "default" || w == "everything"
		wanted = append(wanted, w)
	}
	var b strings.Builder
	has := sections
	if c.isSentinel() {
		has = sentinelSections
	}
	for _, s := range has {
		if !all && !slices.Contains(wanted, strings.ToLower(s.name)) {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		fmt.Fprintf(&b, "# %s\r\n", s.name)
		s.write(c, func(name string, value any) {
			fmt.Fprintf(&b, "%s:%v\r\n", name, value)
		})
	}
	c.out.Verbatim(b.String())
	return nil
}

func yesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

func (s *Server) port() string { return s.Address[strings.LastIndexByte(s.Address, ':')+1:] }

// ownPort returns the port that this client uses.
func (c *conn) ownPort() string {
	address := c.server.Address
	if c.isSentinel() {
		address = c.server.SentinelAddress
	} else if c.isReadOnly() {
		address = c.server.ReadOnlyAddress
	}
	_, port, _ := net.SplitHostPort(address)
	return port
}

// residentBytes returns the resident set size of the process.
func residentBytes() (bytes int) {
	f, err := os.Open("/proc/self/statm")
	if err != nil {
		return 0
	}
	defer f.Close()
	var size, resident int
	_, _ = fmt.Fscan(bufio.NewReader(f), &size, &resident)
	return resident * os.Getpagesize()
}

func human(bytes int) string {
	value, unit := float64(bytes), "B"
	for _, next := range []string{"K", "M", "G", "T"} {
		if value < 1024 {
			break
		}
		value, unit = value/1024, next
	}
	return fmt.Sprintf("%.2f%s", value, unit)
}
