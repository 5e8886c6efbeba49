package store

import (
	"errors"
	"strings"
)

// maxCells bounds the time of LCS: it is how many pairs of bytes Redis compares at most.
const maxCells = maxText / 4

// lcsOptions are the options of LCS.
type lcsOptions struct {
	length, ranges, rangeLengths bool // LEN, IDX and WITHMATCHLEN
	shortest                     int64
}

// commonRange is a common substring, at offsets a and b.
type commonRange struct{ a, b, length int }

func parseLCSOptions(args [][]byte) (o lcsOptions, err error) {
	for i := 0; i < len(args); i++ {
		switch option := strings.ToLower(string(args[i])); {
		case option == "len":
			o.length = true
		case option == "idx":
			o.ranges = true
		case option == "withmatchlen":
			o.rangeLengths = true
		case option == "minmatchlen" && i+1 < len(args):
			i++
			o.shortest, err = parseInt(args[i])
			if err != nil {
				return o, err
			}
		default:
			return o, errSyntax
		}
	}
	if o.length && o.ranges {
		return o, redisError(
			"ERR If you want both the length and indexes, please just use IDX.")
	}
	return o, nil
}

func longestCommon(c *call) error {
	a, err := c.findText(c.args[1])
	b, err2 := c.findText(c.args[2])
	if err != nil || err2 != nil {
		return errors.New("ERR The specified keys must contain string values")
	}
	o, err := parseLCSOptions(c.args[3:])
	if err != nil {
		return err
	}
	if (len(a)+1)*(len(b)+1) > maxCells {
		return errors.New("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len")
	}
	cells := (len(a) + 1) * (len(b) + 1)
	c.spend(4*cells, cells/8+8*len(b)+argBytes*min(len(a), len(b)))
	length, ranges := commonRanges(a, b)
	switch {
	case o.length:
		c.out.Int(int64(length))
	case o.ranges:
		c.replyRanges(o, length, ranges)
	default:
		common := make([]byte, 0, length)
		for i := len(ranges) - 1; i >= 0; i-- {
			r := ranges[i]
			common = append(common, a[r.a:r.a+r.length]...)
		}
		c.out.Bulk(common)
	}
	return nil
}

func (c *call) replyRanges(o lcsOptions, length int, ranges []commonRange) {
	shown := ranges[:0]
	for _, r := range ranges {
		if int64(r.length) >= o.shortest {
			shown = append(shown, r)
		}
	}
	c.out.Map(2)
	c.out.Text("matches")
	c.out.Array(len(shown))
	for _, r := range shown {
		if o.rangeLengths {
			c.out.Array(3)
		} else {
			c.out.Array(2)
		}
		for _, from := range []int{r.a, r.b} {
			c.out.Array(2)
			c.out.Int(int64(from))
			c.out.Int(int64(from + r.length - 1))
		}
		if o.rangeLengths {
			c.out.Int(int64(r.length))
		}
	}
	c.out.Text("len")
	c.out.Int(int64(length))
}

// commonRanges returns the length of a longest common subsequence, and its ranges from the last to
// the first. Of several subsequences it takes the one that Redis finds.
func commonRanges(a, b []byte) (length int, ranges []commonRange) {
	width := len(b) + 1
	above, row := make([]int32, width), make([]int32, width) // lengths for a[:i] and b[:j]
	shortenA := make([]uint64, ((len(a)+1)*width+63)/64)     // bits: a[:i-1] has more than b[:j-1]
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			switch {
			case a[i-1] == b[j-1]:
				row[j] = above[j-1] + 1
			case above[j] > row[j-1]:
				row[j] = above[j]
				at := i*width + j
				shortenA[at/64] |= 1 << (at % 64)
			default:
				row[j] = row[j-1]
			}
		}
		above, row = row, above
	}
	inRange := false
	for i, j := len(a), len(b); i > 0 && j > 0; {
		at := i*width + j
		switch {
		case a[i-1] == b[j-1]:
			if !inRange {
				ranges = append(ranges, commonRange{a: i, b: j})
			}
			i, j = i-1, j-1
			r := &ranges[len(ranges)-1]
			*r = commonRange{i, j, r.length + 1}
			inRange = true
			continue
		case shortenA[at/64]>>(at%64)&1 != 0:
			i--
		default:
			j--
		}
		inRange = false
	}
	return int(above[len(b)]), ranges
}
