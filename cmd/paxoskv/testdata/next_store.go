package store

import "bytes"

// What the next version of the store could change: SHOUT is new, and APPEND appends capitals. Only
// the build of TestLongUpgrade has this file.
func init() {
	since["shout"] = Level
	commands["shout"] = commandRow{"shout", 2, Writes | MayGrow, 1, 1, 1, func(c *call) error {
		c.args = append(c.args[:2:2], []byte("!"))
		return appendString(c)
	}}.command()
	commands["append"].handler = handler(func(c *call) error {
		if c.level >= Level {
			c.args = append(c.args[:2:2], bytes.ToUpper(c.args[2]))
		}
		return appendString(c)
	})
}
