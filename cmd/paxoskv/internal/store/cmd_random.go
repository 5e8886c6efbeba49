package store

import (
	"errors"
	"math"
	"strings"
)

// sample describes the random elements that a command asks for.
type sample struct {
	single bool  // one element, not wrapped in an array
	count  int64 // if negative, elements may repeat
	paired bool  // each comes with its value or score
}

// maxRepeats bounds a sample with repetitions. Otherwise a tiny request could allocate any amount
// of memory.
const maxRepeats = 1 << 20

var errRange = errors.New("ERR value is out of range")

// parseSample parses the arguments after the key: a count, and option if that is not empty.
func parseSample(args [][]byte, option string) (d sample, err error) {
	switch {
	case len(args) == 0:
		return sample{single: true, count: 1}, nil
	case option == "" && len(args) > 1:
		return d, errSyntax
	}
	d.count, err = parseInt(args[0])
	if err != nil {
		return d, err
	}
	if d.count == math.MinInt64 {
		return d, errors.New("ERR value is out of range, " +
			"value must between -9223372036854775807 and 9223372036854775807")
	}
	d.paired = len(args) > 1
	if d.paired {
		if len(args) > 2 || !strings.EqualFold(string(args[1]), option) {
			return d, errSyntax
		}
		if d.count > math.MaxInt64/2 {
			return d, errRange
		}
	}
	if d.count < -maxRepeats {
		return d, errRange
	}
	return d, nil
}

// sample returns random indexes below length.
func (c *call) sample(d sample, length int) []int {
	if length == 0 {
		return nil
	}
	if d.count < 0 {
		c.spend(-int(d.count)*(visitSteps+2*findSteps(length, 0)), -int(d.count)*8)
		places := make([]int, -d.count)
		for i := range places {
			places[i] = c.rand().IntN(length)
		}
		return places
	}
	// Floyd's algorithm: pick an index up to last, or last itself if that index is taken.
	count := int(min(d.count, int64(length)))
	c.spend(count*(keySteps+findSteps(length, 0)), count*argBytes)
	places, taken := make([]int, 0, count), make(map[int]bool, count)
	for last := length - count; last < length; last++ {
		place := c.rand().IntN(last + 1)
		if taken[place] {
			place = last
		}
		taken[place] = true
		places = append(places, place)
	}
	return places
}

// replySample writes random items of a dict, or null for a single item of an empty one. For paired
// samples, write writes a value, and size is a lower bound on its bytes.
func replySample[V any](c *call, d sample, items *dict[V], write func(V), size func(V) int) {
	places, bytes := c.sample(d, items.len()), 0
	for i := 0; d.count < 0 && i < len(places); i++ {
		name, value := items.at(places[i])
		bytes += len(name)
		if d.paired {
			bytes += size(value)
		}
	}
	switch {
	case !c.out.holds(bytes): // before any of it is built
		return
	case d.single && len(places) == 0:
		c.out.Null()
		return
	case d.paired:
		c.out.Pairs(len(places))
	case !d.single:
		c.out.Array(len(places))
	}
	for _, place := range places {
		name, value := items.at(place)
		if d.paired {
			c.out.Pair()
		}
		c.out.Text(name)
		if d.paired {
			write(value)
		}
	}
}
