// Command lazydisk is a directory that behaves like a disk whose power fails. It shows whether a
// program syncs what it relies on: kill -9 loses nothing that was written, a power cut loses what
// was not synced.
//
//	lazydisk [--seed N] [--mmap] DIR
//
// It mounts on DIR, which needs root, and keeps all files in memory. It prints "ok" once it serves.
// It unmounts and ends when its input ends or a signal arrives. The input takes these commands, one
// a line. Each is answered with one line, "ok…" or "error: why":
//
//	cut      the power fails and comes back
//	off      the power fails, and every operation returns EIO
//	on       it comes back
//	fail N   the Nth write or sync from now on returns EIO
//	refuse N COUNT ERROR [PATTERN]
//	         the Nth operation from now on and COUNT-1 more return ERROR
//	spoil NAME OFFSET ERROR
//	         the block with that byte of a file is bad
//	trace    lists the operations since the last refuse, as KIND:NAME; a refused one ends in "!"
//	list     lists the files, which counts as no operation
//	hang     writes and syncs wait
//	go on    they no longer do
//	lie      syncs succeed and save nothing, until the next cut
//	full     no file gets new blocks: ENOSPC
//	room     files get new blocks again
//	stats    counts writes, syncs and cuts, and the blocks and names that cuts and failures lost
//
// No program outlives a real power cut. One that does here gets EIO for what it has open, but can
// open its files again and go on with what the cut has left of them. So end the programs that use
// the directory before a cut, or while the power is off. To cut in the middle of a write, let the
// disk hang, kill the program, switch off, wait for the program, and switch on: as with a real
// disk, a process does not end before its write does.
//
// # Errors
//
// ERROR is ENOSPC, or one that Linux reports for a bad block: EIO, ENODATA, EILSEQ, EREMOTEIO,
// EBADMSG or EUCLEAN. A read of a bad block fails, and so does a write of a part of it. A write of
// the whole block makes it good.
//
// # What refuse counts
//
// It counts lookup, open, create, list, read, write, fsync, fallocate, truncate, rename and unlink.
// With ENOSPC it counts only those that may need space: create, write, fsync, fallocate and
// rename. A refused operation has no effect, except that a write or fsync(2) damages its file as a
// cut would. A COUNT of 0 refuses nothing, and ends an earlier refuse. With a PATTERN, N counts
// only the operations whose KIND:NAME matches that regular expression.
//
// # What a cut loses
//
// POSIX promises little, and lazydisk keeps no more than that. It decides at random for each item:
//
//   - A block of 4096 bytes that was not synced is old, new or torn: each of its sectors of 512
//     bytes is old or new.
//   - A size that was not synced is the old one, the new one or one between.
//   - A create, rename or unlink since the last sync of the directory has happened or not, even if
//     a later one has. A rename is atomic.
//
// fsync(2) and fdatasync(2) of a file sync its blocks and its size, but not its name: that takes
// fsync(2) of the directory. A write with O_DSYNC or O_SYNC syncs the blocks that it touches.
//
// A failed write or fsync(2) damages its file as a cut would, and a second fsync(2) recovers
// nothing. After a failed fsync(2) of the directory, a second one does sync the names.
//
// # What else differs from a disk
//
// There are no directories, links, owners, modes or times. The kernel does not pass on sync(2) and
// syncfs(2): they sync nothing. It splits writes of more than 1 MiB, and each part counts.
//
// Files can be mapped only with --mmap. Reads then come from the page cache, and the kernel may
// split writes further.
package main
