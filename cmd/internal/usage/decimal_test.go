package usage

import (
	"testing"

	"github.com/spf13/cobra"
)

func TestNumbersAreDecimal(t *testing.T) {
	for text, want := range map[string]int{"0512": 512, "-010": -10, "09": 9, "000": 0, "0": 0,
		"100": 100, "0x10": 16} {
		var fromFlag, fromVariable int
		root := &cobra.Command{Use: "x"}
		y := &cobra.Command{Use: "y", Run: func(*cobra.Command, []string) {}}
		root.PersistentFlags().IntVar(&fromFlag, "a", 1, "")
		y.Flags().IntVar(&fromVariable, "b", 1, "")
		root.AddCommand(y)
		Complete(root)
		t.Setenv("X_B", text)
		root.SetArgs([]string{"y", "--a=" + text})
		if err := root.Execute(); err != nil || fromFlag != want || fromVariable != want {
			t.Errorf("%s: %d from a flag, and %d from a variable; %v", text, fromFlag, fromVariable,
				err)
		}
	}
}
