package store

// objectHelp is the reply to OBJECT HELP.
var objectHelp = []string{
	"OBJECT <subcommand> <key>. The subcommands are:",
	"ENCODING: how Redis would keep the value.",
	"FREQ: not supported, since nothing is evicted.",
	"IDLETIME: always 0, since reads leave no trace.",
	"REFCOUNT: always 1.",
}

var objectArities = arities{"help": 2, "encoding": 3, "freq": 3, "idletime": 3, "refcount": 3}

func describeValue(c *call) error {
	name, err := objectArities.check("object", c.args)
	if err != nil {
		return err
	}
	if name == "help" {
		c.out.Array(len(objectHelp))
		for _, line := range objectHelp {
			c.out.Simple(line)
		}
		return nil
	}
	e := c.entry(c.args[2])
	switch {
	case e == nil:
		c.out.Null()
	case name == "encoding":
		c.out.Text(encoding(e.value))
	case name == "freq":
		return redisError("ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.")
	case name == "idletime":
		c.out.Int(0)
	default:
		c.out.Int(1)
	}
	return nil
}

// encoding returns the encoding that Redis would use for a value of this size. Tools display it.
func encoding(v value) string {
	isSmall := v.len() <= 128 && v.size() <= 8192
	switch kind := v.kind(); {
	case kind == "string":
		t := v.(*text).bytes
		if _, err := parseInt(t); err == nil {
			return "int"
		}
		if len(t) <= 44 {
			return "embstr"
		}
		return "raw"
	case kind == "stream":
		return kind
	case kind == "list":
		return "quicklist"
	case isSmall && kind != "set":
		return "listpack"
	case kind == "zset":
		return "skiplist"
	}
	return "hashtable"
}
