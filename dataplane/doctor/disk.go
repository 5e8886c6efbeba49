package doctor

// logDisk checks the file system of the logs.
func (e *exam) logDisk() {
	const what = "logs"
	dir := e.need.LogDir
	if dir == "" {
		return
	}
	if name, remedy := e.from.CopiesOnWrite(dir); name != "" {
		e.yellow(what, dir+" is on "+name+", which needs free space for every write: on a full disk "+
			"acceptors do not vote", remedy)
		return
	}
	e.green(what, dir+" is on a file system that overwrites in place")
}
