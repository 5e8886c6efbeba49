// Package linuxonly stops a build for another system with one clear error.
//
// The lowest packages that need Linux import it, so the compiler never gets to them or to their
// importers. Files that import a module that needs Linux have a build constraint for that reason.
package linuxonly
