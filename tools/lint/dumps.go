package main

import (
	"go/ast"
	"go/types"
	"slices"
)

// dumps are the functions that read a whole table of the kernel once. They fail or miss entries if
// an interface comes or goes meanwhile.
var dumps = []string{
	"netlink.LinkList", "netlink.AddrList", "netlink.RouteList", "netlink.RouteListFiltered",
	"netlink.RuleList", "net.Interfaces", "net.InterfaceAddrs", "net.InterfaceByName",
	"net.InterfaceByIndex",
}

// checkDumps leaves those functions to internal/netlist, and to tests and tools, which have network
// namespaces of their own.
func checkDumps(s *source) []fault {
	if s.isTest || s.folder == "internal/netlist" || isWithin(s.folder, "tools") {
		return nil
	}
	var faults []fault
	for n := range ast.Preorder(s.tree) {
		e, ok := n.(*ast.SelectorExpr)
		if ok && slices.Contains(dumps, types.ExprString(e)) {
			faults = append(faults, s.faultAt(e.Pos(),
				"uses %s, which a change of the table interrupts: use internal/netlist",
				types.ExprString(e)))
		}
	}
	return faults
}
