package sample

import (
	"fmt"
	"testing"

	"wirepaxos/internal/sys"
	"wirepaxos/internal/tier"
)

func init() { tier.ManyReplicas() }

func TestLongKey(t *testing.T) {
	fmt.Print(tier.Variants(t, 1, 1, 2, 3), " long=", tier.IsLong(t), " zeros=", !sys.SkipZeros, " ")
}

func TestRoot(t *testing.T) {
	tier.System(t)
	fmt.Print("root ")
}

func TestSeeds(t *testing.T) {
	tier.Long(t)
	t.Run("a", func(t *testing.T) { fmt.Print("seeds long=", tier.IsLong(t), " ") })
}
