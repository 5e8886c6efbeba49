package scenario

import "fmt"

func seals() *Scenario {
	return &Scenario{
		Name:  "seal",
		Title: "what frame authentication costs",
		x:     "outstanding",
		Short: "What frame authentication costs",
		Long: `One client has 1 and 256 values of 64 bytes in flight in the packed layout, in turn with plain frames
and with an authentication tag on each, as nodes with a key file send them.`,
		Example: "  wirepaxos bench seal\n  wirepaxos bench seal --transport afxdp,udp --points o1-",
		points: func(o *Options) (points []*point) {
			for _, outstanding := range []int{1, 256} {
				for _, t := range o.over("afxdp") {
					c := o.defaults(t)
					c.Load.Outstanding = outstanding
					name := fmt.Sprintf("%s-o%d-", t, outstanding)
					points = append(points, &point{name: name + "plain", series: titles[t],
						trial: c})
					c.Sealed = true
					points = append(points, &point{name: name + "sealed",
						series: titles[t] + ", sealed", trial: c})
				}
			}
			return points
		},
		notes: shares("plain frames", 90),
	}
}
