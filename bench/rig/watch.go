package rig

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/internal/wait"
)

// Watch prints the servers' status every two seconds, until ctx is done or a server exits.
func (c *Cluster) Watch(ctx context.Context, to io.Writer) error {
	for {
		if wait.Sleep(ctx, 2*time.Second) != nil {
			return nil
		}
		all, err := c.Statuses()
		if err != nil && ctx.Err() == nil {
			return bench.Failed("%w", err)
		}
		var line []string
		for _, s := range all {
			group := ""
			if len(c.File.Groups) > 0 {
				group = fmt.Sprintf("group %d: ", s.Group)
			}
			for _, p := range s.Proposers {
				if p.Leads {
					line = append(line, fmt.Sprintf("%sproposer %d leads by ballot %s, %v", group,
						p.ID, p.Ballot, p.Members))
				}
			}
			for _, l := range s.Learners {
				line = append(line, fmt.Sprintf("%slearner %d: %d values, instance %d", group, l.ID,
					l.Delivered, l.Watermark))
			}
			for _, t := range s.Trouble {
				line = append(line, group+t)
			}
		}
		fmt.Fprintln(to, strings.Join(line, "; "))
	}
}
