package udp

// noCell stands for no cell or no buffer.
const noCell = ^uint32(0)

// stack holds free frame buffers (cells). The one pushed last, the warmest in the caches, goes out
// first.
type stack []uint32

// newStack returns a stack of the cells from first on.
func newStack(first, count int) stack {
	s := make(stack, count)
	for i := range s {
		s[i] = uint32(first + count - 1 - i)
	}
	return s
}

func (s *stack) pop() (cell uint32, ok bool) {
	last := len(*s) - 1
	if last < 0 {
		return noCell, false
	}
	cell = (*s)[last]
	*s = (*s)[:last]
	return cell, true
}

// push never allocates: each cell is on its stack at most once.
func (s *stack) push(cell uint32) { *s = append(*s, cell) }
