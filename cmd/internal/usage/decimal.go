package usage

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// leadingZeros matches what would make Go read a number as octal.
var leadingZeros = regexp.MustCompile(`^([+-]?)0[0_]*(\d)`)

// Decimal removes the leading zeros of a number, so that strconv reads it as decimal in base 0. A
// prefix such as 0x stays.
func Decimal(number string) string { return leadingZeros.ReplaceAllString(number, "$1$2") }

// decimal is an integer flag whose leading zeros mean nothing.
type decimal struct{ pflag.Value }

func (d decimal) Set(text string) error { return d.Value.Set(Decimal(text)) }

// makeDecimal changes the integer flags of a command, and of all below it.
func makeDecimal(c *cobra.Command) {
	change := func(f *pflag.Flag) {
		kind := strings.TrimRight(f.Value.Type(), "0123456789")
		if kind == "int" || kind == "uint" {
			f.Value = decimal{f.Value}
		}
	}
	c.Flags().VisitAll(change)
	c.PersistentFlags().VisitAll(change)
	for _, below := range c.Commands() {
		makeDecimal(below)
	}
}
