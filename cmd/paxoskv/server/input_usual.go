package server

// usualArgs is the most arguments of a usual frame.
const usualArgs = 16

// argsRoom returns room for usualArgs arguments, behind those of the burst.
func (in *input) argsRoom() [][]byte {
	if used := len(in.args); cap(in.args)-used < usualArgs { // commands before keep the old room
		in.args = make([][]byte, 0, 2*used+usualArgs)
	}
	return in.args[len(in.args):]
}

// usual takes a frame as libraries write it, in one pass: whole, small, and with every line end. It
// returns nil for any other, and leaves that to check and cut.
func (in *input) usual() [][]byte {
	b := in.buffer[in.start:in.end]
	n, at := usualLength(b, 0, '*')
	if n == 0 || n > usualArgs {
		return nil
	}
	args := in.argsRoom()[:n:n]
	for i := range args {
		size, start := usualLength(b, at, '$')
		end := start + size
		if start == 0 || !endsLine(b, end) {
			return nil
		}
		args[i], at = b[start:end], end+len("\r\n")
	}
	in.start, in.args = in.start+at, in.args[:len(in.args)+n]
	return args
}

// usualLength reads a line of a mark and up to five digits, and returns where the next one begins.
// It returns zeros if there is anything else.
func usualLength(b []byte, at int, mark byte) (n, next int) {
	if at >= len(b) || b[at] != mark {
		return 0, 0
	}
	end := at + 1
	for ; end < min(len(b), at+6) && b[end]-'0' <= 9; end++ {
		n = 10*n + int(b[end]-'0')
	}
	if end == at+1 || !endsLine(b, end) {
		return 0, 0
	}
	return n, end + len("\r\n")
}

func endsLine(b []byte, at int) bool { return at+1 < len(b) && b[at] == '\r' && b[at+1] == '\n' }
