// Package control implements the control socket, through which operators and programs query and
// administer a running process.
//
// A process that has a control socket answers requests there: "status", "usage", "members",
// "handover", "capture", "reload", and those that its program adds (Listen). This package has the
// socket's protocol (Ask), the types of the answers (Status and what it holds), and the operations
// that need several requests or processes (ChangeMembers, AskProcesses, Judge).
package control
