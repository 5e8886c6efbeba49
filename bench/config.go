package bench

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
)

// Field returns a field by its JSON name: a string, an int or a float64; nil if there is none.
func (c *Config) Field(name string) (value any) {
	c.fields(func(field string, v any) {
		if field == name {
			value = v
		}
	})
	return value
}

// reportedFields are empty in the files of clients before release 0.8, whatever the nodes had.
var reportedFields = []string{"key", "busy_poll", "driver"}

// Differences names the fields in which two configurations differ, each with both values.
func (c *Config) Differences(other *Config) (list []string) {
	c.fields(func(name string, before any) {
		after := other.Field(name)
		isUnknown := slices.Contains(reportedFields, name) && (before == "" || after == "")
		if after != before && !isUnknown {
			list = append(list, fmt.Sprintf("%s: %v before, %v after", name, before, after))
		}
	})
	return list
}

// fields calls visit for each field, with its JSON name.
func (c *Config) fields(visit func(name string, value any)) {
	v := reflect.ValueOf(*c)
	for i := range v.NumField() {
		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		visit(name, v.Field(i).Interface())
	}
}

// text returns a field for people: "1,359,064", "packed".
func (c *Config) text(name string) string {
	if rate, ok := c.Field(name).(float64); ok && rate == math.Trunc(rate) {
		return grouped(rate)
	}
	return fmt.Sprint(c.Field(name))
}

func (c *Config) isOurs() bool { return c.System == "" || c.System == "wirepaxos" }

// sockets says which transport and mode a benchmark's ports got: "afxdp in copy mode on veth".
func (c *Config) sockets() string {
	text := c.Transport
	if c.Mode != "" {
		text += " in " + c.Mode + " mode"
	}
	if c.Driver != "" {
		text += " on " + c.Driver
	}
	if c.MTU != 0 {
		text += fmt.Sprintf(" (joined %s, MTU %d)", c.Joined, c.MTU)
	}
	if c.SharedMemory {
		text += ", and shared memory"
	}
	if c.Segmented {
		text += ", segmented"
	}
	return text
}
